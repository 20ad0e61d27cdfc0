//go:build e2e && interop

package faults

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// oldCluster is a rack of three nodes below the floor, with a user who signs in after each step.
type oldCluster struct {
	*manual
	tenant   *rig.Tenant
	account  string
	code     func(counter int) string
	accepted int // how many codes the user has used
}

func openOldCluster(t *testing.T) *oldCluster {
	t.Helper()
	m := openEarlierRack(t, func(t *testing.T, path string) {
		rig.BuildCommit(t, rig.CommitBelowFloor, "strongroom", path)
	})
	tenant := m.r.Tenant(t)
	person, code := hotp(tenant)

	c := &oldCluster{manual: m, tenant: tenant, account: person.Account, code: code}
	c.expectSignIn(t)
	return c
}

// expectSignIn checks that the last code stays used, and that the next one works.
func (c *oldCluster) expectSignIn(t *testing.T) {
	t.Helper()
	verify := func(counter int) string {
		request := wire.Verification{Code: secret(c.code(counter))}
		answer, err := c.tenant.Client(t).Verify(rig.Deadline(t, rig.Patience), c.account, request)
		rig.Check(t, err)
		return answer.Outcome
	}

	if c.accepted > 0 && verify(c.accepted-1) == wire.Accepted {
		t.Fatalf("code %d works twice", c.accepted-1)
	}
	if outcome := verify(c.accepted); outcome != wire.Accepted {
		t.Fatalf("code %d: %s", c.accepted, outcome)
	}
	c.accepted++
}

// restartWithThisRelease stops the nodes, and then starts them with today's program. It doesn't wait until they serve.
func (c *oldCluster) restartWithThisRelease(t *testing.T, nodes ...*firmwaresim.Chassis) {
	t.Helper()
	for _, node := range nodes {
		rig.Check(t, node.PowerOff())
	}

	rig.Check(t, c.run(t.Context(), []string{"install", newProgram}, nil))
	for _, node := range nodes {
		rig.Check(t, node.PowerOn(rig.Deadline(t, rig.Patience)))
	}
}

// runThisRelease runs a command of today's program, and returns all that it printed.
func runThisRelease(ctx context.Context, t *testing.T, arguments ...string) (string, error) {
	t.Helper()
	said, err := exec.CommandContext(ctx, rig.Binary(t), arguments...).CombinedOutput()
	return string(said), err
}

func TestInteropOlderClusterUpgradesThroughTheLastRelease(t *testing.T) {
	c := openOldCluster(t)
	checkNode := func() (string, error) { // as the package does, before it restarts a node
		return runThisRelease(t.Context(), t, "config", "check", "--without-module", "--config", c.r.Chassis[0].ConfigFile())
	}
	if said, err := checkNode(); err == nil || !strings.Contains(said, "Install "+machine.FloorRelease+" on all nodes") {
		t.Errorf("the package would restart a node below the floor: %v\n%s", err, said)
	}

	buildLastRelease(t, filepath.Join(c.programs, "last-release"))
	rig.Check(t, os.Rename(filepath.Join(c.programs, "last-release"), filepath.Join(c.programs, oldProgram)))
	for _, node := range c.r.Chassis {
		c.follow(t, "block:downgrade-node", node) // it installs oldProgram
		rig.Check(t, node.AwaitReady(rig.Deadline(t, rig.Patience)))
		c.expectSignIn(t)
	}
	rig.Eventually(t, func(context.Context) error {
		if said, err := checkNode(); err != nil {
			return fmt.Errorf("%w: %s", err, said)
		}
		return nil
	})

	for _, node := range c.r.Chassis {
		c.follow(t, "block:upgrade-node", node)
		c.expectSignIn(t)
	}
	c.awaitNewLevel(t)
	c.expectSignIn(t)
}

func TestInteropOlderClusterUpgradesWhenAllNodesRestart(t *testing.T) {
	c := openOldCluster(t)

	c.restartWithThisRelease(t, c.r.Chassis...)
	for _, node := range c.r.Chassis {
		rig.Check(t, node.AwaitReady(rig.Deadline(t, rig.Patience)))
	}

	c.awaitNewLevel(t)
	c.expectSignIn(t)
}

// A node can restart by accident after the package was installed. The others go on serving, and it says what to do.
func TestInteropOlderClusterServesWhileNodesWaitForTheFloor(t *testing.T) {
	c := openOldCluster(t)
	const reason = "this release serves only from level"
	lastOld := c.r.Chassis[2]

	for _, node := range c.r.Chassis[:2] {
		c.restartWithThisRelease(t, node)
		for _, arguments := range [][]string{
			{"health", "--config", node.ConfigFile()},
			{"cluster", "status", "--client-config", c.r.ClientConfig(t, c.r.Rack.Operator(), "")},
		} {
			rig.Eventually(t, func(ctx context.Context) error {
				if said, _ := runThisRelease(ctx, t, arguments...); !strings.Contains(said, reason) {
					return fmt.Errorf("%s doesn't name the floor:\n%s", arguments[0], said)
				}
				return nil
			})
		}
		if log := readFile(t, node.LogFile()); !strings.Contains(log, reason) {
			t.Errorf("the log doesn't name the floor:\n%s", log)
		}
		c.expectSignIn(t)
	}

	// Only a leader delivers notices, so the node that serves has to lead.
	rig.Eventually(t, func(ctx context.Context) error {
		seen, err := c.r.Cluster(ctx, lastOld)
		if err != nil {
			return err
		}
		if seen.Leader != seen.Node || seen.FeatureLevel != machine.Floor-1 {
			return fmt.Errorf("%s leads, at level %d", seen.Leader, seen.FeatureLevel)
		}
		return nil
	})

	// A sign-in with a passkey needs a receipt, and so the signatures of a majority.
	c.expectSignIn(t)
	c.r.Signed(t, 2, c.r.Head(t))

	c.restartWithThisRelease(t, lastOld)
	for _, node := range c.r.Chassis {
		rig.Check(t, node.AwaitReady(rig.Deadline(t, rig.Patience)))
	}
	c.awaitNewLevel(t)
	c.expectSignIn(t)
}
