//go:build e2e

// Package manual does what the manual says: the commands of its chapters run as they are printed.
package manual

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

// TestTheManualBringsAClusterBack is the story of one cluster. Each chapter begins with what the one before has left.
func TestTheManualBringsAClusterBack(t *testing.T) {
	r := rig.Power(t)
	d := r.Desk(t)
	p := r.Tenant(t).Person()
	phone := p.Device()
	works := func(node int) {
		t.Helper()
		x := p.Begin(node, rig.NewMac)
		if a := p.Enter(node, phone.Allowed(node, x), x); a.Outcome != wire.Accepted {
			t.Errorf("a right code is %s", a.Outcome)
		}
	}
	follow := func(want string, blocks ...string) {
		t.Helper()
		began := time.Now()
		said := d.Follow(blocks...)
		if !strings.Contains(strings.Join(strings.Fields(said), " "), want) {
			t.Errorf("%s: no %q in:\n%s", blocks, want, said)
		}
		t.Logf("%s: %v", blocks, time.Since(began).Round(time.Second/10))
	}
	n1, n2, n3 := r.Chassis[0], r.Chassis[1], r.Chassis[2]
	lose := func(all ...*firmwaresim.Chassis) {
		t.Helper()
		for _, c := range all {
			rig.Check(t, c.Kill())
		}
	}
	// replace puts a new machine in the place of a lost one, under the name that the manual gives it.
	replace := func(c *firmwaresim.Chassis, name string) {
		rig.Check(t, r.Renew(t.Context(), c))
		d.Nodes[name] = c
		if r.Hardware() == firmwaresim.TPM {
			key, err := os.ReadFile(d.Path("approval.pub"))
			rig.Check(t, err)
			rig.Check(t, os.WriteFile(filepath.Join(c.Dir(), "approval.pub"), key, 0o644))
		}
	}
	// unpack puts new machines in the place of lost ones, by the words that stand for their pairing codes.
	unpack := func(servers map[string]*firmwaresim.Chassis) {
		for word, c := range servers {
			rig.Check(t, r.Renew(t.Context(), c))
			d.NewServers[word] = c
		}
	}

	follow(fmt.Sprintf(`/log/%d", "keys": [ "`, time.Now().UTC().Year()+1), "block:audit-new-year")
	lose(n3)
	d.Follow("block:replace-node-remove")
	unpack(map[string]*firmwaresim.Chassis{"NODE4": n3})
	follow("nodes n3-2", "block:add-node-pair", "block:add-node-admit")
	d.Nodes["n4"] = n3
	works(2)
	rig.Check(t, n3.Pause())
	rig.Check(t, r.RemoveNode(t.Context(), n3.ID())) // TestClusterHealsAfterANodeWasStolen follows the steps for a theft
	follow("retired 1", "block:rotate-wrapping-key")
	// The stolen node still believes that it is a member. Operators who ask it first must not believe that too.
	rig.Check(t, n3.Resume())
	rig.Eventually(t, func(ctx context.Context) error {
		stolen, err := r.Client(r.Rack.Operator(), n3)
		if err == nil {
			defer stolen.Close()
			_, err = stolen.GetCluster(ctx)
		}
		return err
	})
	rig.Eventually(t, func(ctx context.Context) error {
		status, err := r.Run(ctx, "", "cluster", "status", "--nodes", n3.APIAddr(), "--credentials", r.Rack.Operator().Dir)
		if err == nil && !strings.Contains(strings.Join(strings.Fields(status), " "), "wrapping_key.active 2") {
			err = fmt.Errorf("the status is that of the stolen node:\n%s", status)
		}
		return err
	})
	follow("the backup is good", "block:backup-make")
	follow("the drill has passed", "block:backup-drill")
	_, err := r.Run(t.Context(), "", "backup", "verify", "--config", n3.ConfigFile(), d.Path("monday.backup"))
	if err == nil || !strings.Contains(err.Error(), "version 2 of the wrapping key, which this module never got") {
		t.Errorf("the stolen node opens a later backup: %v", err)
	}
	checkpoint, err := r.Public(t.Context(), 0, r.Newest(t).Name+"/checkpoint") // as the auditors' exports have it
	rig.Check(t, err)
	rig.Check(t, os.WriteFile(d.Path("checkpoint"), checkpoint, 0o600))
	lose(n1, n2, n3)
	follow("epoch: 1 -> 2", "block:restore-survivor")
	works(0)
	lose(n1)
	unpack(map[string]*firmwaresim.Chassis{"NODE1": n1, "NODE2": n2, "NODE3": n3})
	follow("epoch: 2 -> 3", "block:restore-cluster") // the backup is of epoch 1
	works(2)
	lose(n1, n2, n3)
	replace(n2, "n4")
	follow("epoch: 3 -> 4", "block:restore-at-node")
	works(1)
	for _, c := range []*firmwaresim.Chassis{n1, n3} {
		unpack(map[string]*firmwaresim.Chassis{"NODE4": c})
		follow(c.APIAddr(), "block:add-node-pair", "block:add-node-admit")
	}
	works(0)
}
