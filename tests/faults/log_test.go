//go:build e2e

package faults

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// rounds are the points at which the leader and a follower die: package failpoint has them. One of the two writes the
// files of the log, and the other signs.
var rounds = []struct{ leader, follower string }{
	{"log-intended", "log-tile"},
	{"log-signed", "log-published"},
}

// moreRounds are the other way around, and later times of each point: for `make long`.
var moreRounds = []struct{ leader, follower string }{
	{"log-intent", "log-voted"},
	{"log-remembered", "log-dropped"},
	{"log-tile", "log-intent"},
	{"log-published", "log-remembered"},
	{"log-dropped", "log-signed"},
	{"log-voted", "log-intent:3"},
	{"log-intended:3", "log-signed:5"},
	{"log-signed:7", "log-remembered:4"},
	{"log-remembered:5", "log-voted:6"},
	{"log-tile:2", "log-tile:2"},
	{"log-published:2", "log-dropped:2"},
}

// TestTheLogIsOneThoughNodesDie between intent, signature, files and publication, under load. No second root at a size
// was ever signed by anybody, all nodes have the same entries, and each answer has its own.
func TestTheLogIsOneThoughNodesDie(t *testing.T) {
	r := rig.Power(t)
	x := r.Tenant(t)
	from := r.Head(t)
	load := busy(t, x, counter(x), counter(x), counter(x), counter(x), counter(x), owner(x), guesser(x))
	said := roots{}
	if long.Run() {
		rounds = append(rounds, moreRounds...)
	}
	for _, round := range rounds {
		leader := r.Leader(t)
		victims := map[int]string{leader: round.leader, (leader + 1) % 3: round.follower}
		for node, point := range victims {
			rig.Check(t, os.WriteFile(rig.FailpointFile(r.Chassis[node]), []byte(point), 0o600))
		}
		for node, point := range victims {
			if err := r.Chassis[node].AwaitEnd(rig.Deadline(t, rig.Patience)); err == nil ||
				!strings.Contains(err.Error(), "killed") {
				t.Fatalf("node %d at %s: %v, want it killed; was it built with -tags failpoints?", node, point, err)
			}
			rig.Check(t, os.Remove(rig.FailpointFile(r.Chassis[node])))
			said.ofNode(t, r, node)
		}
		r.Heal(t)
		load.await(20)
		said.served(t, r)
	}
	answers := load.end()
	for node, c := range r.Chassis {
		rig.Check(t, c.Kill())
		said.ofNode(t, r, node)
	}
	r.Heal(t)
	size := r.Head(t) // after the signatures were read: nodes also write and sign entries that nobody has asked for
	h := r.Between(t, 0, 0, size)
	for node := 1; node < 3; node++ {
		if other := r.Between(t, node, 0, size); !slices.Equal(other.Raw, h.Raw) {
			t.Errorf("node %d has another log than node 0", node)
		}
	}
	said.follow(t, h)
	accountFor(t, h, from, answers)
}

