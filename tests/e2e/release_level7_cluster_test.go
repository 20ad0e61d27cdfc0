//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// keptCluster is the part of keptLevel7 that operators and auditors see.
type keptCluster struct {
	Keepers  []wire.LogKeeper
	Recovery *wire.DisasterRecovery
}

// The files that a fixture has from level 7 on. The archives are racks of a second cluster, because a restore of
// the first one would hold its codes back for minutes.
const (
	withheldFolder  = "withheld" // the credentials of an auditor who can't search by name
	formerArchive   = "former.tar.gz"
	restoredArchive = "restored.tar.gz"
	stoppedArchive  = "stopped.tar.gz" // the former node, after it has heard of the restore
	resumedArchive  = "resumed.tar.gz" // the same, after operators have undone its stop
)

const (
	keepDays    = 90
	saysStopped = "a restore has stopped this node"
)

// keeperNames are also the folders of the keepers' copies. Each has its key beside it.
var keeperNames = []string{"basement", "branch"}

// recordCluster withholds names from an auditor, and turns automatic deletion on. The rack's folder must have the
// policy of the log.
func recordCluster(t *testing.T, r *rig.Rack) keptCluster {
	t.Helper()
	ctx := rig.Deadline(t, 3*rig.Patience)
	auditor, err := r.IssueClient(ctx, firmwaresim.Auditor, "", "withheld")
	rig.Check(t, err)
	withholding := wire.NameWithholding{Client: "spiffe://" + r.TrustDomain() + "/auditor/withheld"}
	rig.Check(t, r.Approved(ctx)(r.Operator.WithholdNames(ctx, withholding)))
	rig.Check(t, os.Rename(auditor.Dir, filepath.Join(r.Dir(), withheldFolder)))

	command := []string{"log", "start-deleting", fmt.Sprint(keepDays)}
	for _, name := range keeperNames {
		folder := filepath.Join(r.Dir(), name)
		rig.Check(t, os.Mkdir(folder, 0o700))
		key, err := r.Run(ctx, "", "audit", "keeper-key", folder+".key")
		rig.Check(t, err)
		command = append(command, "--keeper", name+"="+strings.TrimSpace(key))
	}
	rig.Check(t, r.ApproveCommand(t, command...))
	limitCopies(t, r)
	return keptCluster{Keepers: runKeepers(t, r)}
}

// runKeepers has each keeper update its copy and sign for it. It returns them as the cluster lists them then.
func runKeepers(t *testing.T, r *rig.Rack) []wire.LogKeeper {
	t.Helper()
	ctx := rig.Deadline(t, 2*rig.Patience)
	r.Signed(t, 0, r.Head(t))
	for _, name := range keeperNames {
		folder := filepath.Join(r.Dir(), name)
		_, err := r.RunAs(ctx, r.Rack.Operator(), "", "audit", "keep", "--dir", folder, "--key", folder+".key",
			"--policy", filepath.Join(r.Dir(), policyFile))
		rig.Check(t, err)
	}

	log, err := r.Operator.GetLog(ctx)
	rig.Check(t, err)
	return log.Keepers
}

// passDrill opens the fixture's backup in the safe, and returns the cluster's verdict.
func passDrill(t *testing.T, r *rig.Rack) *wire.DisasterRecovery {
	t.Helper()
	ctx := rig.Deadline(t, 2*rig.Patience)
	pin, err := os.ReadFile(r.Safe.SOPINFile())
	rig.Check(t, err)
	_, err = r.RunAs(ctx, r.Rack.Operator(), strings.TrimSpace(string(pin)),
		"backup", "verify", filepath.Join(r.Dir(), backupFile), "--safe", r.Safe.ConfigFile())
	rig.Check(t, err)

	seen, err := r.Operator.GetCluster(ctx)
	rig.Check(t, err)
	if seen.Recovery.Verdict != wire.VerdictProved {
		t.Fatalf("after a drill: %+v", seen.Recovery)
	}

	seen.Recovery.Risks = nil // their texts have the rack's path, which a fixture must not keep
	return seen.Recovery
}

