//go:build e2e && interop

package faults

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// TestInteropUpgradeFromTheLastRelease follows the manual with the real programs. People sign in all the time: through the API, and
// through the connectors of both releases. No right code or passkey is refused, and no code is charged twice.
func TestInteropUpgradeFromTheLastRelease(t *testing.T) {
	m := openEarlierRack(t, buildLastRelease)
	x, earlier := m.r.Tenant(t), filepath.Join(m.programs, oldProgram)
	tools := prepareTools(t, m.r, earlier)
	users := startUsers(t, x, earlier)
	defer users.stop()
	followOn := func(block string, nodes ...*firmwaresim.Chassis) {
		t.Helper()
		for _, c := range nodes {
			m.follow(t, block, c)
			rig.Check(t, c.AwaitReady(rig.Deadline(t, rig.Patience)))
			users.awaitTurns(3)
		}
	}

	leader := m.r.Leader(t)
	last, others := m.r.Chassis[leader], []*firmwaresim.Chassis{m.r.Chassis[(leader+1)%3], m.r.Chassis[(leader+2)%3]}
	m.follow(t, "block:upgrade-check", nil)
	users.awaitTurns(3)
	tools.useBothReleases()
	exportWithoutNode(t, m.r, others[0])
	followOn("block:upgrade-node", others...)

	// The last node restarts with the earlier release, so it follows a leader of the new one.
	rig.Check(t, last.PowerOff())
	giveModuleASocket(t, last)
	module := startModuleService(t, last, earlier)
	followOn("block:downgrade-node", last)
	followOn("block:downgrade-node", others...)
	followOn("block:upgrade-node", others...)
	if level := m.readLevel(t); level != machine.Known-1 {
		t.Fatalf("the feature level is %d, and a node doesn't know it", level)
	}
	tools.useBothReleases()
	repeatFirstTries := sendFirstTries(t, x)

	// The operator forgets the module's service. The level rises all the same, and the node works with the earlier module.
	rig.Check(t, last.PowerOff())
	rig.Check(t, last.PowerOn(rig.Deadline(t, rig.Patience)))
	m.awaitNewLevel(t)
	rig.Check(t, last.AwaitReady(rig.Deadline(t, rig.Patience)))
	repeatFirstTries()
	expectLabelsAfterUpgrade(t, m.r, earlier)
	users.awaitTurns(3)
	module.Stop()
	startModuleService(t, last, rig.Binary(t))
	rig.Check(t, last.AwaitReady(rig.Deadline(t, rig.Patience)))

	repeatFirstTries()
	tools.useBothReleases()
	tools.upgradeKeepers()
	users.awaitTurns(6)
	m.goBackTooLate(t, others[0])
	users.awaitTurns(3)
}

// TestInteropLastReleaseRestoresAfterAnUpgrade undoes a finished upgrade. Meanwhile, today's program has given the safe
// a new wrapping key and new operators.
func TestInteropLastReleaseRestoresAfterAnUpgrade(t *testing.T) {
	m := openEarlierRack(t, buildLastRelease)
	r, ctx := m.r, rig.Deadline(t, 8*rig.Patience)
	p, code := hotp(r.Tenant(t))
	m.follow(t, "block:upgrade-check", nil)
	for _, c := range r.Chassis {
		m.follow(t, "block:upgrade-node", c)
	}
	m.awaitNewLevel(t)

	seen, err := r.Operator.GetCluster(ctx)
	rig.Check(t, err)
	slices.Reverse(seen.Operators)
	roster := wire.Roster{Operators: seen.Operators, Approvals: seen.Approvals}
	rig.Check(t, r.Approved(ctx)(r.Operator.PutOperators(ctx, roster)))
	rig.Check(t, r.RotateKey(ctx))
	rig.Check(t, r.Ceremony(ctx))

	for _, c := range r.Chassis {
		rig.Check(t, c.PowerOff())
	}
	restored := r.Chassis[0]
	rig.Check(t, m.run(ctx, []string{"install", oldProgram}, nil))
	rig.Check(t, r.Renew(ctx, restored))
	rig.Check(t, r.Restore(ctx, restored, filepath.Join(m.programs, "before-upgrade.backup")))
	rig.Check(t, restored.PowerOn(ctx))
	rig.Check(t, restored.AwaitReady(ctx))
	rig.Check(t, r.Ceremony(ctx))
	if answer := p.Enter(0, code(account.GapCounters)); answer.Outcome != wire.Accepted || m.readLevel(t) != machine.Known-1 {
		t.Errorf("at feature level %d, a right code gets %+v", m.readLevel(t), answer)
	}

	// The last release's notice stops an upgraded node that was down.
	rig.Check(t, m.run(ctx, []string{"install", newProgram}, nil))
	stranded(t, r, r.Chassis[2])
}

