//go:build e2e

package faults

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/postgres"
	"strongroom.internal/tests/rig"
)

// databaseVariable names the SQL archive for the processes that RunAt starts.
const databaseVariable = "STRONGROOM_TEST_ARCHIVE"

const (
	keepFolder  = "audit keep --dir DIR/a --key DIR/a.key --policy DIR/policy"
	keepArchive = "audit keep --db DATABASE --key DIR/b.key --policy DIR/policy"
	fillArchive = "audit archive --db DATABASE --policy DIR/policy"
)

// One node keeps its entries for one day. Keeper a has a folder, and keeper b an SQL archive.
func TestDeletionNeedsTwoOperatorsOrTwoKeepers(t *testing.T) {
	if os.Getenv(databaseVariable) == "" {
		var server postgres.Server
		t.Cleanup(func() { rig.Check(t, server.Stop()) })
		t.Setenv(databaseVariable, server.Database(t))
	}

	runKeptDays(t, 1, []keptDay{
		{"2027-06-01", func(r keptRack) {
			r.savePolicy()
			r.fillBundle()
			r.startDeleting()
			r.run(keepFolder)
		}},
		{"2027-06-03", func(r keptRack) {
			r.expectRefusal("log prune 2027-06-02", "no keeper has signed for them in the last 24 hours")
			r.tryAsOneKeeper()
			r.pruneWithKeepersCopy(r.tryAsOneOperator())
			r.followAfterDeletion()
			r.signForArchive()
		}},
		{"2027-06-05", keptRack.signForArchiveAfterRestore},
	})
}

func (r keptRack) tryAsOneKeeper() {
	head := r.Signed(r.t, 0, r.Head(r.t))
	ctx, auditor := r.t.Context(), r.Auditor(r.t)
	keyOfB := r.readKeeperKey("b").Public().(ed25519.PublicKey)

	for _, lie := range []struct {
		change  func(*machine.LogCopy)
		refusal string
	}{
		{func(c *machine.LogCopy) { c.Root[0]++ }, "not a part of this cluster's signed log"},
		{func(c *machine.LogCopy) { c.Size += 1000 }, "not a part of this cluster's signed log"},
		{func(c *machine.LogCopy) { c.Verified += 3_600_000 }, "compare the keeper's clock"},
		{func(c *machine.LogCopy) { copy(c.Keeper[:], keyOfB) }, "signature is wrong"},
	} {
		if err := r.signWithoutCopy(auditor, head, lie.change); err == nil || !strings.Contains(err.Error(), lie.refusal) {
			r.t.Errorf("a false statement: %v, want a refusal with %q", err, lie.refusal)
		}
	}
	for range 2 { // no node can see through this lie, but it counts only once
		rig.Check(r.t, r.signWithoutCopy(auditor, head, func(*machine.LogCopy) {}))
	}

	if _, err := auditor.PruneLog(ctx, wire.LogPruning{Tree: "2027", Position: 256}); rig.Problem(err) != "forbidden" {
		r.t.Errorf("a keeper proposes a deletion: %v", err)
	}
	r.run(keepFolder)
}

// signWithoutCopy has keeper a sign for a checkpoint whose entries it hasn't read.
func (r keptRack) signWithoutCopy(auditor *client.Client, head audit.SignedHead, change func(*machine.LogCopy)) error {
	key := r.readKeeperKey("a")
	c := machine.LogCopy{Tree: "2027", Size: head.Size, Root: head.Root, Verified: account.Time(time.Now().UnixMilli())}
	copy(c.Keeper[:], key.Public().(ed25519.PublicKey))
	change(&c)

	return auditor.RecordLogCopy(r.t.Context(), wire.LogCopy{
		Key: c.Keeper[:], Tree: c.Tree, Size: c.Size, Root: c.Root[:], VerifiedMS: int64(c.Verified),
		Signature: ed25519.Sign(key, c.Text(audit.Origin(r.TrustDomain(), c.Tree))),
	})
}

func (r keptRack) readKeeperKey(name string) ed25519.PrivateKey {
	text, err := os.ReadFile(filepath.Join(r.dir, name+".key"))
	rig.Check(r.t, err)
	block, _ := pem.Decode(text)
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	rig.Check(r.t, err)
	return key.(ed25519.PrivateKey)
}

// tryAsOneOperator returns a proposal to prune, which lacks a second signature.
func (r keptRack) tryAsOneOperator() (p wire.Proposal) {
	command := "log start-deleting 1 --yes"
	for _, name := range []string{"a", "own"} {
		key, err := r.Run(r.t.Context(), "", r.split("audit keeper-key DIR/"+name+".key")...)
		rig.Check(r.t, err)
		command += " --keeper " + name + "=" + key
	}
	r.run(command)
	r.expectRefusal("audit keep --dir DIR/a --key DIR/own.key --policy DIR/policy", "haven't approved this keeper's key")

	rig.Check(r.t, wire.UnmarshalStrict([]byte(r.run("log prune 2027-06-02 --yes --output json")), &p))
	r.run("proposal approve --yes " + p.ID) // the same operator again
	return p
}

