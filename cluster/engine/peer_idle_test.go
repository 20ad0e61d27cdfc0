package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestOnlyAnAppendWithoutNewsIsHeldBack(t *testing.T) {
	const most = 50 * time.Millisecond
	idle := raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 7, LeaderCommitIndex: 7}
	for name, c := range map[string]struct {
		to       raft.ServerID
		request  raft.AppendEntriesRequest
		writeAt  time.Duration // 0: never
		held     time.Duration
		answered bool
	}{
		"the same again":   {to: "n2", request: idle, held: most},
		"the log grows":    {to: "n2", request: idle, writeAt: time.Millisecond, held: time.Millisecond, answered: true},
		"another follower": {to: "n3", request: idle},
		"a heartbeat":      {to: "n2", request: raft.AppendEntriesRequest{Term: 2}},
		"a later term":     {to: "n2", request: raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 7, LeaderCommitIndex: 7}},
		"a new commit":     {to: "n2", request: raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 8, LeaderCommitIndex: 8}},
		"an entry":         {to: "n2", request: raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 7, LeaderCommitIndex: 7, Entries: []*raft.Log{{}}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var f idleFollowers
			f.recordAccepted("n2", &idle, &raft.AppendEntriesResponse{Success: true})
			if c.writeAt > 0 {
				time.AfterFunc(c.writeAt, func() { f.written.advance(8) })
			}
			began := time.Now()
			if got := f.delayIdleAppend(t.Context(), c.to, &c.request, most); time.Since(began) != c.held || (got != nil) != c.answered {
				t.Errorf("%s: it is held for %v, with the answer %+v", name, time.Since(began), got)
			}
			if got := f.delayIdleAppend(t.Context(), c.to, &c.request, most); got != nil {
				t.Errorf("%s: a follower that has said nothing since is taken to answer %+v", name, got)
			}
			f.recordAccepted("n2", &idle, &raft.AppendEntriesResponse{Success: true})
			f.written.advance(8)
			<-time.After(2 * most) // the leader is paused
			if got := f.delayIdleAppend(t.Context(), c.to, &c.request, most); got != nil {
				t.Errorf("%s: an old answer is repeated: %+v", name, got)
			}
		})
	}
}
