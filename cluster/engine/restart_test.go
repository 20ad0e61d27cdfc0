package engine_test

import (
	"context"
	"crypto/tls"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/cluster/engine"
)

func TestANodeGetsNoTurnWhileTheOthersCannotReachEachOther(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *testCluster) {
		lead := c.leader()
		turn := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			return c.engine(lead).AwaitTurn(ctx, func(error) {})
		}
		a, _ := c.node((lead + 1) % 3)
		b, _ := c.node((lead + 2) % 3)
		c.net.cut(a.address+b.address, b.address+a.address)
		<-time.After(8 * time.Second) // their pings fail after five heartbeats
		if turn() == nil {
			t.Fatal("it may restart, but there is no majority without it")
		}
		c.net.heal()
		if err := turn(); err != nil {
			t.Fatalf("the link is back: %v", err)
		}
	})
}

func TestANodeGetsNoTurnWhileAnotherCannotSignHandshakes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var broken atomic.Bool
		c := startCluster(t, 2, Machine{}, func(cfg *engine.Config) {
			if own := cfg.Certificate; cfg.NodeID == "n1" {
				cfg.Certificate = func() (*tls.Certificate, error) {
					if broken.Load() {
						return nil, errors.New("the module hangs")
					}
					return own()
				}
			}
		})
		catchUp(t, c.engine(1))
		broken.Store(true)
		waited := 0
		err := c.engine(0).AwaitTurn(within(t), func(error) { waited++; broken.Store(waited < 5) })
		if err != nil || waited < 5 {
			t.Errorf("%v, after waiting %d times", err, waited)
		}
	})
}

func TestOnlyANodeWithoutALeaderRestartsOutOfTurn(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *testCluster) {
		awaitTurn := func(node int) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return c.engine(node).AwaitTurn(ctx, func(error) {})
		}
		leader := c.leader()
		follower, last := (leader+1)%3, (leader+2)%3

		c.cut(last)
		for _, needed := range []int{leader, follower} {
			if awaitTurn(needed) == nil {
				t.Fatalf("node %d may restart, although the cluster serves only with it", needed)
			}
		}

		c.cut(follower) // as if all had new addresses
		for node := range 3 {
			began := time.Now()
			if err := awaitTurn(node); err != nil || time.Since(began) < 10*time.Second || time.Since(began) > 25*time.Second {
				t.Errorf("node %d, after %v: %v", node, time.Since(began), err)
			}
		}
	})
}
