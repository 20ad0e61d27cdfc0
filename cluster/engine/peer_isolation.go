package engine

import (
	"sync"

	"github.com/hashicorp/raft"
)

// isolation finds out that no other node answers this one. Without it, a node that can receive but not send would keep its
// callers waiting: it hears of the next leader, and never gets an answer from there.
//
// It counts only after Raft has lost a leader, and any answer ends it. So a slow leader or a slow election causes no refusal.
type isolation struct {
	pingNow chan struct{} // of capacity 1: see watchPeers

	mu          sync.Mutex // guards what follows
	isSuspected bool       // no node has answered a ping since the leader was lost
	ticks       int        // since then. If the process is paused, that is one tick
}

// suspect has all other nodes pinged, and begins to count.
func (i *isolation) suspect() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.isSuspected = true
	select {
	case i.pingNow <- struct{}{}:
	default:
	}
}

func (i *isolation) recordAnswer() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.isSuspected, i.ticks = false, 0
}

func (i *isolation) countTick() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.isSuspected {
		i.ticks++
	}
}

// isIsolated reports whether no node has answered this one for a Heartbeat since it lost its leader, and it hears no leader now.
func (r *Raft) isIsolated() bool {
	r.isolation.mu.Lock()
	unanswered := r.isolation.ticks > ticksPerHeartbeat
	r.isolation.mu.Unlock()
	return unanswered && r.raft.State() != raft.Leader && r.heartbeatsSinceLeaderContact() > askAfter
}
