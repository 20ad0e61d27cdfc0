//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// killedRacks pins each archive of three nodes that were killed, with the time at which it runs.
// TestRecordedLogsReplay in package engine shows that each node has committed entries that its state lacks.
var killedRacks = map[string]struct{ recordedAt, sha256 string }{
	"killed-1.5.0.tar.gz":  {"2027-01-06T06:18:00Z", "4e98e55804913a1f8fa23de48d9f7ac76dcd6958ed3dbcb722ef1ce00ed96e0f"},
	"killed-1.10.0.tar.gz": {"2027-01-06T06:18:00Z", "ba1fc9a21cf963afd2b456c49f92fa093d1a88176d02f97b76a4c87f85484f15"},
	"killed-1.11.0.tar.gz": {"2027-01-06T06:18:00Z", "bda2013bb092f3ab06dfa071b2358b980bccfd0e6faa2de1ca54242165768c51"},
	"killed-1.12.0.tar.gz": {"2027-01-10T06:47:00Z", "7cbc991288e06c3cddd3ff1703dbed1eca832a5506a534a1310f228eb28d80fd"},
}

// TestKilledClusterOfEachReleaseServes: today's program decides the old commands again, and loses nothing.
func TestKilledClusterOfEachReleaseServes(t *testing.T) {
	if *record != "" {
		recordKilledRack(t)
		return
	}

	t.Parallel()
	for name := range killedRacks {
		t.Run(name+"/all members", func(t *testing.T) {
			checkKilledRack(t, name, machine.Known, "n1", "n2", "n3")
		})
		t.Run(name+"/one dead member", func(t *testing.T) {
			checkKilledRack(t, name, machine.Floor, "n2", "n3")
		})
	}
}

// checkKilledRack starts some nodes of an archive, and wants them to serve at a feature level or a higher one.
// They have a network of their own, because they find each other only at their recorded ports.
func checkKilledRack(t *testing.T, name string, level uint32, nodes ...string) {
	t.Parallel()
	check := func() {
		r := rig.Restart(t, rig.UnpackWithPorts(t, filepath.Join("testdata", name)), nodes)
		awaitLevel(t, r, level)

		o := connectToRelease(t, r)
		for i, node := range nodes {
			if h := r.Since(t, i, 0); h.Root(o.Log) != o.Root {
				t.Errorf("the first %d entries of the log of %s aren't those of the release", o.Log, node)
			}
		}
		o.checkLists()
		o.checkCodes()
		o.checkOtherProofs()

		r.Signed(t, 0, r.Head(t)) // only nodes that agree on the state sign a checkpoint
	}

	rig.RunAt(t, killedRacks[name].recordedAt, func() { rig.RunInOwnNetwork(t, []string{"127.0.0.1"}, check) })
}

func awaitLevel(t *testing.T, r *rig.Rack, level uint32) {
	t.Helper()
	for _, node := range r.Chassis {
		rig.Eventually(t, func(ctx context.Context) error {
			seen, err := r.Cluster(ctx, node)
			if err != nil {
				return err
			}
			if seen.FeatureLevel < level {
				return fmt.Errorf("%s has feature level %d, want %d", node.ID(), seen.FeatureLevel, level)
			}
			return nil
		})
	}
}

// recordKilledRack writes the archive that -record names. It kills the nodes when they have signed the whole log.
func recordKilledRack(t *testing.T) {
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir()})
	x := r.Tenant(t, func(p *wire.Policy) { p.BrowserDays = 400 })
	owner, older := x.Person(), x.Person()
	k := enrolBasicCredentials(t, owner, older)
	k.Credentials = listCredentials(owner, older)
	deleteWebhooks(t, r, k.Tenant)

	k.Log = r.Head(t)
	k.Root = r.Between(t, 0, 0, k.Log).Root(k.Log)
	for node := range r.Chassis {
		r.Signed(t, node, k.Log)
	}
	for _, node := range r.Chassis {
		rig.Check(t, node.Kill())
	}

	raw, err := json.Marshal(k)
	rig.Check(t, err)
	rig.Write(t, filepath.Join(r.Dir(), keptFile), string(raw))
	r.Pack(t, "testdata/killed-"+*record+".tar.gz")
}
