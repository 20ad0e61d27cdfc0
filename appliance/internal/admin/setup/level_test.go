//go:build e2e

package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/machine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) { os.Exit(firmwaresim.Main(m)) }

// progressFunc calls a function for each message.
type progressFunc func(message string)

func (f progressFunc) Write(message []byte) (int, error) {
	f(string(message))
	return len(message), nil
}

// TestSetupWaitsForTheFeatureLevel has a node that still runs the earlier program, as it does just after an upgrade of the package.
func TestSetupWaitsForTheFeatureLevel(t *testing.T) {
	program := filepath.Join(t.TempDir(), "strongroom")
	install := func(known uint32) {
		rig.Check(t, os.WriteFile(program, fmt.Appendf(nil, "#!/bin/sh\nSTRONGROOM_KNOWN=%d exec '%s' \"$@\"\n", known, rig.Binary(t)), 0o700))
	}
	install(machine.Known - 1)
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Nodes: 1, Binary: program})
	node := r.Chassis[0]
	awaitLevel := func(ctx context.Context, whenWaiting func()) error {
		s := &installer{ctx: ctx, Terminal: &term.Terminal{Err: progressFunc(func(message string) {
			if !strings.Contains(message, fmt.Sprint("waiting for feature level ", machine.Known)) {
				t.Errorf("setup says %q", message)
			}
			whenWaiting()
		})}}
		return s.awaitFeatureLevel(client.Folder(r.Rack.Operator().Dir), node.APIAddr())
	}

	ctx := rig.Deadline(t, rig.Patience)
	impatient, giveUp := context.WithCancel(ctx)
	defer giveUp()
	advice := fmt.Sprintf("knows level %d; `systemctl restart strongroom`", machine.Known-1)
	if err := awaitLevel(impatient, giveUp); err == nil || !strings.Contains(err.Error(), advice) {
		t.Errorf("with the earlier program: %v, want the advice to restart the node", err)
	}

	rig.Check(t, awaitLevel(ctx, func() {
		install(machine.Known)
		rig.Check(t, errors.Join(node.PowerOff(), node.PowerOn(ctx)))
	}))
	if seen, err := r.Cluster(ctx, node); err != nil || seen.FeatureLevel != machine.Known {
		t.Errorf("after the wait: %+v, %v, want feature level %d", seen, err, machine.Known)
	}
	rig.Check(t, awaitLevel(ctx, func() { t.Error("setup waits for a level that the cluster has") }))
}
