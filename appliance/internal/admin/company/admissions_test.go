package company

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/tests/rig"
)

// limitAdmission has the operators give a connector on the server a an end date.
func (s *site) limitAdmission(p *part, days int64) {
	key, err := client.Folder(s.pathOf("a", p.Name)).PublicKey()
	rig.Check(s.t, err)
	proposal, err := s.operators["alice"].Cluster.AdmitClient(s.t.Context(), wire.ClientRequest{
		PublicKey: key, Role: p.keys[0].role, Tenant: "acme", Name: p.Name + "-a", LifetimeSeconds: days * 86400,
	})
	rig.Check(s.t, err)

	for _, name := range []string{"alice", "bob"} {
		_, err = s.operators[name].Sign(proposal)
		rig.Check(s.t, err)
	}
}

// requireEndDates takes the names of all clients that have an end date and aren't suspended.
func (s *site) requireEndDates(want ...string) {
	s.t.Helper()
	all, err := s.operators["bob"].Cluster.GetClients(s.t.Context())
	rig.Check(s.t, err)

	var got []string
	for _, c := range all.Clients {
		if !c.UntilSuspended && !c.Suspended {
			got = append(got, path.Base(c.Identity))
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		s.t.Fatalf("%q have an end date, want %q", got, want)
	}
}

func TestApplyProposesToRemoveEndDatesWithoutWaitingForIt(t *testing.T) {
	f := newGuardedFile()
	s := startSite(t, f, "")
	s.requireEndDates()

	s.limitAdmission(radiusPart, 365)
	s.mustRun(f, dryRun, "verifier/radius-a until it is suspended, instead of until 2")
	f.Applications["vpn"] = []string{"Admins"}
	first, second := s.mustRun(f, Apply{}), s.mustRun(f, Apply{}, "is open already")
	if !isOpen(first.Extension) || second.Extension.ID != first.Extension.ID {
		t.Fatalf("two runs have proposed %+v and %+v", first.Extension, second.Extension)
	}
	s.requireAdmitted("vpn", "ann")
	s.requireEndDates("radius-a")

	s.approveAll()
	s.requireEndDates()

	s.limitAdmission(radiusPart, 10)
	s.suspendClient("verifier/radius-a")
	if changes := s.mustRun(f, dryRun).Changes; len(changes) > 0 {
		t.Errorf("for a suspended connector, the plan is %q", changes)
	}
}

func TestPlanAndCheckWarn30DaysBeforeAnEndDate(t *testing.T) {
	s := startSite(t, newGuardedFile(), "")
	for days, want := range map[int64]int{29: 1, 31: 0} {
		s.limitAdmission(radiusPart, days)
		_, planned, err := s.runAs("alice", newGuardedFile(), dryRun)
		rig.Check(t, err)

		var checked strings.Builder
		trial := connect.Trial{Config: s.pathOf("a", "radius.toml")}
		_, err = radiusPart.Try(t.Context(), trial, hclog.New(&hclog.LoggerOptions{Output: &checked}))
		rig.Check(t, err)

		for _, printed := range []string{planned, checked.String()} {
			if strings.Count(printed, "verifier/radius-a expires at") != want {
				t.Errorf("%d days ahead, want %d warnings in:\n%s", days, want, printed)
			}
		}
	}
}
