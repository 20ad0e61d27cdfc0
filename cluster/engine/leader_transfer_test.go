package engine_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"strongroom.internal/cluster/engine"
)

func TestLeadershipGoesOnlyToAReadyVoter(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var readyID atomic.Value
		c := startCluster(t, 5, signing{}, func(cfg *engine.Config) {
			steady(cfg)
			cfg.Ready = func() bool { return readyID.Load() == cfg.NodeID }
		})

		first := c.engine(c.leader())
		term := first.Status().Term
		if err := first.TransferLeadershipToReadyVoter(t.Context()); err == nil || first.Status().Term != term {
			t.Fatalf("without a ready voter: %v, and the term went from %d to %d", err, term, first.Status().Term)
		}

		for range 5 {
			leader := c.leader()
			next := (leader + 1) % 5
			catchUp(t, c.engine(next))
			readyID.Store(c.engine(next).Status().ID)
			if err := c.engine(leader).TransferLeadershipToReadyVoter(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := c.leader(); got != next {
				t.Fatalf("node %d leads, and only node %d is ready", got, next)
			}
		}
	})
}

func TestVotersStartNoSecondElectionDuringATransfer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3, signing{}, steady)
		if err := c.engine(c.leader()).TransferLeadership(t.Context()); err != nil {
			t.Fatal(err)
		}

		synctest.Wait() // the old leader has voted, and hasn't heard from the winner yet
		for i := range 3 {
			if c.engine(i).IsLeaderless() {
				t.Errorf("node %d would nominate another candidate", i)
			}
		}
	})
}

func TestLowDiskKeepsOnlyANewNodeFromStarting(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1, signing{}, nil)
		c.close(0)
		c.tune = func(cfg *engine.Config) { cfg.MinFreeBytes = 1 << 62 }

		c.start(0)
		write(t, c.engine(c.leader()), 1)
		if c.engine(0).Log().Health() == nil {
			t.Error("the member doesn't report its disk")
		}

		cfg := c.config(c.newNode())
		defer cfg.Listener.Close()
		if e, err := engine.OpenJoining(t.Context(), cfg); err == nil {
			e.Crash()
			t.Error("a new node has started")
		}
	})
}
