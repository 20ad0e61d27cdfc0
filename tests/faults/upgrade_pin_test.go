//go:build e2e && interop

package faults

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// The last release lets a TPM join without a PIN. That node goes on, and the status says so even if it gets a PIN later.
func TestInteropNodeThatHasJoinedWithoutAPINGoesOn(t *testing.T) {
	program := filepath.Join(t.TempDir(), "strongroom")
	buildLastRelease(t, program)
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Binary: program, Nodes: 1, Spare: true, Hardware: firmwaresim.TPM})
	ctx, node := rig.Deadline(t, 3*rig.Patience), r.Spare
	withPIN, err := os.ReadFile(node.ConfigFile())
	rig.Check(t, err)
	withoutPIN := regexp.MustCompile(`(?m)^pin_file.*\n`).ReplaceAllString(string(withPIN), "")
	rig.Write(t, node.ConfigFile(), withoutPIN)
	rig.Check(t, r.Join(ctx, node))

	rig.Check(t, os.Remove(program))
	rig.Check(t, os.Symlink(rig.Binary(t), program))
	for _, config := range []string{withoutPIN, string(withPIN)} {
		rig.Write(t, node.ConfigFile(), config)
		rig.Check(t, node.PowerOn(ctx))
		rig.Check(t, node.AwaitReady(ctx))

		status, _ := r.RunAs(ctx, r.Rack.Operator(), "", "cluster", "status", "--output", "json")
		if !strings.Contains(status, `"no-pin"`) {
			t.Errorf("the status doesn't say that the keys work without a PIN:\n%s", status)
		}
		rig.Check(t, node.PowerOff())
	}
}
