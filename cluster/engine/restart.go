package engine

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/fxamacker/cbor/v2"

	"strongroom.internal/cluster/internal/peer"
)

// leaderlessHeartbeats is how long a node must have been without a leader before it restarts out of turn. An election is
// shorter.
const leaderlessHeartbeats = 10

// AwaitTurn returns nil when this node can restart: all other voters are ready, and none of them is about to restart. Then no
// other node gets its turn before this one is back. It tells why it waits, about once for each heartbeat.
//
// A node first says that it is leaving, and then asks the others. So if two try at once, at least one of them sees the
// other, and steps back for a random time. A member that lies can hold up restarts, and nothing else.
//
// A node that has long had no leader needs no turn, because no commit depends on it. Its restart may be what the others are
// waiting for, as after all nodes have moved.
func (r *Raft) AwaitTurn(ctx context.Context, waiting func(why error)) error {
	asked := time.Now()
	for {
		applied := r.fsm.progress.load()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(r.cfg.Heartbeat/2 + rand.N(r.cfg.Heartbeat)):
		}
		r.leaving.Store(true)
		var why error
		for _, m := range r.knownMembers() {
			if m.Voter && m.ID != r.cfg.NodeID {
				why = errors.Join(why, r.checkMemberCanGoOn(ctx, m, applied))
			}
		}
		if why == nil || r.hasLongBeenLeaderless(asked) {
			return nil
		}
		r.leaving.Store(false)
		waiting(why)
	}
}

// hasLongBeenLeaderless reports whether this node has had no leader for leaderlessHeartbeats. The time before from doesn't
// count, because a node that has just started may be about to join the others.
func (r *Raft) hasLongBeenLeaderless(from time.Time) bool {
	l := r.leadership.Load()
	return l.leader == "" && min(time.Since(l.began), time.Since(from)) >= leaderlessHeartbeats*r.cfg.Heartbeat
}

// checkMemberCanGoOn asks whether a member can go on without this node.
func (r *Raft) checkMemberCanGoOn(ctx context.Context, m Member, applied uint64) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.rpcTimeout())
	defer cancel()
	var p pong
	body, err := r.peers.Call(ctx, peer.Address(m.ID, m.Address), peer.KindPing, nil)
	switch {
	case err != nil || cbor.Unmarshal(body, &p) != nil:
		return fmt.Errorf("node %s doesn't answer", m.ID)
	case p.Leaving:
		return fmt.Errorf("waiting for node %s, which is also about to restart", m.ID)
	case p.Unready || p.Applied < applied:
		return fmt.Errorf("node %s isn't ready", m.ID)
	case hasMember(r.knownMembers(), p.Misses):
		return fmt.Errorf("node %s can't reach node %s", m.ID, p.Misses)
	}
	// An election needs new connections, and each needs the member's module. That may have begun to hang a moment ago.
	if r.link.CheckConnectable(ctx, peer.Address(m.ID, m.Address)) != nil {
		return fmt.Errorf("node %s takes no new connection", m.ID)
	}
	return nil
}

// findAbsentVoter returns the id of a voter that hasn't answered this node's last ping; empty if there is none.
func (r *Raft) findAbsentVoter(except string) string {
	known := r.knownMembers()
	r.watch.mu.Lock()
	defer r.watch.mu.Unlock()
	for _, m := range known {
		if _, away := r.watch.absent[m.ID]; away && m.Voter && m.ID != except {
			return m.ID
		}
	}
	return ""
}