func (r keptRack) pruneWithKeepersCopy(p wire.Proposal) {
	if !strings.Contains(p.Text, `copy: kept by "a"`) {
		r.t.Errorf("the proposal doesn't name the keeper:\n%s", p.Text)
	}
	r.fillBundle()
	r.expectDeletions(0)

	_, err := r.RunAs(r.t.Context(), r.OperatorNamed(firmwaresim.Operators[1]), "", "proposal", "approve", p.ID, "--yes")
	rig.Check(r.t, err)
	r.awaitDeletion("2027/tile/entries/000", r.Chassis...)
	r.expectDeletions(1)
}

func (r keptRack) expectDeletions(want int) {
	r.t.Helper()
	page, err := r.Operator.GetLogEntries(r.t.Context(), wire.LogQuery{Operation: "prune-log", Outcome: "done"})
	rig.Check(r.t, err)
	if len(page.Entries) != want {
		r.t.Fatalf("the log has the deletions %q, want %d", page.Entries, want)
	}
}

// followAfterDeletion starts a new connector for a SIEM, and compares its events with the log.
func (r keptRack) followAfterDeletion() {
	credentials, err := r.IssueClient(r.t.Context(), firmwaresim.Auditor, "", "siem")
	rig.Check(r.t, err)
	path := filepath.Join(r.dir, "events")
	siem := r.Connector(r.t, "siem", credentials, fmt.Sprintf("file = %q", path))
	rig.Eventually(r.t, func(context.Context) error {
		if events, _ := os.ReadFile(path); !strings.Contains(string(events), `"index":512,`) {
			return errors.New("the SIEM lacks entry 512")
		}
		return nil
	})
	siem.Stop()
	r.Signed(r.t, 0, r.Head(r.t)) // the newest events count only once they are signed

	const compare = "audit compare DIR/events --policy DIR/policy"
	r.run(compare)
	r.run(compare + " --from 256")
	r.expectRefusal(compare+" --from 2027-06-01", "--from 256")
	rig.Shell(r.t, r.dir, "sed -i 5d events")
	r.expectRefusal(compare, "missing")
}

func (r keptRack) signForArchive() {
	r.expectRefusal(keepArchive, "has no archive")
	r.run(fillArchive)

	r.changeArchive("UPDATE log_entries SET log_index = -log_index WHERE position = 300")
	r.expectRefusal(keepArchive, "log_index")
	r.changeArchive("UPDATE log_entries SET log_index = -log_index WHERE position = 300")

	// The archive was begun after a deletion, so it lacks entries that the other keeper has.
	const acceptLoss = "log keep-copies-from 2027-06-02 --keeper b"
	r.expectRefusal(keepArchive, acceptLoss)
	r.approve(acceptLoss)
	r.run(keepArchive)

	r.run("backup make DIR/backup")
	_, err := r.Operator.WriteLogRemark(r.t.Context(), wire.LogRemark{Text: "after the backup"})
	rig.Check(r.t, err)
	r.run(keepFolder)
	r.run(fillArchive) // the restore loses its last rows
}

func (r keptRack) changeArchive(statement string) {
	ctx := r.t.Context()
	db, err := pgx.Connect(ctx, os.Getenv(databaseVariable))
	rig.Check(r.t, err)
	defer db.Close(ctx)

	_, err = db.Exec(ctx, statement)
	rig.Check(r.t, err)
}

func (r keptRack) signForArchiveAfterRestore() {
	oldPolicy := r.run("audit policy")
	node := r.restoreBackup()
	r.Signed(r.t, 0, r.Head(r.t))

	r.savePolicy()
	r.expectRefusal("log prune 2027 512", "no recorded copy")
	r.run(fillArchive + " --record vault")
	if proposal := r.run("log prune 2027 512 --yes --output json"); !strings.Contains(proposal, "vault") {
		r.t.Errorf("the proposal doesn't name the archive:\n%s", proposal)
	}

	r.run(keepFolder)
	r.expectRefusal(keepArchive, "Add the keys of the old nodes")

	rig.Write(r.t, filepath.Join(r.dir, "policy"), joinPolicies(oldPolicy, r.run("audit policy")))
	r.run(keepArchive)
	r.exportLostEntries()
	r.expectDeletions(1)

	r.startDeleting()
	r.awaitDeletion("2027/tile/entries/001", node)
	r.run(fillArchive)
	r.run(keepArchive)
}

func (r keptRack) exportLostEntries() {
	firstLost := r.Newest(r.t).First
	for _, command := range []string{
		fmt.Sprintf("audit export --db DATABASE --policy DIR/policy --last-tree 2027 --from %d --out DIR/lost", firstLost),
		fmt.Sprint("audit verify DIR/lost --policy DIR/policy --max-age 876000h --from ", firstLost),
	} {
		printed, err := r.Run(r.t.Context(), "", r.split(command)...)
		rig.Check(r.t, err)
		r.t.Log(printed)
	}
	rig.Shell(r.t, r.dir, "grep -r 'after the backup' lost")
}
