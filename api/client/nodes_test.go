package client

import (
	"testing"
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
