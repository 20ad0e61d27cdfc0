package company

import (
	"os"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

func TestRenamedGroupKeepsItsApplicationsOpen(t *testing.T) {
	f := newGuardedFile()
	f.Applications["vpn"], f.Applications["wiki"] = []string{"Staff"}, []string{"Staff"}
	s := startSite(t, f, "")
	f.More = table{"groups": table{"Staff": s.directory.DN("Staff"), "All": s.directory.DN("All")}}

	s.directory.MoveGroup("Staff", "Employees", rig.Groups)
	s.directory.MoveGroup("All", "All", rig.People)
	s.synchronise()
	s.requireAdmitted("vpn", "ann ben")
	s.requireAdmitted("wiki", "ann ben")
	if result := s.mustRun(f, dryRun, "Staff stays the group that is now"); len(result.Changes) > 0 {
		t.Errorf("the plan after a rename: %q", result.Changes)
	}

	f.RADIUSServers = []string{"a", "b"}
	s.applyWhole(f)
	s.units["a/radius"].stop()
	delete(s.units, "a/radius")
	s.requireAdmitted("vpn", "ann ben")
}

func TestGroupIDsReplaceDistinguishedNamesWithoutAPause(t *testing.T) {
	f := newGuardedFile()
	f.Applications["switches"] = []string{"Staff"}
	s := startSite(t, f, "")
	for file, group := range map[string]string{"radius.toml": "Staff", "directory.toml": "All"} {
		content, err := os.ReadFile(s.pathOf("a", file))
		rig.Check(t, err)
		withNames := strings.ReplaceAll(string(content), s.directory.ID(group), s.directory.DN(group))
		rig.Write(t, s.pathOf("a", file), withNames)
	}

	f.Rules = nil
	s.mustRun(f, Apply{OverwriteEdits: true}, s.directory.ID("Staff"), s.directory.ID("All"))
	s.requireAdmitted("switches", "ann")
	s.approveAll()
	s.mustRun(f, Apply{OverwriteEdits: true})
	s.requireAdmitted("switches", "ann ben")
}

func TestDeletedGroupIsAppliedOnlyIfItMayBeEmpty(t *testing.T) {
	f := newGuardedFile()
	f.Rules[0].Groups, f.Rules[0].ExceptGroups = []string{"Lab"}, nil
	s := startSite(t, f, "")

	s.directory.Delete("Lab")
	s.requireAdmitted("switches", "")
	s.mustFail(f, dryRun, "groups_may_be_empty")

	f.More = table{"policy": table{"groups_may_be_empty": newList("Lab")}}
	s.applyWhole(f)
	s.requireAdmitted("switches", "ann ben ida")
}
