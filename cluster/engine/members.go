package engine

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/internal/peer"
)

const (
	// maxMembers bounds a cluster: more make each commit slower and nothing safer.
	maxMembers = 7
	// maxCatchUpLag is how many entries behind a new node may be when it becomes a voter.
	maxCatchUpLag = 256
)

// AddNode makes a node that was opened with OpenJoining a member: first one that has no vote, and a voter when it has
// caught up, so that a slow newcomer never holds up a commit. address is its host:port. A member that has moved gets its new
// address. Only the leader can do it, and not for another node: that one could put the others out. It may be called again after an
// error: it goes on where it was.
// Errors are of Propose's two classes.
func (r *Raft) AddNode(ctx context.Context, id, address string) error {
	if err := r.changeMembersAsLeader(ctx, func(ctx context.Context) error { return r.addMember(ctx, id, address) }); err != nil {
		return fmt.Errorf("adding node %s: %w", id, err)
	}
	return nil
}

// RemoveNode removes a member. Its id must never be used again. Only the leader can do it; to remove itself, it lets
// another node lead, and fails with ErrNoEffect. For a node that isn't a member it does nothing. Errors are of Propose's two
// classes.
func (r *Raft) RemoveNode(ctx context.Context, id string) error {
	if err := r.changeMembersAsLeader(ctx, func(ctx context.Context) error { return r.removeMember(ctx, id) }); err != nil {
		return fmt.Errorf("removing node %s: %w", id, err)
	}
	return nil
}

func (r *Raft) hasOtherVoters() bool {
	return slices.ContainsFunc(membersOf(r.latestConfiguration()), func(m Member) bool { return m.Voter && m.ID != r.cfg.NodeID })
}

// changeMembersAsLeader changes the members on the leader, one change at a time.
func (r *Raft) changeMembersAsLeader(ctx context.Context, change func(context.Context) error) error {
	if r.raft.State() != raft.Leader {
		return errNoLeader
	}
	if !r.membersMu.TryLock() {
		return fmt.Errorf("%w: another change of the members is under way", ErrNoEffect)
	}
	defer r.membersMu.Unlock()
	ctx, cancel := r.withDefaultTimeout(ctx)
	defer cancel()
	return change(ctx)
}

func (r *Raft) addMember(ctx context.Context, id, hostPort string) error {
	if !peer.IsNodeID(id) {
		return fmt.Errorf("%w: %q is not an id of a node", ErrNoEffect, id)
	}
	if _, port, err := net.SplitHostPort(hostPort); err != nil || port == "" {
		return fmt.Errorf("%w: %q is not a host:port", ErrNoEffect, hostPort)
	}
	a := peer.Address(id, hostPort)
	c := r.latestConfiguration()
	var found *raft.Server
	for i, s := range c.Servers {
		if _, other, _ := peer.SplitAddress(s.Address); s.ID != raft.ServerID(id) && other == hostPort {
			return fmt.Errorf("%w: node %s already has the address %s", ErrNoEffect, s.ID, hostPort)
		}
		if s.ID == raft.ServerID(id) {
			found = &c.Servers[i]
		}
	}
	switch {
	case found == nil && len(c.Servers) >= maxMembers:
		return fmt.Errorf("%w: the cluster has %d nodes, which is the maximum", ErrNoEffect, maxMembers)
	case found == nil:
		// Reach it first: a typing error in an address must not become a member.
		r.watch.setNewcomer(id)
		defer r.watch.setNewcomer("")
		if _, err := r.peers.Call(ctx, a, peer.KindPing, nil); err != nil {
			return fmt.Errorf("%w: reaching the new node: %v", ErrNoEffect, err)
		}
		if err := r.forceSnapshotForNewNode(ctx); err != nil {
			r.cfg.Logger.Warn("the new node may have to replay a long log", "node", id, "error", err)
		}
		if err := r.addOrMoveServer(ctx, a, r.raft.AddNonvoter); err != nil {
			return err
		}
	case found.Address != a:
		add := r.raft.AddNonvoter
		if found.Suffrage == raft.Voter {
			add = r.raft.AddVoter
		}
		if err := r.addOrMoveServer(ctx, a, add); err != nil || found.Suffrage == raft.Voter {
			return err
		}
	case found.Suffrage == raft.Voter:
		return nil
	}
	if err := r.awaitCaughtUp(ctx, a); err != nil {
		return err
	}
	return r.addOrMoveServer(ctx, a, r.raft.AddVoter)
}

