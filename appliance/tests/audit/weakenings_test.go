package audit

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/auditreport/reporttest"
	"strongroom.internal/appliance/internal/base/policysetting"
	"strongroom.internal/appliance/internal/base/policysetting/settingtest"
	"strongroom.internal/tests/rig"
)

// Each setting gets a tenant of its own, which is strict before the period. The exports begin with their periods, so
// the report has to work the earlier policies out.
func TestAuditReportCallsOutEachWeakeningAndNoTightening(t *testing.T) {
	t.Parallel()
	q := startQuarter(t)
	q.admit(wire.ClientRequest{Role: "auditor", Name: "jo"})
	q.advanceTo(0)
	cases := settingtest.ListCases(t, q.clock.Now().AddDate(0, 0, 10))
	isAlwaysOn := func(c settingtest.Case) bool { return api.IsStepUpSetting(c.Key) }
	cases = slices.DeleteFunc(cases, isAlwaysOn)
	storeAll := func(choose func(settingtest.Case) wire.Policy) {
		alice, bob := q.openSession("alice"), q.openSession("bob")
		for i, c := range cases {
			p, err := alice.PutPolicy(t.Context(), fmt.Sprint("t", i), choose(c))
			rig.Check(t, err)
			p, err = alice.Approve(t.Context(), p, q.signers["alice"])
			rig.Check(t, err)
			if p.State != "done" {
				_, err = bob.Approve(t.Context(), p, q.signers["bob"])
				rig.Check(t, err)
			}
		}
	}

	storeAll(func(c settingtest.Case) wire.Policy { return c.Strict })
	q.advanceTo(1)
	storeAll(func(c settingtest.Case) wire.Policy { return c.Weak })
	keptQuarter{q}.approveKeepers("a", "b")
	q.advanceTo(2)
	storeAll(func(c settingtest.Case) wire.Policy { return c.Strict })
	q.advanceTo(4)
	rig.Write(t, q.path("log.policy"), q.run("jo", 0, "audit", "policy"))

	var weakened, unclear [][]string
	for i, c := range cases {
		row := []string{fmt.Sprint("t", i), c.Key}
		weakened = append(weakened, row)
		if c.Weaker == policysetting.IfChanged {
			unclear = append(unclear, row)
		}
	}
	weakened = append(weakened, []string{"the whole system", "keep_days"}, []string{"the whole system", "log_keepers"})

	weakDay, strictDay := q.reportOnDay(1), q.reportOnDay(2)
	q.compareRows("weakenings", weakened, weakDay.Rows("weakenings", "Tenant", "Setting"))
	q.compareRows("tightenings", unclear, strictDay.Rows("weakenings", "Tenant", "Setting"))
	q.expectText(weakDay.Text("weakenings"), fmt.Sprint(retentionDays))
	q.expectText(strictDay.Text("answers"), "At the start of the period, open_enrolment was on", "can't show")
}

// reportOnDay exports one day, and reports on it. If STRONGROOM_REPORTS names a folder, the page is kept there.
func (q *quarter) reportOnDay(day int) *reporttest.Page {
	name := q.date(day)
	export, page := q.path(name+".tar"), q.path(name+".html")
	q.run("jo", 0, "audit", "export", "--from", q.date(day), "--to", q.date(day), "--out", export)
	q.run("", 0, "audit", "report", export, "--policy", q.path("log.policy"), "--out", page, "--from", name, "--to", name)

	if folder := os.Getenv("STRONGROOM_REPORTS"); folder != "" {
		rig.Write(q.t, folder+"/"+name+".html", q.read(name+".html"))
	}
	return reporttest.ReadPage(q.t, page)
}
