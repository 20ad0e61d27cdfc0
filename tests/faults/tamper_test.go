//go:build e2e

package faults

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/tests/rig"
)

// TestAChangedStateStopsItsNode: somebody changes the state on a node's disk, while the node is off. The node finds out
// at the next checkpoint, says at which size, and ends. The others go on. A new node in its place opens what is sealed
// to modules.
func TestAChangedStateStopsItsNode(t *testing.T) {
	r := rig.Power(t)
	alice := r.Tenant(t).Person()
	alice.Device()
	off := earlierSettings(t, alice)
	for range 5 {
		alice.Enter(0, "000000")
	}
	victim := r.Follower(t)
	alice.Read(victim)                                                       // now it has applied the failures
	flip := func(edge []byte) []byte { edge[len(edge)-1] ^= 1; return edge } // of the smallest subtree
	change(t, r.Chassis[victim], "m/tree", flip)
	stops(t, r, victim, alice, "root")
	change(t, r.Chassis[victim], "m/tree", flip) // as it was
	change(t, r.Chassis[victim], "s/a/"+alice.Name+"\x00"+alice.Account, func(record []byte) []byte {
		state, err := account.DecodeState(record)
		rig.Check(t, err)
		if state.Failures == 0 {
			t.Fatal("the account has no failures")
		}
		state.Attempts = account.Attempts{} // more guesses
		return account.EncodeState(state)
	})
	stops(t, r, victim, alice, "the same root and another state")

	ctx := rig.Deadline(t, rig.Patience)
	rig.Check(t, r.Replace(ctx, r.Chassis[victim]))
	rig.Check(t, r.Join(ctx, r.Chassis[victim]))
	r.Heal(t)
	rig.Check(t, r.AwaitVoters(ctx))
	off(victim)
}

// stops starts a node and has another one asked about an account: the node must end itself and say why.
func stops(t *testing.T, r *rig.Rack, node int, p rig.Person, difference string) {
	t.Helper()
	c, ctx := r.Chassis[node], rig.Deadline(t, rig.Patience)
	err := c.PowerOn(ctx)
	if err == nil {
		p.Enter(node+1, rig.Other("000000"))
		err = c.AwaitEnd(ctx)
	}
	if err == nil || !strings.Contains(err.Error(), "exit status 70") {
		t.Fatalf("the node that was changed: %v, want it to end with status 70", err)
	}
	said, err := c.Logs()
	rig.Check(t, err)
	_, line, _ := strings.Cut(said[max(0, strings.LastIndex(said, "this node's state differs from the cluster's")):],
		"differs from")
	line, _, _ = strings.Cut(line, "\n")
	var size, agreed int64
	var tree string
	_, sizeErr := fmt.Sscanf(line[max(0, strings.Index(line, "at size")):], "at size %d of the log's tree %s", &size,
		&tree)
	_, agreedErr := fmt.Sscanf(line[max(0, strings.Index(line, "they agreed")):], "they agreed at size %d", &agreed)
	if sizeErr != nil || agreedErr != nil || agreed >= size || !strings.Contains(line, difference) {
		t.Errorf("the node's last words are %q, want the sizes, and %q", line, difference)
	}
	for n, other := range r.Chassis {
		if n != node && !strings.Contains(line, other.ID()) {
			t.Errorf("%q doesn't name %s, which agrees with the cluster", line, other.ID())
		}
	}
	p.Enter(node+2, rig.Other("000000")) // the others go on, and sign
	if head := r.Signed(t, node+1, r.Head(t)); slices.Contains(head.Signed, c.ID()) {
		t.Errorf("the newest checkpoint is signed by the node that ended: %v", head.Signed)
	}
}

