package export_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/audittest"
	"strongroom.internal/cluster/audit/export"
)

const followedDomain = "strongroom.test"

// makeNodes takes one digit for each node. n3 has a P-256 key, as in a log of audittest, and so has n6.
func makeNodes(t testing.TB, digits string) (nodes []audittest.Node, vkeys []string) {
	for _, digit := range digits {
		n, errNode := audittest.MakeNode(0, "n"+string(digit), digit == '3' || digit == '6')
		vkey, errKey := audit.CosignerVerifierKey(audit.CosignerName(followedDomain, n.ID), n.Key.Public())
		failIfError(t, errors.Join(errNode, errKey))
		nodes, vkeys = append(nodes, n), append(vkeys, vkey)
	}
	return nodes, vkeys
}

func failIfError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// makeReceipts takes changes such as 123-3/12: of n1, n2 and n3, n3 is removed, and n1 and n2 sign that. After a ?, nobody has approved.
func makeReceipts(t testing.TB, changes string) (receipts []string) {
	for i, word := range strings.Fields(changes) {
		word, isUnapproved := strings.CutSuffix(word, "?")
		sign := strings.IndexAny(word, "+-")
		_, before := makeNodes(t, word[:sign])
		changed, keys := makeNodes(t, word[sign+1:sign+2])
		signers, _ := makeNodes(t, word[sign+3:])
		change := audit.SignerChange{Key: keys[0], IsRemoval: word[sign] == '-', Before: audit.HashSigners(before)}
		e := audit.Entry{Time: int64(i + 1), Operation: audit.OpChangeSigners, Outcome: "done", Subject: changed[0].ID, Detail: change.Detail()}
		if !isUnapproved {
			e.Detail += ", approved by alice bob"
		}
		raw := e.AppendJSON(nil)
		text := audit.CheckpointText(audit.Origin(followedDomain, "2026"), 1, tlog.RecordHash(raw))
		checkpoint, err := sharedLog(t, nil).Checkpoint(text, signers...)
		failIfError(t, err)
		receipts = append(receipts, string(audit.FormatReceipt(0, raw, nil, checkpoint)))
	}
	return receipts
}

// exportSignedBy writes log.tar. Its one entry removes a node, unless that is empty.
func exportSignedBy(t *testing.T, signers []audittest.Node, removed string, receipts []string) {
	l := makeLog(t, audittest.Config{Edit: func(string, int64, []byte) []byte {
		return (&audit.Entry{Operation: "remove-node", Outcome: "done", Subject: removed}).AppendJSON(nil)
	}})
	l.Nodes = signers
	failIfError(t, errors.Join(l.Put("2026", "checkpoint", checkpointAt(t, l, 0, 1)), os.RemoveAll("log.tar")))
	_, err := export.Run(t.Context(), l, export.Config{Out: "log.tar", SignerChanges: receipts})
	failIfError(t, err)
}

