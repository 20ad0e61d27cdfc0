package company

import (
	"os"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

func TestApplyTakesOverAConfigurationOfConnectSetup(t *testing.T) {
	f := newGuardedFile()
	s := startSite(t, f, "")
	path := s.pathOf("a", "radius.toml")
	written, err := os.ReadFile(path)
	rig.Check(t, err)
	body := strings.SplitN(string(written), "\n", 3)[2]
	rig.Write(t, path, "# Written by strongroom connect setup ("+digestOf(body)+"). "+
		"Once you edit this file, setup leaves it alone.\n# `strongroom connect radius example` explains all keys.\n"+body)

	f.Applications["vpn"] = []string{"Admins"}
	plan := s.mustRun(f, dryRun, "allowed_groups")
	if slices.Contains(plan.NeededFlags, "--overwrite-edits") {
		t.Errorf("the configuration counts as edited: %q", plan.Changes)
	}
}

func TestServerRefusesARequestOfConnectSetup(t *testing.T) {
	var answer strings.Builder
	err := Serve(t.Context(), strings.NewReader(`{"Step":"activate","Writer":"setup","Draft":""}`), &answer)
	if err == nil || !strings.Contains(err.Error(), "takes requests only from") {
		t.Errorf("got the answer %q and the error %v", &answer, err)
	}
}
