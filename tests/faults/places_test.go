//go:build e2e

package faults

import (
	"os"
	"syscall"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

func TestNodeStartsWhileItsGeoIPFileHangs(t *testing.T) {
	t.Parallel()
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Nodes: 1})
	node := r.Chassis[0]
	rig.Check(t, node.PowerOff())
	rig.Check(t, os.Remove(r.PlacesFile()))
	rig.Check(t, syscall.Mkfifo(r.PlacesFile(), 0o600)) // a read blocks, as on a dead network mount

	rig.Check(t, node.PowerOn(t.Context()))
	rig.Check(t, node.AwaitReady(rig.Deadline(t, rig.Patience)))
	awaitStatus(t, node, `reading place\.mmdb`)
}