// exportWithoutNode has today's program wait for a missing signature at nodes of the earlier release.
func exportWithoutNode(t *testing.T, r *rig.Rack, absent *firmwaresim.Chassis) {
	t.Helper()
	auditor, err := r.IssueClient(rig.Deadline(t, rig.Patience), firmwaresim.Auditor, "", "upgrade")
	rig.Check(t, err)
	rig.Check(t, absent.PowerOff())

	said := rig.Shell(t, t.TempDir(), fmt.Sprintf("%[1]q audit policy --client-config %[2]q >policy && "+
		"%[1]q audit export --client-config %[2]q --policy policy --out log 2>&1",
		rig.Binary(t), r.ClientConfig(t, auditor, "")))
	if !strings.Contains(said, "didn't sign the checkpoint in time") {
		t.Errorf("the export doesn't name the missing signature:\n%s", said)
	}

	rig.Check(t, absent.PowerOn(rig.Deadline(t, rig.Patience)))
	rig.Check(t, absent.AwaitReady(rig.Deadline(t, rig.Patience)))
}

func buildLastRelease(t *testing.T, path string) { rig.BuildLastRelease(t, "strongroom", path) }

// giveModuleASocket has a node that is off expect its module as a service of its own, as the package does.
func giveModuleASocket(t *testing.T, c *firmwaresim.Chassis) {
	t.Helper()
	config, err := os.ReadFile(c.ConfigFile())
	rig.Check(t, err)
	rig.Write(t, c.ConfigFile(), strings.Replace(string(config), "[module]\n", fmt.Sprintf("[module]\nsocket = %q\n", c.Dir()+"/socket"), 1))
}

func startModuleService(t *testing.T, c *firmwaresim.Chassis, program string) *rig.Program {
	t.Helper()
	service := rig.Start(t, program, "module", "run", "--config", c.ConfigFile())
	service.Await("serving")
	return service
}

// expectLabelsAfterUpgrade checks that both programs hold ceremonies, and that the nodes and the safe keep their kind.
func expectLabelsAfterUpgrade(t *testing.T, r *rig.Rack, earlier string) {
	t.Helper()
	for _, program := range []string{earlier, rig.Binary(t)} {
		rig.Shell(t, ".", fmt.Sprintf("%q ceremony --safe %q --credentials %q --nodes %s",
			program, r.Safe.ConfigFile(), r.Rack.Operator().Dir, r.Chassis[0].APIAddr()))
		seen, err := r.Cluster(rig.Deadline(t, rig.Patience), r.Chassis[0])
		rig.Check(t, err)
		if seen.Modules.SafeKind != wire.ModuleSoftware || seen.Nodes[0].ModuleKind != wire.ModuleSoftware {
			t.Errorf("after a ceremony with %s: %+v, and the node %+v", program, seen.Modules, seen.Nodes[0])
		}
	}
}

// sendFirstTries sends a right code and a wrong one. The function that it returns repeats both at each node.
func sendFirstTries(t *testing.T, x *rig.Tenant) (repeat func()) {
	t.Helper()
	p, code := hotp(x)
	codes := map[string]string{wire.Accepted: code(0), wire.Wrong: rig.Other(code(1))}
	entries := map[string]int64{}
	for _, outcome := range []string{wire.Accepted, wire.Wrong} {
		entries[outcome] = p.Keyed(outcome).Enter(0, codes[outcome]).Entry
	}
	return func() {
		t.Helper()
		for node := range x.Rack.Chassis {
			for outcome, entry := range entries {
				if again := p.Keyed(outcome).Enter(node, codes[outcome]); again.Outcome != outcome || again.Entry != entry || !again.Replayed {
					t.Errorf("the retry of a code that was %s in entry %d: %+v", outcome, entry, again)
				}
			}
			p.Enter(node, codes[wire.Wrong]) // as a new request
		}
		if failures := p.Read(0).Failures; failures != 1 {
			t.Errorf("one wrong code has counted %d times", failures)
		}
	}
}