// addOrMoveServer adds a node that is a member by the state, or gives it another address. No command may come between the look at
// the state and the change: it could retire the node, or move it. The others would refuse the change then, and all that this
// leader commits after it.
func (r *Raft) addOrMoveServer(
	ctx context.Context, a raft.ServerAddress, add func(raft.ServerID, raft.ServerAddress, uint64, time.Duration) raft.IndexFuture,
) error {
	id, hostPort, err := peer.SplitAddress(a)
	if err != nil {
		return err
	}
	r.commitMu.Lock()
	defer r.commitMu.Unlock()
	if err := r.Sync(ctx); err != nil {
		return err
	}
	if err := r.checkOwnMemberChange(id, hostPort); err != nil {
		return err
	}
	return r.commitConfigurationChange(ctx, func(t time.Duration) raft.IndexFuture { return add(raft.ServerID(id), a, 0, t) })
}

// forceSnapshotForNewNode makes Raft send a new node the newest state. Raft would send every command since the cluster was
// created, as long as its log has the first entry. So that entry is deleted.
func (r *Raft) forceSnapshotForNewNode(ctx context.Context) error {
	leading, ended := r.leadership.Load().bindContext(ctx)
	defer ended()
	err := r.fsm.states.awaitFreshSignedState(leading)
	signed, done := r.fsm.states.acquire(func() *markedState { return r.fsm.states.signed })
	defer done()
	first, ferr := r.log.FirstIndex()
	if ferr != nil || first != 1 || signed == nil || signed.at.index <= maxCatchUpLag {
		return errors.Join(err, ferr)
	}
	st, serr := r.fsm.acquireState()
	if serr != nil {
		return serr
	}
	defer st.release()
	// The state has to be on disk beyond what the log lacks.
	return errors.Join(err, st.db.Flush(), r.log.DeleteRange(1, 1))
}

// awaitCaughtUp waits until the node has applied nearly what this leader has committed, and has the whole key-usage log: a
// voter is one that nothing is lost with but itself.
func (r *Raft) awaitCaughtUp(ctx context.Context, a raft.ServerAddress) error {
	for {
		target := r.fsm.progress.load()
		body, err := r.peers.Call(ctx, a, peer.KindPing, nil)
		var p pong
		if err == nil && cbor.Unmarshal(body, &p) == nil && p.Applied+maxCatchUpLag >= target && p.Applied > 0 && p.LogMissing == 0 {
			return nil
		}
		if r.raft.State() != raft.Leader {
			return errNoLeader
		}
		select {
		case <-time.After(r.cfg.Heartbeat / 4):
		case <-ctx.Done():
			return fmt.Errorf("%w: the new node is a member without a vote, and has not caught up: %w", ErrUnknown, ctx.Err())
		case <-r.stopping:
			return fmt.Errorf("%w: %w", ErrUnknown, errStopped)
		}
	}
}

func (r *Raft) removeMember(ctx context.Context, id string) error {
	all := membersOf(r.latestConfiguration())
	if !hasMember(all, id) {
		return nil
	}
	voters := 0
	for _, m := range all {
		if m.Voter && m.ID != id {
			voters++
		}
	}
	if voters == 0 {
		return fmt.Errorf("%w: %s is the only voter", ErrNoEffect, id)
	}
	if id == r.cfg.NodeID {
		// The next leader removes it.
		if err := r.TransferLeadership(ctx); err != nil {
			return fmt.Errorf("%w: %v", ErrNoEffect, err)
		}
		return errNoLeader
	}
	if err := r.checkOwnMemberChange(id, ""); err != nil {
		return err
	}
	return r.commitConfigurationChange(ctx, func(t time.Duration) raft.IndexFuture {
		return r.raft.RemoveServer(raft.ServerID(id), 0, t)
	})
}

func (r *Raft) commitConfigurationChange(ctx context.Context, fn func(time.Duration) raft.IndexFuture) error {
	timeout := r.cfg.rpcTimeout()
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline))
	}
	if timeout <= 0 {
		return fmt.Errorf("%w: %w", ErrNoEffect, context.DeadlineExceeded)
	}
	f := fn(timeout)
	if err := r.awaitFuture(f, 2*timeout); err != nil {
		return classifyRaftError(err)
	}
	// This node's own view of the members follows when it has applied the entry.
	if err := r.fsm.progress.waitFor(ctx, r.stopping, f.Index()); err != nil {
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	r.link.DisconnectNonMembers()
	return nil
}
