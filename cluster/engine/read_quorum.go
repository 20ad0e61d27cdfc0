package engine

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"
)

// ackTracker records which of a leader's append requests each node has accepted. Raft's VerifyLeader isn't enough for a read: it
// also counts nodes without a vote, and late answers to requests that were sent before the read began.
type ackTracker struct {
	mu      sync.Mutex // guards what follows
	sent    uint64     // the number of the last request
	latest  map[raft.ServerID]ack
	changed chan struct{} // closed with the next ack; nil while nobody waits
}

// ack says that a node knew of no later term when the request with this number came.
type ack struct{ term, request uint64 }

// nextRequestNumber returns a number that is higher than that of each request so far.
func (a *ackTracker) nextRequestNumber() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sent++
	return a.sent
}

func (a *ackTracker) add(id raft.ServerID, got ack) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if got.request < a.latest[id].request {
		return
	}
	if a.latest == nil {
		a.latest = map[raft.ServerID]ack{}
	}
	a.latest[id] = got
	if a.changed != nil {
		close(a.changed)
		a.changed = nil
	}
}

// awaitMajority waits until a majority of the voters have accepted a request that was sent in since.term, after since.request.
// The leader counts itself.
func (a *ackTracker) awaitMajority(ctx context.Context, leader raft.ServerID, c raft.Configuration, since ack) error {
	for {
		a.mu.Lock()
		voters, agree := 0, 0
		for _, s := range c.Servers {
			if s.Suffrage != raft.Voter {
				continue
			}
			voters++
			if got := a.latest[s.ID]; s.ID == leader || got.term == since.term && got.request > since.request {
				agree++
			}
		}
		if agree > voters/2 {
			a.mu.Unlock()
			return nil
		}
		if a.changed == nil {
			a.changed = make(chan struct{})
		}
		changed := a.changed
		a.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
