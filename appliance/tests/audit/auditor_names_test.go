package audit

import (
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestNamesAreWithheldFromAnAuditor(t *testing.T) {
	t.Parallel()
	q := startQuarter(t)
	_, err := q.web.PutAccount(t.Context(), "ben", wire.NewAccount{})
	rig.Check(t, err)
	q.admit(wire.ClientRequest{Role: "auditor", Name: "plain"})
	q.admit(wire.ClientRequest{Role: "auditor", Name: "siem", NoNameSearch: true})
	q.admit(wire.ClientRequest{Role: "auditor", Name: "jo", NamesOf: []string{site.Tenant}})
	q.run("siem", 0, "client", "renew")
	q.run("jo", 0, "client", "renew")

	q.expectText(q.run("jo", 0, "log", "entries", "--export", "names", "--output", "json"), "names")
	q.run("jo", 0, "log", "entries", "--tenant", site.Tenant, "--account", "ben")

	withholding := wire.NameWithholding{Client: "spiffe://test/auditor/jo"}
	proposal, err := q.openSession("alice").WithholdNames(t.Context(), withholding)
	rig.Check(t, err)
	q.approve(proposal, "alice")

	for _, auditor := range []string{"plain", "siem", "jo"} {
		q.run(auditor, 0, "log", "entries", "--tenant", site.Tenant)
		for _, name := range []string{"ben", "nobody"} {
			q.expectText(q.run(auditor, 1, "log", "entries", "--tenant", site.Tenant, "--account", name), "doesn't get the names")
		}
	}
	q.expectText(q.run("jo", 1, "audit", "export", "--out", q.path("export"), "--names", q.path("names")), "only by a grant")
}