// TestAChangedFileIsNotServed: a byte of an entry is changed in a file of the log, while its node runs. The node
// refuses to serve it and says why, and gets the file from the others when it is started again.
func TestAChangedFileIsNotServed(t *testing.T) {
	r := rig.Power(t)
	x := r.Tenant(t)
	for r.Newest(t).Size < 260 { // a bundle
		p := x.Person()
		for i := range 30 {
			p.Enter(i, rig.Other("000000"))
		}
	}
	victim := r.Follower(t)
	c, ctx := r.Chassis[victim], rig.Deadline(t, rig.Patience)
	tree := r.Newest(t)
	path := onDisk(c, "key-usage-log", tree.Name, "tile", "entries", "000")
	rig.Eventually(t, func(context.Context) error { _, err := os.Stat(path); return err })
	first := wire.LogQuery{From: fmt.Sprint(tree.First), To: fmt.Sprint(tree.First + 200), Order: "oldest", Limit: 200}
	others, err := r.Auditor(t, r.Chassis[(victim+1)%3]).GetLogEntries(ctx, first)
	rig.Check(t, err)
	auditor := r.Auditor(t, c)
	same := func(ctx context.Context) error {
		got, err := auditor.GetLogEntries(ctx, first)
		if err == nil && !slices.Equal(got.Entries, others.Entries) {
			t.Error("the node serves other entries than the others do")
		}
		return err
	}
	rig.Check(t, same(ctx))
	bundle, err := os.ReadFile(path)
	rig.Check(t, err)
	changed := bytes.Replace(bundle, []byte(`"outcome":"done"`), []byte(`"outcome":"none"`), 1)
	rig.Check(t, os.WriteFile(path, changed, 0o600))
	rig.Eventually(t, func(context.Context) error { // the time can be up before the node has read the file
		if err := same(rig.Deadline(t, 2*time.Second)); err == nil || bytes.Equal(changed, bundle) {
			t.Fatal("the node serves a file that was changed")
		}
		said, err := c.Logs()
		if err == nil && !strings.Contains(said, path+", or a tile above it, is not what was written") {
			err = errors.New("the node's log does not name the file")
		}
		return err
	})
	rig.Check(t, c.Kill())
	r.Heal(t)
	rig.Eventually(t, same)
	rig.Eventually(t, func(context.Context) error {
		mended, err := os.ReadFile(path)
		if err == nil && !bytes.Equal(mended, bundle) {
			err = errors.New("the file was not mended")
		}
		return err
	})
}

// TestAnErasedAccountCannotBeLinked: the log keeps the entries of a deleted account, each with its proof. Its name, and
// the salt that links the name and the entries, are soon in no file of any node.
func TestAnErasedAccountCannotBeLinked(t *testing.T) {
	r := rig.Power(t)
	x := r.Tenant(t)
	alice, from := x.Person(), r.Head(t)
	phone := alice.Device()
	alice.Keyed("of-"+alice.Account).Enter(1, phone.Code())
	node := r.Follower(t)
	alice.Read(node) // now it has the account
	c := r.Chassis[node]
	traces := rig.Secrets{}
	change(t, c, "s/a/"+x.Name+"\x00"+alice.Account, func(record []byte) []byte {
		state, err := account.DecodeState(record)
		rig.Check(t, err)
		traces["the salt"] = state.Salt
		return record
	})
	// A table can have the beginning of a key only once for all that share it: look for the end.
	traces["the name"] = []byte(alice.Account[len(alice.Account)-9:])
	alive, err := traces.Below(c.Dir())
	rig.Check(t, err)
	for what := range traces {
		for _, file := range []string{".sst", ".wal"} {
			if !slices.ContainsFunc(alive, func(s string) bool {
				return strings.HasPrefix(s, what) &&
					strings.HasSuffix(s, file)
			}) {
				t.Errorf("%s is in no %s file while the account lives: this test doesn't see what it looks for", what,
					file)
			}
		}
	}
	r.Heal(t)
	pseudonym := account.Pseudonym(traces["the salt"], x.Name, alice.Account)
	alice.Delete(1)
	deleted := time.Now()
	h, policy := r.Since(t, node, from), r.Policy(t)
	var operations []string
	for i, e := range h.Entries {
		if e.Account != pseudonym {
			continue
		}
		operations = append(operations, e.Operation)
		proof, err := r.Operator.GetLogProof(t.Context(), wire.LogProofQuery{Entry: &e.Index})
		rig.Check(t, err)
		if proved, err := audit.VerifyReceipt(policy, proof); err != nil || *proved.Entry != *e {
			t.Errorf("the proof of entry %d: %+v, %v", e.Index, proved, err)
		}
		guess := audit.RequestID(e.Actor, "of-"+alice.Account)
		if found := traces.In([]byte(h.Raw[i])); len(found) > 0 || e.Request == hex.EncodeToString(guess[:]) {
			t.Errorf("%v, or a request that can be guessed from the name, is in %s", found, h.Raw[i])
		}
	}
	if want := []string{"enrol-device", "sign-device-certificate", "verify", "delete-account"}; !slices.Equal(operations, want) {
		t.Errorf("the log has %v of the erased account, want %v", operations, want)
	}
	q := wire.LogQuery{Tenant: x.Name, Account: alice.Account}
	if page, err := r.Operator.GetLogEntries(t.Context(), q); err == nil && len(page.Entries) > 0 {
		t.Errorf("a search for the name finds %d entries", len(page.Entries))
	}
	for _, c := range r.Chassis {
		rig.Eventually(t, func(context.Context) error {
			left, err := traces.Below(c.Dir())
			if err == nil && len(left) > 0 {
				err = fmt.Errorf("after the account was erased: %s", strings.Join(left, ", "))
			}
			return err
		})
	}
	t.Logf("nothing is left after %v", time.Since(deleted).Round(time.Second/10))
}
