package engine

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/internal/peer"
)

var errNoReadyVoter = errors.New("no other voter is ready")

// TransferLeadership has another voter take over, if this node leads.
func (r *Raft) TransferLeadership(ctx context.Context) error {
	if r.raft.State() != raft.Leader {
		return nil
	}
	return r.awaitTransfer(ctx, r.raft.LeadershipTransfer)
}

// TransferLeadershipToReadyVoter has a voter take over that serves its clients (Config.Ready), if this node leads.
// If there is none, it returns an error, and this node stays the leader. Otherwise nodes that share a fault would pass
// the lead round for ever.
func (r *Raft) TransferLeadershipToReadyVoter(ctx context.Context) error {
	if r.raft.State() != raft.Leader {
		return nil
	}

	return r.transferToRandomVoter(ctx, func(*Fitness) bool { return true })
}

// transferToRandomVoter has one of the ready voters take over whose Fitness is good enough.
func (r *Raft) transferToRandomVoter(ctx context.Context, isFit func(*Fitness) bool) error {
	members := r.knownMembers()
	for _, i := range rand.Perm(len(members)) { // a voter that only claims to be ready must not get every try
		m := members[i]
		if m.Voter && m.ID != r.cfg.NodeID && r.isReadyToLead(ctx, m, isFit) {
			return r.awaitTransfer(ctx, func() raft.Future {
				return r.raft.LeadershipTransferToServer(raft.ServerID(m.ID), peer.Address(m.ID, m.Address))
			})
		}
	}
	return errNoReadyVoter
}

// isReadyToLead asks a member whether it serves its clients, has caught up, isn't about to restart, and is fit.
func (r *Raft) isReadyToLead(ctx context.Context, m Member, isFit func(*Fitness) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Heartbeat/2)
	defer cancel()

	applied := r.fsm.progress.load()
	body, err := r.peers.Call(ctx, peer.Address(m.ID, m.Address), peer.KindPing, nil)
	var p pong
	if err != nil || cbor.Unmarshal(body, &p) != nil {
		return false
	}
	return !p.Unready && !p.Leaving && p.Applied+maxCatchUpLag >= applied && isFit(p.Fitness)
}

// awaitTransfer begins a transfer of leadership, and waits for its end.
func (r *Raft) awaitTransfer(ctx context.Context, begin func() raft.Future) error {
	ctx, cancel := r.withDefaultTimeout(ctx)
	defer cancel()

	done := make(chan error, 1)
	go func() { done <- begin().Error() }()
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("transferring leadership: %w", err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("transferring leadership: %w", ctx.Err())
	}
}
