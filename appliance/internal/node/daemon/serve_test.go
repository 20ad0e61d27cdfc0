//go:build e2e

package daemon

import (
	"testing"

	"strongroom.internal/appliance/internal/node/datadir"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

func TestNodeIsAnnouncedWhileItRuns(t *testing.T) {
	chassis := rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Nodes: 1}).Chassis[0]
	if !datadir.IsNodeAnnounced(chassis.APIAddr()) {
		t.Error("a running node isn't announced")
	}

	rig.Check(t, chassis.PowerOff())
	if datadir.IsNodeAnnounced(chassis.APIAddr()) {
		t.Error("a stopped node is still announced")
	}
}
