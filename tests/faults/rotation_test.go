//go:build e2e

package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

func approveRotationOfAll(t *testing.T, r *rig.Rack) error {
	return r.ApproveCommand(t, "key", "rotate", "--all", "--safe", r.Safe.ConfigFile())
}

// holdCeremony returns a ceremony that has to die at a failpoint, if one is named.
func holdCeremony(t *testing.T, r *rig.Rack, dies string) func() error {
	return func() error {
		defer os.Unsetenv("STRONGROOM_FAILPOINT")
		err := errors.Join(os.Setenv("STRONGROOM_FAILPOINT", dies), r.Ceremony(rig.Deadline(t, 2*rig.Patience)))
		switch {
		case dies == "":
			return err
		case err == nil || !strings.Contains(err.Error(), "killed"):
			return fmt.Errorf("the ceremony at %s: %w, want it killed", dies, err)
		}
		return nil
	}
}

// renewFrontend renews until the front-end has the present roots: the node that it asks may not tell of their end yet.
func renewFrontend(t *testing.T, x *rig.Tenant, roots int) {
	t.Helper()
	rig.Eventually(t, func(ctx context.Context) error {
		_, err := client.Folder(x.Frontend.Dir).Renew(ctx, x.At(0))
		if got := strings.Count(readFile(t, x.Frontend.AuthorityFile()), "BEGIN"); err == nil && got != roots {
			err = fmt.Errorf("the front-end has %d roots, want %d", got, roots)
		}
		return err
	})
	awaitTrouble(t, x.Rack, "frontend/web", false)
}

// expectVersionEverywhere has each node verify a code that another one has pushed, for a client that trusts only the newest root.
func expectVersionEverywhere(t *testing.T, p rig.Person, phone rig.Device, version uint32) {
	t.Helper()
	for _, c := range p.Rack.Chassis {
		rig.Eventually(t, func(ctx context.Context) error {
			seen, err := p.Rack.Cluster(ctx, c)
			if err == nil && (seen.Keys.Rotation.Version != version || seen.Keys.Rotation.Authority != version) {
				err = fmt.Errorf("node %s has %+v", c.ID(), seen.Keys.Rotation)
			}
			if err == nil && seen.Keys.Roots[len(seen.Keys.Roots)-1].EndSignature == nil {
				err = fmt.Errorf("node %s doesn't tell of the old root's end yet", c.ID())
			}
			return err
		})
	}
	renewFrontend(t, p.Tenant, 1)
	for i := range p.Rack.Chassis {
		signIn := p.Begin(i, rig.NewMac)
		expectAccepted(t, "a pushed code", p.Enter(i+1, phone.Allowed(i, signIn), signIn))
	}
}

// TestAllKeysChangeThoughProcessesDie kills the safe's program, nodes and modules' processes, at each step. A long run rotates three
// times, with the nodes in other roles.
func TestAllKeysChangeThoughProcessesDie(t *testing.T) {
	r := openOwnRack(t, firmwaresim.Config{Hardware: firmwaresim.Hardware(os.Getenv(firmwaresim.HardwareVariable))})
	for _, c := range r.Chassis {
		rig.Check(t, c.PowerOff())
		c.SetEnv("STRONGROOM_FAILPOINT=@" + rig.FailpointFile(c))
	}
	r.Heal(t)
	x := r.Tenant(t)
	alice := x.Person()
	phone := alice.Device()
	load := busy(t, x, typist(x))
	for round := range long.Times(1, 3) {
		first, second, third := round, (round+1)%3, (round+2)%3
		open := alice.Begin(0, rig.NewMac)
		sentBefore := phone.Allowed(0, open)

		dying(t, r, map[int]string{first: "key-asked"}, func() error { return approveRotationOfAll(t, r) })
		rig.Check(t, holdCeremony(t, r, "safe-made")())
		rig.Check(t, holdCeremony(t, r, "safe-made-set")())
		r.KillFirstNodeAt(t, []string{"set-delivered"}, holdCeremony(t, r, "safe-wrapped"))
		killModule(t, r, first)
		dieWhileKeysArrive(t, r, map[int]string{first: "set-opened", second: "key-imported", third: "key-activated"})
		killModule(t, r, second)
		r.KillFirstNodeAt(t, []string{"seeds-compared", "seeds-replaced"}, holdCeremony(t, r, ""))
		expectAccepted(t, "a code that was sent before", alice.Enter(second, sentBefore, open))
		leader := r.Leader(t) // if it died first, another node wouldn't learn that its command was committed, and would miss its point
		dying(t, r, map[int]string{leader: "key-held", (leader + 1) % 3: "key-destroyed"}, func() error {
			return r.ApproveCommand(t, "key", "retire", fmt.Sprint(round+1))
		})

		renewFrontend(t, x, 2)
		rig.Check(t, r.ApproveCommand(t, "key", "retire", "authority"))
		rig.Check(t, holdCeremony(t, r, "safe-ended-roots")())
		r.KillFirstNodeAt(t, []string{"roots-ended", "root-certified"}, holdCeremony(t, r, ""))
		killModule(t, r, third)
		expectVersionEverywhere(t, alice, phone, uint32(round+2))
	}
	expectAllAccepted(t, load)
}

