package node_test

import (
	"fmt"
	"testing"
	"time"

	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

func TestLeaderRecordsAClockJumpAsUptime(t *testing.T) {
	r := newRig(t)
	for range 2 { // the first timestamp of all never records an outage
		r.wait(10 * time.Minute)
		jumpedTo := r.Time()

		var uptime machine.Uptime
		err := nodetest.Await(func() (err error) {
			if uptime, err = node.View(r.Node.Node, machine.State.Uptime); err == nil && uptime.Last < jumpedTo {
				err = fmt.Errorf("there is no timestamp since %d", jumpedTo)
			}
			return err
		})
		if err != nil || uptime.CheckRestore(&machine.BeginEpoch{Off: jumpedTo - 60_000}, r.Time()) == nil {
			t.Fatalf("a restore during the jump would stop the cluster: %+v, %v", uptime, err)
		}
	}
}
