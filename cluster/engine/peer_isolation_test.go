package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"strongroom.internal/cluster/engine"
)

// The node hears of its successor, and gets no answer from there. It sends its callers away before their attempt times out, and
// serves again when the network does.
func TestALeaderThatCannotSendRefusesItsCallers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *testCluster) {
		lead := c.leader()
		mute, e := c.node(lead)
		others := []*testNode{c.nodes[(lead+1)%3], c.nodes[(lead+2)%3]}
		for _, other := range others {
			c.net.cut(mute.address + other.address) // it still answers on the connections that the others open
		}
		eventually(t, "it follows another node", func() bool { return e.Status().State == "follower" && e.HearsLeader() })
		for _, other := range others {
			c.net.memory.losePackets(route{mute.address, other.address}, 1, 5*time.Second)
		}

		attempt, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if err := e.Sync(attempt); !errors.Is(err, engine.ErrNoEffect) || attempt.Err() != nil {
			t.Errorf("a read got %v, and its context says %v", err, attempt.Err())
		}
		if _, err := e.Propose(attempt, Add(newID(), "x", 1)); !errors.Is(err, engine.ErrNoEffect) || attempt.Err() != nil {
			t.Errorf("a command got %v, and its context says %v", err, attempt.Err())
		}

		c.net.heal()
		write(t, e, 1)
	})
}

// A follower is cut off from its leader only. The third node answers its pings.
func TestANodeWithoutALeaderIsNotIsolatedWhileAnotherAnswers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *testCluster) {
		lead := c.leader()
		leader, _ := c.node(lead)
		follower, e := c.node((lead + 1) % 3)
		c.net.cut(leader.address+follower.address, follower.address+leader.address)
		eventually(t, "it has lost its leader", func() bool { return e.Status().State == "candidate" })
		for range 50 {
			if <-time.After(time.Second / 10); e.IsIsolated() {
				t.Fatal("it takes itself for isolated")
			}
		}
	})
}