func TestFollowingNeedsOperatorsAndTheOldMajority(t *testing.T) {
	const allReplaced = "123-3/12 12+4/12 124-2/14 14+5/14 145+6/15 1456-1/456"
	const majority = "group nodes 2 n1 n2 n3\nquorum nodes"
	_, witnessKey := makeNodes(t, "9")
	witnessed := "witness notary " + witnessKey[0] + "\ngroup nodes 2 n1 n2 n3\ngroup both all nodes notary\nquorum both"
	for name, c := range map[string]struct{ quorum, changes, signers, removed, want, refusal string }{
		"no change":                  {signers: "12", want: majority},
		"all are replaced":           {changes: allReplaced, signers: "46", removed: "n1", want: "group nodes 2 n4 n5 n6"},
		"changes before the policy":  {changes: "1+2/1 12+3/12 123-3/12", signers: "12", want: "group nodes 2 n1 n2\n"},
		"removed nodes sign":         {changes: allReplaced, signers: "1234", refusal: "[n4] have cosigned it"},
		"a minority adds a node":     {changes: "123+4/34", signers: "134", refusal: "[n3] have signed it"},
		"a removed node adds one":    {changes: "123-3/12 12+4/134", signers: "14", refusal: "[n1] have signed it"},
		"one of two takes over":      {changes: "123-3/12 12-2/1", signers: "1", refusal: "[n1] have signed it"},
		"no approval":                {changes: "123+4/123?", signers: "1234", refusal: "no operators"},
		"a change is left out":       {changes: "123-3/12 124-2/14", signers: "14", refusal: `lead to the nodes ["n1" "n2"]`},
		"a removal is left out":      {signers: "23", removed: "n3", refusal: `removes the node "n3"`},
		"all have to sign":           {quorum: "group nodes all n1 n2 n3\nquorum nodes", changes: "123-3/12 12+4/12", signers: "124", want: "all n1 n2 n4"},
		"all have to sign a change":  {quorum: "group nodes all n1 n2 n3\nquorum nodes", changes: "123+4/12", signers: "1234", refusal: "3 of"},
		"three have to sign":         {quorum: "group nodes 3 n1 n2 n3\nquorum nodes", changes: "123-3/12 12+4/12", signers: "124", want: "3 n1 n2 n4"},
		"the witness signs":          {quorum: witnessed, changes: allReplaced, signers: "459", want: "group both all nodes notary"},
		"the witness is still asked": {quorum: witnessed, changes: allReplaced, signers: "456", refusal: "not a quorum"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			first, err := sharedLog(t, nil).Policy(t.Context())
			if c.quorum != "" {
				first = bytes.Replace(first, []byte(majority), []byte(c.quorum), 1)
			}
			failIfError(t, errors.Join(err, os.WriteFile("first", first, 0o600)))
			signers, _ := makeNodes(t, c.signers)
			exportSignedBy(t, signers, c.removed, makeReceipts(t, c.changes))
			err = export.VerifyCommand{Path: "log.tar", Policy: "first", Follow: "next", MaxAge: anyAge}.Run(t.Context(), &bytes.Buffer{}, nil)
			next, _ := os.ReadFile("next")
			if c.refusal != "" && (!export.Refused(err) || !strings.Contains(err.Error(), c.refusal) || next != nil) {
				t.Errorf("%v, want the refusal %q; the next policy:\n%s", err, c.refusal, next)
			}
			if c.refusal == "" && (err != nil || !bytes.Contains(next, []byte(c.want))) {
				t.Errorf("%v, want %q in:\n%s", err, c.want, next)
			}
		})
	}
}

func TestOldReceiptBringsNoRemovedNodeBack(t *testing.T) {
	first, err := sharedLog(t, nil).Policy(t.Context())
	failIfError(t, err)
	policy, receipts := string(first), makeReceipts(t, "123+4/12 1234-4/123")
	for _, receipt := range append(receipts, receipts[0]) {
		policy, _, err = audit.FollowSignerChange(policy, []byte(receipt))
		failIfError(t, err)
	}
	if want := string(first) + "# Changes of nodes were followed up to: 1970-01-01T00:00:00.002Z\n"; policy != want {
		t.Errorf("got:\n%s\nwant:\n%s", policy, want)
	}
}

func TestFollowingReplacesNoOtherFile(t *testing.T) {
	t.Chdir(t.TempDir())
	first, err := sharedLog(t, nil).Policy(t.Context())
	failIfError(t, errors.Join(err, os.WriteFile("first", first, 0o600)))
	signers, _ := makeNodes(t, "12")
	exportSignedBy(t, signers, "n3", makeReceipts(t, "123-3/12"))
	for _, c := range [][2]string{{"first", "exists already"}, {"log.tar", "exists already"}, {"next", "<nil>"}, {"next", "<nil>"}} {
		err := export.VerifyCommand{Path: "log.tar", Policy: "first", Follow: c[0], MaxAge: anyAge}.Run(t.Context(), &bytes.Buffer{}, nil)
		if !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("--follow %s: %v, want %s", c[0], err, c[1])
		}
	}
}

func FuzzFollowSignerChange(f *testing.F) {
	first, err := sharedLog(f, nil).Policy(f.Context())
	failIfError(f, err)
	for _, receipt := range makeReceipts(f, "123+4/12 123-3/12") {
		f.Add(string(first), receipt)
	}
	f.Fuzz(func(t *testing.T, policy, receipt string) {
		if next, proved, err := audit.FollowSignerChange(policy, []byte(receipt)); err == nil && proved == nil && next != policy {
			t.Errorf("without a proof, the policy becomes:\n%s", next)
		}
	})
}
