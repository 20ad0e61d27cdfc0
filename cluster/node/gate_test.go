package node

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
)

func TestGateLetsOneAttemptAnAccountThrough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g attemptGate
		var inside atomic.Int64
		var wg sync.WaitGroup
		for range 50 {
			wg.Go(func() {
				leave, err := g.awaitTurn(t.Context(), "t", "a")
				if err != nil {
					t.Error(err)
					return
				}
				if n := inside.Add(1); n != 1 {
					t.Errorf("%d attempts are inside together", n)
				}
				time.Sleep(time.Millisecond) // virtual: whoever else can get in is in by then
				inside.Add(-1)
				leave()
			})
		}
		wg.Wait()
		if len(g.inUse) != 0 {
			t.Errorf("the gate remembers %d accounts after the last left", len(g.inUse))
		}
	})
}

func TestGateKeepsAccountsApart(t *testing.T) {
	var g attemptGate
	leave, err := g.awaitTurn(t.Context(), "t", "a")
	if err != nil {
		t.Fatal(err)
	}
	defer leave()
	other, err := g.awaitTurn(t.Context(), "t", "b")
	if err != nil {
		t.Fatalf("another account waits for this one: %v", err)
	}
	other()
}

func TestGateWaitsNoLongerThanTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g attemptGate
		leave, err := g.awaitTurn(t.Context(), "t", "a")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := g.awaitTurn(ctx, "t", "a"); !errors.Is(err, ErrUnavailable) {
			t.Errorf("got %v, want ErrUnavailable: nothing was done", err)
		}
		leave()
		again, err := g.awaitTurn(t.Context(), "t", "a")
		if err != nil {
			t.Fatalf("one that gave up left the gate shut: %v", err)
		}
		again()
	})
}

func TestGateRefusesAFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g attemptGate
		leave, err := g.awaitTurn(t.Context(), "t", "a")
		if err != nil {
			t.Fatal(err)
		}
		var wg sync.WaitGroup
		for range maxWaitingAttempts - 1 {
			wg.Go(func() {
				leave, err := g.awaitTurn(t.Context(), "t", "a")
				if err != nil {
					t.Error(err)
					return
				}
				leave()
			})
		}
		synctest.Wait()
		if _, err := g.awaitTurn(t.Context(), "t", "a"); !errors.Is(err, ErrUnavailable) {
			t.Errorf("attempt %d: got %v, want ErrUnavailable", maxWaitingAttempts+1, err)
		}
		leave()
		wg.Wait()
	})
}

// cutOff is a node that doesn't hear its leader.
type cutOff struct {
	engine.Engine
	Members
}

func (cutOff) ClockError() error          { return nil }
func (cutOff) HearsLeader() bool          { return false }
func (cutOff) Sync(context.Context) error { return engine.ErrNoEffect }

// TestANodeThatIsCutOffComparesNoCodes: it knows old counters, and its module would count right codes as wrong ones.
func TestANodeThatIsCutOffComparesNoCodes(t *testing.T) {
	n := &Node{Config: Config{Engine: cutOff{}, Members: cutOff{}}}
	n.cluster.Store(&machine.Cluster{})
	n.level.hasReachedFloor.Store(true)
	_, _, err := n.Attempt(t.Context(), Caller{Tenant: "t"}, "", "alice", func(*account.State, *account.Command) error {
		t.Error("a code is compared")
		return nil
	})
	if !errors.Is(err, ErrUnavailable) {
		t.Errorf("got %v, want ErrUnavailable", err)
	}
}
