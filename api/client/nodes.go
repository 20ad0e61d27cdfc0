package client

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

// A node that failed isn't asked for a while. The time doubles with each failure in a row.
const (
	minBackoff = 250 * time.Millisecond
	maxBackoff = 15 * time.Second
)

// nodePool has the nodes of a cluster. The current one is asked as long as it answers, and no other one is less busy.
type nodePool struct {
	mu      sync.Mutex
	list    []nodeState
	current int
}

type nodeState struct {
	addr         string
	failures     int       // in a row
	backoffUntil time.Time // it isn't asked before
	busyUntil    time.Time // when its TPM will have done what waits, by its last answer
}

func (n *nodePool) init(addrs []string) {
	for _, a := range addrs {
		n.list = append(n.list, nodeState{addr: a})
	}
}

// pickUntried returns the current node, or the next one if that is backing off. If all are, it returns the one that is ready
// first. It skips those that were tried.
func (n *nodePool) pickUntried(tried []bool, now time.Time) (int, string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	best := -1
	for i := range n.list {
		at := (n.current + i) % len(n.list)
		if tried[at] {
			continue
		}
		if !n.list[at].backoffUntil.After(now) {
			best = at
			break
		}
		if best < 0 || n.list[at].backoffUntil.Before(n.list[best].backoffUntil) {
			best = at
		}
	}
	best = leastBusyNode(n.list, tried, best, now)
	return best, n.list[best].addr
}

// leastBusyNode returns the untried node whose TPM is free first. The preferred one wins a tie. A node whose last request has failed
// takes no work from a busy one: it may hang.
func leastBusyNode(list []nodeState, tried []bool, preferred int, now time.Time) int {
	best := preferred
	for i := range list {
		at := (preferred + i) % len(list)
		if !tried[at] && list[at].failures == 0 && list[at].expectedWait(now) < list[best].expectedWait(now) {
			best = at
		}
	}
	return best
}

func (s nodeState) expectedWait(now time.Time) time.Duration { return max(s.busyUntil.Sub(now), 0) }

// noteModuleWait records how long a node has said that a code would wait for its TPM.
func (n *nodePool) noteModuleWait(addr string, wait time.Duration, now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i := range n.list {
		if n.list[i].addr == addr {
			n.list[i].busyUntil = now.Add(min(wait, maxBackoff))
		}
	}
}

func (n *nodePool) markAnswered(at int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.list[at].failures, n.list[at].backoffUntil = 0, time.Time{}
	n.current = at
}

// markFailed backs off from a node, at least for the time that it asked for.
func (n *nodePool) markFailed(at int, asked time.Duration, now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := &n.list[at]
	rest := min(minBackoff<<min(s.failures, 10), maxBackoff)
	s.failures++
	s.backoffUntil = now.Add(max(jitter(rest), min(asked, maxBackoff)))
	if n.current == at {
		n.current = (at + 1) % len(n.list)
	}
}

// abandonCurrent backs off from the current node for the longest time.
func (n *nodePool) abandonCurrent() {
	n.mu.Lock()
	at := n.current
	n.mu.Unlock()
	n.markFailed(at, maxBackoff, time.Now())
}

// jitter returns a random time between half of d and d, so that clients don't come back all at once.
func jitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2) }

// Pauses between rounds.
const (
	minPause = 20 * time.Millisecond
	maxPause = time.Second
)

// timeForARound must be left before the deadline, or no other round begins. A call of under a second needs only a quarter of its time.
// Otherwise the deadline may cut a request off, and a call that no node has done ends with an unknown outcome.
const timeForARound = 250 * time.Millisecond

// failover tries one node after the other. When all have failed, it pauses and begins another round.
type failover struct {
	nodes         *nodePool
	tried         []bool // in this round
	untried       int    // nodes that aren't tried yet
	worthRetrying bool   // one of those that failed may answer later
	sawBusy       bool   // a node has refused because its TPM is busy
	pause         time.Duration
	began         time.Time
}

func (n *nodePool) newFailover() *failover {
	return &failover{nodes: n, tried: make([]bool, len(n.list)), untried: len(n.list), pause: minPause, began: time.Now()}
}

func (r *failover) nextNode() (at int, addr string) {
	at, addr = r.nodes.pickUntried(r.tried, time.Now())
	r.tried[at] = true
	r.untried--
	return at, addr
}

// noteBusy makes the next pause the longest one. Otherwise repeated requests would take the places of new ones.
func (r *failover) noteBusy() { r.sawBusy, r.pause = true, maxPause }

// isClusterBusy reports that all nodes were tried, and that those which work have no time.
func (r *failover) isClusterBusy() bool { return r.sawBusy && r.untried == 0 }

// addOverload adds ErrOverloaded to a call's error, if a node has refused the call for that reason.
func (r *failover) addOverload(err error) error {
	if r.sawBusy {
		return fmt.Errorf("%w: %w", ErrOverloaded, err)
	}
	return err
}

// waitForRetry reports, after a failure, whether to ask the next node. At the end of a round, it pauses first.
func (r *failover) waitForRetry(ctx context.Context, hopeless bool) bool {
	r.worthRetrying = r.worthRetrying || !hopeless
	if r.untried > 0 {
		return ctx.Err() == nil
	}
	if !r.worthRetrying {
		return false
	}
	clear(r.tried)
	r.untried, r.worthRetrying = len(r.tried), false
	pause := time.NewTimer(jitter(r.pause))
	defer pause.Stop()
	r.pause = min(2*r.pause, maxPause)
	select {
	case <-pause.C:
	case <-ctx.Done():
		return false
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < min(timeForARound, deadline.Sub(r.began)/4) {
		<-ctx.Done() // callers tell by the context's error why the call has ended
		return false
	}
	return true
}