// recordRestore writes formerArchive and restoredArchive into a folder. Between the two, an operator leaves and
// returns, the cluster is restored on a new node, and that operator leaves again.
func recordRestore(t *testing.T, folder string) {
	t.Helper()
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Nodes: 1})
	ctx, node := rig.Deadline(t, 5*rig.Patience), r.Chassis[0]
	r.Pack(t, filepath.Join(folder, formerArchive))
	rig.Check(t, r.Up(ctx))

	setOperators(t, r, firmwaresim.Operators[:2])
	setOperators(t, r, firmwaresim.Operators)
	rig.Check(t, r.Ceremony(ctx))
	backup := filepath.Join(t.TempDir(), backupFile)
	_, err := r.RunAs(ctx, r.Rack.Operator(), "", "backup", "make", backup)
	rig.Check(t, err)

	rig.Check(t, node.Kill())
	rig.Check(t, r.Renew(ctx, node))
	rig.Check(t, r.Restore(ctx, node, backup))
	rig.Check(t, r.Up(ctx))
	setOperators(t, r, firmwaresim.Operators[:2])
	recordStop(t, r, folder)
	r.Pack(t, filepath.Join(folder, restoredArchive))
}

// recordStop adds stoppedArchive and resumedArchive to the folder that has formerArchive.
func recordStop(t *testing.T, restored *rig.Rack, folder string) {
	t.Helper()
	dir := rig.Unpack(t, filepath.Join(folder, formerArchive))
	removePeer := addPeer(t, dir, restored.Chassis[0])
	startStopped(t, dir).Stop()
	removePeer()
	rig.PackFolder(t, dir, filepath.Join(folder, stoppedArchive))

	undoStop(t, dir)
	rig.PackFolder(t, dir, filepath.Join(folder, resumedArchive))
}

// addPeer gives the node in a rack's folder the address of another rack's node.
func addPeer(t *testing.T, dir string, peer *firmwaresim.Chassis) (remove func()) {
	line := fmt.Sprintf("peers = [\"%s=%s\"]\n", peer.ID(), peer.ClusterAddr())
	rig.ReplaceInSettings(t, dir, "[cluster]\n", "[cluster]\n"+line)
	return func() { rig.ReplaceInSettings(t, dir, line, "") }
}

// startStopped starts the node in a rack's folder, and wants it to refuse service because of a restore.
func startStopped(t *testing.T, dir string) *rig.Program {
	t.Helper()
	serve := rig.Start(t, "strongroom", "serve", "--config", filepath.Join(dir, "n1/strongroom.toml"))
	serve.Await(saysStopped)
	return serve
}

// undoStop has two operators resume the stopped node in a rack's folder. It ends the node once that serves.
func undoStop(t *testing.T, dir string) {
	t.Helper()
	r, err := firmwaresim.Open(firmwaresim.Config{Dir: dir, Binary: rig.Binary(t)})
	rig.Check(t, err)
	serve := startStopped(t, dir)

	desk, command := t.TempDir(), rig.Binary(t)+" node resume "+r.Chassis[0].ClusterAddr()
	rig.AwaitPort(t, r.Chassis[0].ClusterAddr())
	rig.Shell(t, desk, command+" || test -f resume.txt")
	for _, name := range firmwaresim.Operators[:2] {
		key := filepath.Join(r.OperatorNamed(name).Dir, "operator")
		rig.Shell(t, desk, fmt.Sprintf("ssh-keygen -Y sign -n strongroom-act-v1 -f %s <resume.txt >%s", key, name))
		command += " --approval " + name
	}

	rig.Shell(t, desk, command)
	serve.Await("most members have signed the state")
	serve.Stop()
}

func setOperators(t *testing.T, r *rig.Rack, names []string) {
	t.Helper()
	roster := wire.Roster{Approvals: 2}
	for _, name := range names {
		key, err := os.ReadFile(filepath.Join(r.OperatorNamed(name).Dir, "operator.pub"))
		rig.Check(t, err)
		roster.Operators = append(roster.Operators, wire.Operator{Name: name, Key: string(key)})
	}

	ctx := rig.Deadline(t, rig.Patience)
	rig.Check(t, r.Approved(ctx)(r.Operator.PutOperators(ctx, roster)))
}

func (o *oldCluster) checkWithheldNames() {
	auditor, err := o.rack.Client(firmwaresim.Credentials{Dir: o.file(withheldFolder)})
	rig.Check(o.t, err)
	defer auditor.Close()

	_, err = auditor.GetLogEntries(o.ctx, wire.LogQuery{Tenant: o.Tenant})
	rig.Check(o.t, err)
	_, err = auditor.GetLogEntries(o.ctx, wire.LogQuery{Tenant: o.Tenant, Account: o.Account})
	if problem(err) != "forbidden" {
		o.t.Errorf("a search by name, which operators have withheld: %v", err)
	}
}

