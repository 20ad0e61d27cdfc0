package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestNodes(t *testing.T) {
	now := time.Now()
	var n nodePool
	n.init([]string{"a", "b", "c"})
	pick := func(want string, tried ...bool) int {
		t.Helper()
		at, addr := n.pickUntried(append(tried, make([]bool, 3-len(tried))...), now)
		if addr != want {
			t.Errorf("picked %s, want %s", addr, want)
		}
		return at
	}
	pick("a")
	pick("b", true)
	n.markFailed(0, 0, now)
	n.markAnswered(pick("b"))
	pick("b")
	n.markFailed(1, 10*time.Second, now)
	pick("c")
	n.markFailed(2, 5*time.Second, now)
	now = now.Add(time.Second)
	pick("a") // has rested
	n.markFailed(0, 20*time.Second, now)
	pick("c") // nobody has rested: the one that will be first
	n.markAnswered(2)
	pick("c")
	n.markFailed(2, 0, now)
	if rest := n.list[2].backoffUntil.Sub(now); rest < minBackoff/2 || rest > minBackoff {
		t.Errorf("after an answer the first failure costs %v", rest)
	}
	for range 40 {
		n.markFailed(2, time.Hour, now)
	}
	if rest := n.list[2].backoffUntil.Sub(now); rest != maxBackoff {
		t.Errorf("a rest of %v", rest)
	}
}

// A request that the deadline cuts off has an unknown outcome, though all nodes have said until then that they did nothing.
func TestNoRoundBeginsJustBeforeTheDeadline(t *testing.T) {
	for timeout, wantLeft := range map[time.Duration]time.Duration{
		100 * time.Millisecond: 25 * time.Millisecond,
		time.Second:            250 * time.Millisecond,
		10 * time.Second:       250 * time.Millisecond,
	} {
		for range 50 { // the pauses are random
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				deadline, _ := ctx.Deadline()
				var nodes nodePool
				nodes.init([]string{"a"})
				retries := 0
				r := nodes.newFailover()
				for r.nextNode(); r.waitForRetry(ctx, false); r.nextNode() {
					retries++
					if left := time.Until(deadline); left < wantLeft {
						t.Fatalf("of %v, a round has %v left, want at least %v", timeout, left, wantLeft)
					}
				}
				if retries < 2 || ctx.Err() == nil {
					t.Errorf("with %v, it gives up after %d retries, and the context says %v", timeout, retries, ctx.Err())
				}
			})
		}
	}
}

func TestLeastBusyNode(t *testing.T) {
	now := time.Now()
	busy := func(d time.Duration) nodeState { return nodeState{busyUntil: now.Add(d)} }
	for name, c := range map[string]struct {
		list  []nodeState
		tried []bool
		want  int
	}{
		"nobody is busy":         {[]nodeState{{}, {}, {}}, []bool{false, false, false}, 1},
		"the wait is over":       {[]nodeState{{}, busy(-time.Second), {}}, []bool{false, false, false}, 1},
		"the next one is idle":   {[]nodeState{{}, busy(time.Second), {}}, []bool{false, false, false}, 2},
		"all are busy":           {[]nodeState{busy(time.Second), busy(3 * time.Second), busy(2 * time.Second)}, []bool{false, false, false}, 0},
		"the idle one was tried": {[]nodeState{{}, busy(time.Second), busy(time.Second)}, []bool{true, false, false}, 1},
		"the idle one failed":    {[]nodeState{{failures: 1}, busy(time.Second), busy(time.Second)}, []bool{false, false, false}, 1},
	} {
		if got := leastBusyNode(c.list, c.tried, 1, now); got != c.want {
			t.Errorf("%s: chose node %d, want %d", name, got, c.want)
		}
	}
}