// dieWhileKeysArrive starts each node again when it has died at its point. Then the leader dies when it has activated the keys, and the
// ceremony when it has re-wrapped the first ones.
func dieWhileKeysArrive(t *testing.T, r *rig.Rack, points map[int]string) {
	t.Helper()
	for i, point := range points {
		rig.Write(t, rig.FailpointFile(r.Chassis[i]), point)
	}
	ended := make(chan error, 1)
	go func() { ended <- holdCeremony(t, r, "safe-resealed")() }()
	for deaths := range len(points) {
		rig.Eventually(t, func(context.Context) error {
			for _, c := range r.Chassis {
				if c.Power() == firmwaresim.Ended {
					rig.Write(t, rig.FailpointFile(c), "key-activated")
					_ = c.PowerOn(rig.Deadline(t, rig.Patience)) // it may die again at once
					return nil
				}
			}
			return fmt.Errorf("only %d nodes have died", deaths)
		})
	}
	r.Heal(t)
	rig.Check(t, <-ended)
}

func killModule(t *testing.T, r *rig.Rack, node int) {
	t.Helper()
	c := r.Chassis[node]
	killed := c.ModulePID()
	if killed == 0 {
		t.Fatalf("the module of %s has no process", c.ID())
	}
	rig.Check(t, syscall.Kill(killed, syscall.SIGKILL))
	rig.Eventually(t, func(ctx context.Context) error {
		if next := c.ModulePID(); next == 0 || next == killed {
			return errors.New("the module's process hasn't been started again")
		}
		return c.Ready(ctx)
	})
}

// TestBackupsOfEachStageOfARotationRestore also finishes the rotation after each restore.
func TestBackupsOfEachStageOfARotationRestore(t *testing.T) {
	stages := []string{"before", "keys-made"}
	if long.Run() {
		stages = append(stages, "approved", "active", "ended")
	}
	for _, stage := range stages {
		t.Run(stage, func(t *testing.T) { testRestoreOfStage(t, stage) })
	}
}

func testRestoreOfStage(t *testing.T, stage string) {
	r := openOwnRack(t, firmwaresim.Config{Nodes: 1, Hardware: firmwaresim.Hardware(os.Getenv(firmwaresim.HardwareVariable))})
	x, node, file, ctx := r.Tenant(t), r.Chassis[0], t.TempDir()+"/backup", rig.Deadline(t, 6*rig.Patience)
	alice := x.Person()
	phone := alice.Device()
	password := alice.Proved(phone).Add(0, wire.NewCredential{AppPassword: &wire.AppPassword{}}).Issued.Password
	reach := func(reached string, step error) {
		t.Helper()
		if rig.Check(t, step); reached == stage {
			_, err := r.RunAs(ctx, r.Rack.Operator(), "", "backup", "make", file)
			rig.Check(t, err)
		}
	}
	endOldRoots := func(roots int) error {
		renewFrontend(t, x, roots)
		return errors.Join(r.ApproveCommand(t, "key", "retire", "authority"), r.Ceremony(ctx))
	}
	reach("before", nil)
	reach("approved", approveRotationOfAll(t, r))
	reach("keys-made", holdCeremony(t, r, "safe-wrapped")())
	reach("active", r.Ceremony(ctx))
	if renewFrontend(t, x, 2); stage == "ended" {
		reach("ended", endOldRoots(2))
	}

	rig.Check(t, errors.Join(node.Kill(), r.Renew(ctx, node), r.Restore(ctx, node, file)))
	r.Heal(t)
	version := uint32(2)
	if stage == "before" || stage == "approved" { // the new keys are lost, and the front-end has their root
		awaitTrouble(t, r, "a restore has interrupted the rotation", stage == "approved")
		rig.Check(t, approveRotationOfAll(t, r))
		version = 3
	}
	if rig.Check(t, r.Ceremony(ctx)); stage != "ended" {
		rig.Check(t, endOldRoots(int(version)))
	}
	expectVersionEverywhere(t, alice, phone, version)
	expectAccepted(t, "an app password from before", alice.Verify(0, wire.Verification{AppPassword: password}))
}
