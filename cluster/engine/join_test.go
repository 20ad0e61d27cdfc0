package engine_test

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"strongroom.internal/cluster/engine"
)

// startAlone starts a cluster of one node whose Raft log has lost its beginning, so that new nodes need a snapshot. more commits
// another command.
func startAlone(t *testing.T) (c *testCluster, more func()) {
	c = startSigning(t, 1, 16)
	more = func() {
		if err := decide(t, c.engine(0), Add(newID(), "x", 1)); err != nil {
			t.Fatal(err)
		}
	}
	c.overrun(more)
	return c, more
}

// A new node has a state in which it is a member, and falls behind before it can vote. It can't have signed the next state.
func TestAJoinGoesOnAfterAnInterruption(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, more := startAlone(t)
		c.admit(t, 1)
		n := c.join()
		if err := c.engine(0).AddWithoutVote(within(t), n.id, n.address); err != nil {
			t.Fatal(err)
		}
		want := count(t, c.engine(0))
		eventually(t, "the new node has the state", func() bool { return reads(t, c.engine(1), "x") == want })
		c.close(1)
		c.cutLog(c.engine(0).Status().Applied+1, more)
		c.start(1)
		c.finishJoin(t, 1)
	})
}

// Operators have let two nodes in, and one of them hasn't come.
func TestAJoinWaitsForNoOtherNewNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, more := startAlone(t)
		c.admit(t, 1)
		c.admit(t, 2)
		c.cutLog(c.engine(0).Status().Applied, more) // so that each signed state has both
		c.join()
		c.finishJoin(t, 1)
	})
}

// A new node is away while another new one may get its vote. From then on, the first node alone isn't a majority.
func TestAJoinTakesNoSecondStateFromOneOfSeveralMembers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, _ := startAlone(t)
		c.admit(t, 1)
		c.admit(t, 2)
		n := c.join()
		liar, evil := c.node(0)
		if err := evil.AddWithoutVote(within(t), n.id, n.address); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the new node knows of the other one", func() bool { return reads(t, c.engine(1), "n2") == 1 })
		alone := func(text []byte) map[string][]byte {
			return map[string][]byte{liar.id: ed25519.Sign(stateKey(liar.id), text)}
		}
		if evil.Forge(n.id, n.address, []byte("r/x"), make([]byte, 8), alone) == nil {
			t.Error("it takes a state that only the first node has signed")
		}
	})
}

// The entries that follow the snapshot say where the new node is, and then add it. It refuses the second one until it has applied
// the first. That must not send the leader back to before the snapshot.
func TestAJoinNeedsOneSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, _ := startAlone(t)
		c.admit(t, 1)
		c.close(0)
		c.start(0) // it marks a state at once
		// A backup waits for a signed state. It is then refused, because the new member hasn't signed.
		if err := c.engine(c.leader()).Backup(t.Context(), 0, nil); !errors.Is(err, engine.ErrNoEffect) {
			t.Fatal(err)
		}
		n := c.join()
		c.finishJoin(t, 1)
		if !c.engine(1).Refused() {
			t.Error("the test shows nothing: the new node has refused no entry")
		}
		states, err := filepath.Glob(filepath.Join(n.dir, "state", "0*"))
		if len(states) == 0 || filepath.Base(states[len(states)-1]) != fmt.Sprintf("%06d", 2) {
			t.Errorf("the first snapshot is the node's second state, and it has %v (%v)", states, err)
		}
	})
}

// finishJoin has the first node give another one its vote.
func (c *testCluster) finishJoin(t *testing.T, i int) {
	t.Helper()
	n, e := c.node(i)
	if err := c.engine(0).AddNode(within(t), n.id, n.address); err != nil {
		t.Fatal(err)
	}
	if got, want := count(t, e), count(t, c.engine(0)); got != want {
		t.Errorf("the new node knows of %d commands, and not of %d", got, want)
	}
}
