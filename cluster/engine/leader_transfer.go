package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/internal/peer"
)

var errNoReadyVoter = errors.New("no other voter is ready")

// TransferLeadership has another voter take over, if this node leads. If none is ready, Raft takes any.
func (r *Raft) TransferLeadership(ctx context.Context) error {
	err := r.TransferLeadershipToReadyVoter(ctx)
	if errors.Is(err, errNoReadyVoter) {
		return r.awaitTransfer(ctx, r.raft.LeadershipTransfer)
	}
	return err
}

// TransferLeadershipToReadyVoter has a voter take over that serves its clients (Config.Ready), if this node leads.
// If there is none, it returns an error, and this node stays the leader. Otherwise nodes that share a fault would pass
// the lead round for ever.
func (r *Raft) TransferLeadershipToReadyVoter(ctx context.Context) error {
	if r.raft.State() != raft.Leader {
		return nil
	}

	return r.transferToBestVoter(ctx, func(*Fitness) bool { return true })
}

// transferToBestVoter has the best of the ready voters take over whose Fitness is good enough.
func (r *Raft) transferToBestVoter(ctx context.Context, isFit func(*Fitness) bool) error {
	ready := slices.DeleteFunc(r.listReadyVoters(ctx), func(v readyVoter) bool { return !isFit(v.fitness) })
	if len(ready) == 0 {
		return errNoReadyVoter
	}

	// A voter that only claims to be ready must not get every try.
	rand.Shuffle(len(ready), func(i, j int) { ready[i], ready[j] = ready[j], ready[i] })
	next := chooseSuccessor(ready)
	return r.awaitTransfer(ctx, func() raft.Future {
		return r.raft.LeadershipTransferToServer(raft.ServerID(next.ID), peer.Address(next.ID, next.Address))
	})
}

// readyVoter serves its clients, has caught up, and isn't about to restart.
type readyVoter struct {
	Member
	fitness *Fitness // nil if it has reported none
}

// chooseSuccessor returns the voter whose slow parts cost least, and among those, the one with the fewest blocked
// webhooks. Of equals, it takes the first.
func chooseSuccessor(ready []readyVoter) readyVoter {
	return slices.MinFunc(ready, func(a, b readyVoter) int {
		first, second := cmp.Or(a.fitness, &Fitness{}), cmp.Or(b.fitness, &Fitness{})
		return cmp.Or(cmp.Compare(first.sumSlowTimes(), second.sumSlowTimes()), len(first.Blocked)-len(second.Blocked))
	})
}

// sumSlowTimes is 0 for a node without a slow part, however fast it claims to be.
func (f *Fitness) sumSlowTimes() (sum time.Duration) {
	for _, part := range []Latency{f.Disk, f.Module} {
		if part.IsSlow() {
			sum += min(part.Usual, time.Hour)
		}
	}
	return sum
}

// listReadyVoters asks all other voters at once.
func (r *Raft) listReadyVoters(ctx context.Context) (ready []readyVoter) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Heartbeat/2)
	defer cancel()
	applied := r.fsm.progress.load()

	var mu sync.Mutex // guards ready
	var pings sync.WaitGroup
	for _, m := range r.knownMembers() {
		if !m.Voter || m.ID == r.cfg.NodeID {
			continue
		}
		pings.Go(func() {
			body, err := r.peers.Call(ctx, peer.Address(m.ID, m.Address), peer.KindPing, nil)
			var p pong
			if err != nil || cbor.Unmarshal(body, &p) != nil || p.Unready || p.Leaving || p.Applied+maxCatchUpLag < applied {
				return
			}

			mu.Lock()
			defer mu.Unlock()
			ready = append(ready, readyVoter{m, p.Fitness})
		})
	}
	pings.Wait()
	return ready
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
