//go:build e2e && interop

package provision_test

import (
	"fmt"
	"testing"

	"strongroom.internal/tests/rig"
)

// beforeFencing is the commit of 1.8.0, the last release whose restores stop nobody.
const beforeFencing = "6b0ae170"

func TestInteropOnlyARestoreOfThisReleaseStopsOldNodes(t *testing.T) {
	earlier := t.TempDir() + "/strongroom"
	rig.Shell(t, "../../../../tests", fmt.Sprintf(`dir=%q; ./checkout %s "$dir"
		go build -C "$dir" -trimpath -o %q ./appliance/cmd/strongroom`, t.TempDir(), beforeFencing, earlier))
	x := &disaster{team: newTeam(t, tpmSafe)}
	x.buyServers("n1", "practice", "m1")
	old, practice, restored := x.servers[0], x.servers[1], x.servers[2]
	old.program, practice.program = earlier, earlier
	createWithInit(x.team, old)
	powerOn(old)
	x.awaitVoters(1)
	giveOutFob(x.team)
	x.alice.run("", "backup", "make", "monday.backup").succeeds()

	// The earlier release restores beside the running node. This one doesn't.
	practice.run(x.safeAnswers(), x.approveRestore(practice, x.bringBackup(practice)...)...).succeeds()
	old.halt()
	restore := x.approveRestore(restored, x.bringBackup(restored)...)
	powerOn(old)
	x.expectServing(old)
	restored.run(x.safeAnswers(), restore...).fails(saysRunning)

	// The practice stops nobody, even if both sides are upgraded and know each other's address.
	old.halt()
	old.program, practice.program = rig.Binary(t), rig.Binary(t)
	old.writeConfig(fmt.Sprintf("peers = [%q]", "practice="+practice.cluster))
	powerOn(practice)
	x.awaitReady(practice)
	powerOn(old)
	x.expectServing(old)

	// A restore of the earlier release's backup stops the node.
	cutPower(old)
	restored.run(x.safeAnswers(), restore...).succeeds()
	powerOn(restored)
	x.awaitReady(restored)
	x.expectStopAtStart(old)
}
