package engine

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// idleFollowers holds back append requests that have no news. Raft sends one every CommitTimeout, which has to be short so that
// followers soon learn of commits. Otherwise they would be most of an idle cluster's CPU time.
type idleFollowers struct {
	written      progressCounter // the last index that this node has begun to write
	lastAccepted sync.Map        // by raft.ServerID: the *idleAppend that the follower has accepted last
}

// idleAppend is a request that says only that the whole log is committed, with its answer.
type idleAppend struct {
	at       position
	response raft.AppendEntriesResponse
	answered time.Time
}

func isIdleAppend(q *raft.AppendEntriesRequest) bool {
	return len(q.Entries) == 0 && q.PrevLogEntry > 0 && q.LeaderCommitIndex == q.PrevLogEntry
}

// recordAccepted is called for each request that a follower has accepted.
func (f *idleFollowers) recordAccepted(id raft.ServerID, q *raft.AppendEntriesRequest, p *raft.AppendEntriesResponse) {
	if isIdleAppend(q) {
		f.lastAccepted.Store(id, &idleAppend{position{q.PrevLogEntry, q.Term}, *p, time.Now()})
	}
}

// delayIdleAppend waits if the follower has just accepted this very request. If the log grows meanwhile, the request needn't be
// sent: it gets the earlier answer again, as a network may repeat one, and Raft goes on with the new entries. No read counts that
// answer.
func (f *idleFollowers) delayIdleAppend(
	ctx context.Context, id raft.ServerID, q *raft.AppendEntriesRequest, most time.Duration,
) *raft.AppendEntriesResponse {
	told, _ := f.lastAccepted.Load(id)
	last, _ := told.(*idleAppend)
	if last == nil || !isIdleAppend(q) || last.at != (position{q.PrevLogEntry, q.Term}) {
		return nil
	}
	f.lastAccepted.Delete(id) // each answer is repeated once at most, and soon: the leader's lease counts it
	until := last.answered.Add(most)
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	if f.written.waitFor(ctx, nil, q.PrevLogEntry+1) != nil || time.Now().After(until) {
		return nil
	}
	return &last.response
}
