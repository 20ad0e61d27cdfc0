package journeys

import (
	"fmt"
	"io"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/report"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// BenchmarkReport reads a whole report from one node, and writes its people as CSV.
func BenchmarkReport(b *testing.B) {
	for _, accounts := range []int{2000, 100_000} {
		b.Run(fmt.Sprintf("accounts=%d", accounts), func(b *testing.B) {
			n := site.StartNode(b, &site.Clock{})
			_, err := n.NewClient("operator/olga").PutPolicy(b.Context(), site.Tenant, wire.Policy{})
			rig.Check(b, err)
			n.FillAccounts(b, site.Tenant, accounts)
			helpdesk := n.NewClient("tenant/" + site.Tenant + "/helpdesk/hal")
			for b.Loop() {
				r, err := report.Read(b.Context(), helpdesk, report.Options{Now: time.Now(), UnusedDays: report.DefaultUnusedDays})
				rig.Check(b, err)
				rig.Check(b, r.WriteCSV(io.Discard, "people", report.Everybody))
				if week := r.SumDays(); len(r.People) != accounts || week.Failures != int64(accounts/10) {
					b.Fatalf("the report has %d people, and the week %+v", len(r.People), week)
				}
			}
		})
	}
}
