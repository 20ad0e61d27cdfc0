package company

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// startSiteWithTwoRADIUSServers also returns the file without server b.
func startSiteWithTwoRADIUSServers(t *testing.T) (*site, companyFile) {
	f := newFileWithout()
	f.RADIUSServers = []string{"a", "b"}
	s := startSite(t, f, "")

	f.RADIUSServers = []string{"a"}
	return s, f
}

// forgetRosters makes the servers look as if they had been set up by an earlier release.
func (s *site) forgetRosters() {
	files, err := filepath.Glob(s.pathOf("*", ".*.roster"))
	rig.Check(s.t, err)
	for _, file := range files {
		rig.Check(s.t, os.Remove(file))
	}
}

func (s *site) requireSuspendedClients(want ...string) {
	s.t.Helper()
	all, err := s.operators["bob"].Cluster.GetClients(s.t.Context())
	rig.Check(s.t, err)

	var got []string
	for _, c := range slices.DeleteFunc(all.Clients, func(c wire.Client) bool { return !c.Suspended }) {
		got = append(got, filepath.Base(c.Identity))
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("suspended: %q, want %q", got, want)
	}
}

func TestServerThatLeavesTheFileIsSuspended(t *testing.T) {
	s, withoutB := startSiteWithTwoRADIUSServers(t)

	s.mustRun(withoutB, Apply{IsDryRun: true}, "radius-b, which has left the file")
	s.requireSuspendedClients()

	s.applyWhole(withoutB)
	s.requireSuspendedClients("radius-b")
	if changes := s.mustRun(withoutB, Apply{IsDryRun: true}).Changes; len(changes) > 0 {
		t.Errorf("left to change: %q", changes)
	}
}

func TestServerThatIsRunByHandStaysAdmitted(t *testing.T) {
	s, withoutB := startSiteWithTwoRADIUSServers(t)

	s.mustRun(withoutB, Apply{Open: []string{"radius-b"}})
	s.mustRun(withoutB, Apply{}, "radius-b isn't in the file. It stays admitted")
	s.requireSuspendedClients()
}

func TestFlagsThatThePlanAsksForKeepItsSuspension(t *testing.T) {
	f := newGuardedFile()
	f.RADIUSServers = []string{"a", "b"}
	s := startSite(t, f, "")
	f.RADIUSServers, f.Rules = []string{"a"}, nil

	plan := s.mustRun(f, Apply{IsDryRun: true}, "first SUSPEND")
	if slices.Contains(plan.NeededFlags, "--open radius-b") || !slices.Contains(plan.NeededFlags, pauseFlag) {
		t.Fatalf("the plan asks for %q", plan.NeededFlags)
	}

	s.mustRun(f, Apply{AllowPause: true, Open: []string{"radius-a"}})
	s.requireSuspendedClients("radius-b") // before anybody has approved the looser policy
}

func TestApplyWithoutChangesWritesTheRosters(t *testing.T) {
	s, withoutB := startSiteWithTwoRADIUSServers(t)
	s.forgetRosters()

	withB := withoutB
	withB.RADIUSServers = []string{"a", "b"}
	s.applyWhole(withB)

	s.applyWhole(withoutB)
	s.requireSuspendedClients("radius-b")
}

func TestRosterSuspendsNoClientThatApplyCouldNotHaveNamed(t *testing.T) {
	const website = "spiffe://example/tenant/acme/frontend/website"
	r := &run{Company: &Company{}}
	r.instances = instances{{state: serverState{Roster: []string{website}}}}
	if r.hasLeftFile(website) {
		t.Error("a server can have any client suspended")
	}
}

func TestOnlyTheNewestRosterCounts(t *testing.T) {
	const kept, left = "spiffe://example/tenant/acme/verifier/radius-c", "spiffe://example/tenant/acme/verifier/radius-d"
	r := &run{Company: &Company{}}
	r.instances = instances{
		{state: serverState{Roster: []string{"number=2", left}}},
		{state: serverState{Roster: []string{"number=1", kept}}}, // it was suspended during the last apply
		{state: serverState{Roster: []string{kept}}},
	}
	if r.hasLeftFile(kept) || !r.hasLeftFile(left) {
		t.Errorf("the kept server has left: %t; the other: %t", r.hasLeftFile(kept), r.hasLeftFile(left))
	}
}
