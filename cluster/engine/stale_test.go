package engine_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"strongroom.internal/cluster/engine"
)

// A leader whose main loop stands still (here in a write to its disk) and whose cables are pulled does not step down: it
// goes on believing that it leads while the others elect another and commit. It must not serve a read from the past.
func TestStuckLeaderServesNoReads(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		diskOf := faultyDisks(t)
		c := startCluster(t, 3, Machine{}, steady)
		at := c.leader()
		n, old := c.node(at)
		write(t, old, 1)
		if v := count(t, old); v != 1 {
			t.Fatalf("the register is %d", v)
		}
		stuck, release := make(chan struct{}), make(chan struct{})
		var once sync.Once
		diskOf(n.id).fail(func(write func() error) error {
			once.Do(func() { close(stuck) })
			<-release
			return write()
		})
		var wg sync.WaitGroup
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			old.Propose(ctx, Add(id(2), "stuck", 1)) // stands in the write
		})
		<-stuck
		c.net.cut(n.address)
		_, other := c.node((at + 1) % 3)
		write(t, other, 3)
		if s := old.Status().State; s != "leader" {
			t.Fatalf("the stuck leader is a %s: this test proves nothing", s)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if err := old.Sync(ctx); !errors.Is(err, engine.ErrNoEffect) {
			t.Errorf("Sync on the stuck leader: %v", err)
		}
		c.net.heal()
		close(release)
		wg.Wait()
		if v := count(t, old); v != 2 {
			t.Errorf("afterwards it reads %d, not 2", v)
		}
	})
}

// A leader that was paused through an election still hears from a node that is joining. That node has no vote, so its answer
// proves nothing.
func TestANodeWithoutAVoteConfirmsNoRead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3, Machine{}, func(cfg *engine.Config) {
			if steady(cfg); cfg.NodeID == "n0" || cfg.NodeID == "n3" {
				cfg.Heartbeat *= 20 // the lease outlasts the election, as with a clock that stands still
			}
		})
		paused, old := c.node(0)
		write(t, old, 1)
		joiner := c.join()
		if err := old.AddWithoutVote(within(t), joiner.id, joiner.address); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the joiner has the state", func() bool { return reads(t, c.engine(3), "x") == 1 })
		for _, voter := range c.nodes[1:3] {
			for _, n := range []*testNode{paused, joiner} {
				c.net.cut(n.address+voter.address, voter.address+n.address)
			}
		}
		write(t, c.engine(1), 2)
		if s := old.Status().State; s != "leader" {
			t.Fatalf("the paused leader is a %s: this test proves nothing", s)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := old.Sync(ctx); !errors.Is(err, engine.ErrNoEffect) {
			t.Errorf("Sync on the paused leader: %v; it reads %d, and 2 is committed", err, reads(t, old, "x"))
		}

		// That read still waits for a majority. It must not hold up later reads once the node follows the new leader.
		c.net.heal()
		eventually(t, "the paused leader follows", func() bool { return reads(t, old, "x") == 2 })
		ctx, cancel = context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := old.Sync(ctx); err != nil {
			t.Errorf("Sync on the former leader: %v", err)
		}
	})
}