// checkKeepers wants deletion to be on, and each keeper to continue its old copy.
func (o *oldCluster) checkKeepers() {
	then := o.Level7.Cluster.Keepers
	log, err := o.rack.Operator.GetLog(o.ctx)
	rig.Check(o.t, err)
	if diff := cmp.Diff(then, log.Keepers); diff != "" || log.Deletion != "on" || log.KeepDays != keepDays {
		o.t.Fatalf("deletion after %d days is %s. The keepers (-then +now):\n%s", log.KeepDays, log.Deletion, diff)
	}

	for i, keeper := range runKeepers(o.t, o.rack) {
		if !keeper.VerifiedAt.After(then[i].VerifiedAt) {
			o.t.Errorf("the cluster lacks the new signature of keeper %s", keeper.Name)
		}
	}
}

// checkDrills wants the cluster to know its safe, its backup and its drill, and to accept that safe's next drill.
func (o *oldCluster) checkDrills() {
	then := o.Level7.Cluster.Recovery
	seen, err := o.rack.Operator.GetCluster(o.ctx)
	rig.Check(o.t, err)
	withoutAdvice := cmpopts.IgnoreFields(wire.DisasterRecovery{}, "Reason", "Next", "Risks")
	withoutLaterFields := cmpopts.IgnoreFields(wire.DisasterRecovery{}, "NextDrillBy", "CheckedBackup", "AtRisk")
	if diff := cmp.Diff(then, seen.Recovery, withoutAdvice, withoutLaterFields); diff != "" {
		o.t.Errorf("the safes, the backup and the drill (-then +now):\n%s", diff)
	}

	if got := passDrill(o.t, o.rack).Drills; got != then.Drills+1 {
		o.t.Errorf("the cluster counts %d drills, want %d", got, then.Drills+1)
	}
}

// checkRestoredRack wants the second cluster to keep its epoch and its two operators, and to stop its former node.
func (o *oldCluster) checkRestoredRack() {
	if o.Level7 == nil {
		return
	}

	t := o.t
	r := rig.Open(t, firmwaresim.Config{Dir: rig.Unpack(t, o.file(restoredArchive))})
	ctx, node := rig.Deadline(t, 3*rig.Patience), r.Chassis[0]
	seen, err := r.Operator.GetCluster(ctx)
	rig.Check(t, err)
	if seen.Recovery.Epoch != 2 || seen.Roster != 3 {
		t.Errorf("the cluster has epoch %d and roster %d, want 2 and 3", seen.Recovery.Epoch, seen.Roster)
	}

	// The former node has to follow the signed changes of the operators before it can trust the restore.
	former := rig.Unpack(t, o.file(formerArchive))
	addPeer(t, former, node)
	startStopped(t, former).Stop()

	// A stop lasts without the restored node, and an undone stop stays undone beside it.
	undoStop(t, rig.Unpack(t, o.file(stoppedArchive)))
	o.checkServesBeside(node, resumedArchive, "a restore, which doesn't stop this one")
	o.checkUptime(node)

	leaver := r.OperatorNamed(firmwaresim.Operators[2])
	if _, err := r.RunAs(ctx, leaver, "", "operators", "list"); err == nil {
		t.Error("an operator who has left can still use the API")
	}
	setOperators(t, r, firmwaresim.Operators)
	_, err = r.RunAs(ctx, leaver, "", "operators", "list")
	rig.Check(t, err)
}

// checkServesBeside wants the node in an archive to hear of the restore, to log a refusal, and to serve.
// It doesn't use rig.Open, which would rewrite the node's configuration without the peer.
func (o *oldCluster) checkServesBeside(restored *firmwaresim.Chassis, archive, refusal string) {
	dir := rig.Unpack(o.t, o.file(archive))
	addPeer(o.t, dir, restored)

	serve := rig.Start(o.t, "strongroom", "serve", "--config", filepath.Join(dir, "n1/strongroom.toml"))
	serve.Await(refusal)
	serve.Await("serving: api=")
	serve.Stop()
}
