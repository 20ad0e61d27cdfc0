//go:build e2e

package faults

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// Only the newest backup file survives. It brings back the accounts, and both operators and auditors learn of the loss.
func TestNewestBackupFileRestoresTheCluster(t *testing.T) {
	t.Parallel()
	r := keptRack{Rack: openOwnRack(t, firmwaresim.Config{Nodes: 2}), t: t, dir: t.TempDir()}
	ctx, person := rig.Deadline(t, 6*rig.Patience), r.Tenant(t).Person()
	phone := person.Device()
	r.fillBundle()
	r.run("backup make DIR/earlier")
	r.run("backup make DIR/backup --after DIR/earlier")
	checkFollowerSeesItsWrites(r)

	r.restoreBackup()
	rig.Check(t, r.Renew(ctx, r.Chassis[1]))
	rig.Check(t, r.Up(ctx))
	rig.Check(t, r.AwaitVoters(ctx)) // the new node doesn't wait for the missing entries
	signIn := person.Begin(1, rig.NewMac)
	expectAccepted(t, "a code after the restore", person.Enter(1, phone.Allowed(0, signIn), signIn))

	r.run("backup make DIR/next")
	_, err := r.Run(ctx, "", "backup", "verify", filepath.Join(r.dir, "next"), "--config", r.Chassis[1].ConfigFile())
	rig.Check(t, err)

	r.Signed(t, 0, r.Head(t))
	r.savePolicy()
	r.run("audit export --out DIR/log.tar")
	_, err = r.Run(ctx, "", r.split("audit report DIR/log.tar --policy DIR/policy --out DIR/report.html")...)
	report, _ := os.ReadFile(filepath.Join(r.dir, "report.html"))
	if !strings.Contains(string(report), "servers also lack 256 older entries") {
		t.Errorf("the report doesn't show the gap: %v", err)
	}
}

// checkFollowerSeesItsWrites reads the status from a follower right after a write through it.
func checkFollowerSeesItsWrites(r keptRack) {
	follower, err := r.Client(r.Rack.Rack.Operator(), r.Chassis[1-r.Leader(r.t)])
	rig.Check(r.t, err)
	defer follower.Close()

	for number := uint32(1); number <= 10; number++ {
		failure := machine.Drill{Number: number, Problem: "the safe doesn't open"}
		rig.Check(r.t, follower.ReportDrill(r.t.Context(), wire.DrillResult{Result: machine.Encode(failure)}))

		seen, err := follower.GetCluster(r.t.Context())
		if rig.Check(r.t, err); seen.Recovery.Drills != number {
			r.t.Fatalf("the follower counts %d drills after drill %d", seen.Recovery.Drills, number)
		}
	}
}