// accountFor checks that each answer has the one entry that it names, with what was answered, and that attempts that a
// lock refused are counted.
func accountFor(t *testing.T, h *rig.History, from int64, answers []asked) {
	t.Helper()
	requests, counted, refused := map[string]int{}, map[string]int{}, map[string]int{} // by account
	for _, e := range h.Entries[from:] {
		if e.Operation == "verify" && e.Outcome != wire.Locked && e.Request != "" {
			if requests[e.Request+e.Account]++; requests[e.Request+e.Account] > 1 {
				t.Errorf("request %s has a second entry, %d", e.Request, e.Index)
			}
		}
		if e.Operation == "verify" && e.Outcome == wire.Locked {
			counted[e.Account]++
		}
		counted[e.Account] += int(e.Coalesced)
	}
	outcomes, keys, names, repeated := map[string]int{}, map[string]string{}, map[string]string{}, 0
	codes := map[string]string{} // by request
	for _, a := range answers {
		outcomes[a.Outcome]++
		if a.Long {
			repeated++
		}
		e := h.Entries[a.Entry]
		if e.Operation != "verify" || e.Outcome != a.Outcome {
			t.Errorf("%+v was answered, and its entry is %s", a, h.Raw[a.Entry])
		}
		if name, ok := names[a.Account]; ok && name != e.Account {
			t.Errorf("%+v has an entry about another account: %s", a, h.Raw[a.Entry])
		}
		names[a.Account] = e.Account
		again := a.Outcome != wire.Accepted && a.Code == codes[e.Request] // a repeated code has the entry of its first time
		if codes[e.Request] = a.Code; a.Outcome == wire.Locked {
			refused[e.Account]++
		} else if key, ok := keys[e.Request]; ok && key != a.Key && !again || e.Request == "" {
			t.Errorf("%+v has the entry of another request: %s", a, h.Raw[a.Entry])
		} else {
			keys[e.Request] = a.Key
		}
	}
	for account, n := range refused {
		// The account's next entry has the number of those since the last one: at most a few are still to come.
		if counted[account] == 0 || n == 0 {
			t.Errorf("a lock refused %d attempts on account %s, and the log counts %d", n, account, counted[account])
		}
	}
	t.Logf("%d answers, %d of them slow: %v", len(answers), repeated, outcomes)
	for _, o := range []string{wire.Accepted, wire.Wrong, wire.Spent, wire.Locked} {
		if outcomes[o] == 0 || repeated == 0 {
			t.Errorf("the load had too little in it for this test: %v", outcomes)
		}
	}
}

// roots are what nodes have ever said of the log's roots, in whatever way it could get out: who said it, by size and
// root.
type roots map[int64]map[tlog.Hash]string

func (s roots) hear(size int64, root [32]byte, who string) {
	if s[size] == nil {
		s[size] = map[tlog.Hash]string{}
	}
	s[size][tlog.Hash(root)] = who
}

// ofNode reads what a node that is off has signed or has seen signed, and what it noted before it signed.
func (s roots) ofNode(t *testing.T, r *rig.Rack, node int) {
	t.Helper()
	c := r.Chassis[node]
	for _, x := range signatures(t, c) {
		s.hear(x.Size, x.Root, "a signature in the Raft log of "+c.ID())
	}
	raw, err := os.ReadFile(filepath.Join(c.DataDir(), "signed-checkpoint.json"))
	rig.Check(t, err)
	var noted struct {
		Size int64
		Root string
	}
	rig.Check(t, json.Unmarshal(raw, &noted))
	root, err := hex.DecodeString(noted.Root)
	rig.Check(t, err)
	s.hear(noted.Size, [32]byte(root), "the note of "+c.ID())
}

// served reads the checkpoints that the nodes serve, until each has one of all entries that there are now.
func (s roots) served(t *testing.T, r *rig.Rack) {
	t.Helper()
	tree := r.Newest(t)
	for node := range 3 {
		rig.Eventually(t, func(ctx context.Context) error {
			note, err := r.Public(ctx, node, tree.Name+"/checkpoint")
			if err != nil {
				return err
			}
			text, _, _ := strings.Cut(string(note), "\n\n")
			_, size, root, err := audit.ParseCheckpointText(text + "\n")
			if err != nil {
				return err
			}
			if s.hear(size, root, "a checkpoint"); size < tree.Size {
				return fmt.Errorf("node %d: a checkpoint of size %d after %d entries", node, size, tree.Size)
			}
			return nil
		})
	}
}

// follow checks that each root is the log's own at that size. There is one tree.
func (s roots) follow(t *testing.T, h *rig.History) {
	t.Helper()
	if len(s) < 2*len(rounds) {
		t.Errorf("only %d sizes were signed", len(s))
	}
	var tree audit.Tree
	for i, text := range append([]string{""}, h.Raw...) {
		if i > 0 {
			tree.Append([]byte(text))
		}
		for root, who := range s[int64(i)] {
			if root != tlog.Hash(tree.Root()) {
				t.Errorf("%s has another root at size %d than the log", who, i)
			}
		}
		delete(s, int64(i))
	}
	for size := range s {
		t.Errorf("a tree of size %d was signed, and the log has %d entries", size, len(h.Raw))
	}
}
