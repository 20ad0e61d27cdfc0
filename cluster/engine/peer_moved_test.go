package engine_test

import (
	"context"
	"maps"
	"testing"

	"strongroom.internal/cluster/engine"
)

// One node after the other gets another address, and the leader follows. Then all get one at once, while they are off: they
// find each other by the one address that somebody tells them.
func TestNodesMove(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		hints := map[string]string{}
		c := startCluster(t, 3, signing{}, func(cfg *engine.Config) { cfg.Addresses = maps.Clone(hints) })
		for i := range 3 {
			c.admit(t, i)
		}
		ids := 0
		works := func(i int) {
			t.Helper()
			ids++
			write(t, c.engine(i), ids)
		}
		move := func(i int) {
			n, _ := c.node(i)
			n.address = ""
			c.start(i)
		}
		known := func(i int) {
			t.Helper()
			n, _ := c.node(i)
			next := func(ctx context.Context) error { return c.engine(c.leader()).AddNode(ctx, n.id, n.address) }
			if err := next(t.Context()); err == nil {
				t.Errorf("Raft has an address of %s that the state doesn't have", n.id)
			}
			if err := decide(t, c.engine(i), setAddress(n.id, n.address)); err != nil {
				t.Fatal(err)
			}
			if err := untilDone(t.Context(), next); err != nil {
				t.Fatal(err)
			}
			for j := range 3 {
				eventually(t, "all nodes know the new address", func() bool {
					return c.engine(j).Status().Members[i].Address == n.address
				})
			}
		}
		for i := range 3 {
			c.close(i)
			works((i + 1) % 3)
			move(i)
			works(i) // before anybody but the node itself has said where it is
			known(i)
		}
		for i := range 3 {
			c.crash(i)
		}
		move(0)
		n, _ := c.node(0)
		hints[n.id] = n.address
		move(1)
		move(2)
		for i := range 3 {
			works(i)
		}
		for i := range 3 {
			known(i)
		}
	})
}
