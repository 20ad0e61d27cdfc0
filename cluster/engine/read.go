package engine

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/internal/peer"
)

// View implements Engine.
func (r *Raft) View(fn func(Reader) error) error {
	st, err := r.fsm.acquireState()
	if err != nil {
		return err
	}
	defer st.release()
	snap := st.db.NewSnapshot()
	defer snap.Close()
	return fn(&stateReader{src: snap})
}

// Get implements Engine.
func (r *Raft) Get(key []byte) ([]byte, error) {
	st, err := r.fsm.acquireState()
	if err != nil {
		return nil, err
	}
	defer st.release()
	if value, known := r.fsm.recent.get(key); known {
		return value, nil
	}
	return (&stateReader{src: st.db}).Get(key)
}

// WaitApplied implements Engine.
func (r *Raft) WaitApplied(ctx context.Context, position uint64) error {
	return r.fsm.progress.waitFor(ctx, r.stopping, position)
}

// Sync implements Engine: the ReadIndex of the Raft thesis, Section 6.4. The clock plays no part in it, because a node that
// was paused does not know how long.
func (r *Raft) Sync(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("synchronising with the leader: %w: %v", ErrNoEffect, err)
	}

	ctx, cancel := r.withDefaultTimeout(ctx)
	defer cancel()
	for {
		index, err := r.reads.awaitNextRound(ctx)
		if err == nil {
			err = r.fsm.progress.waitFor(ctx, r.stopping, index)
		}
		if err == nil {
			return nil
		}
		if ctx.Err() != nil || !errors.Is(err, errNoLeader) || !r.waitBeforeRetry(ctx) {
			if errors.Is(err, ErrNoEffect) {
				return fmt.Errorf("synchronising with the leader: %w", err)
			}
			return fmt.Errorf("synchronising with the leader: %w: %v", ErrNoEffect, err)
		}
	}
}

// readRounds lets callers of Sync share rounds. A round that has begun before a call is of no use to it: it may have taken
// its index before a command that the caller knows of. So a caller joins the next one.
type readRounds struct {
	ask func(context.Context) (uint64, error) // one round
	r   *Raft

	mu      sync.Mutex // guards what follows
	next    *readRound // nil while nobody waits
	running bool
}

type readRound struct {
	done  chan struct{}
	index uint64
	err   error
}

// awaitNextRound waits for the index that must be applied before a read that begins now.
func (s *readRounds) awaitNextRound(ctx context.Context) (uint64, error) {
	s.mu.Lock()
	if s.next == nil {
		s.next = &readRound{done: make(chan struct{})}
	}
	mine := s.next
	if !s.running {
		s.running = true
		go s.run()
	}
	s.mu.Unlock()
	select {
	case <-mine.done:
		return mine.index, mine.err
	case <-ctx.Done():
		return 0, ctx.Err()
	case <-s.r.stopping:
		return 0, errStopped
	}
}

// run does rounds while somebody waits for one.
func (s *readRounds) run() {
	for {
		s.mu.Lock()
		now := s.next
		s.next = nil
		if now == nil {
			s.running = false
			s.mu.Unlock()
			return
		}
		s.mu.Unlock()
		ctx, cancel := context.WithTimeout(s.r.life, s.r.cfg.rpcTimeout())
		now.index, now.err = s.ask(ctx)
		cancel()
		close(now.done)
	}
}

// requestReadIndex asks the leader, which may be this node.
func (r *Raft) requestReadIndex(ctx context.Context) (uint64, error) {
	if r.raft.State() == raft.Leader {
		return r.leaderReads.awaitNextRound(ctx)
	}
	l := r.leadership.Load()
	if l.leader == "" || r.isSelf(l.leader) {
		return 0, errNoLeader
	}
	ctx, done := l.bindContext(ctx)
	defer done()
	body, err := r.peers.Call(ctx, l.leader, peer.KindReadIndex, nil)
	if err != nil {
		return 0, fmt.Errorf("%w: %v", errNoLeader, err) // a read has no effect whatever happened
	}
	if len(body) != 8 {
		return 0, fmt.Errorf("%w: the leader's answer has %d bytes instead of 8", ErrNoEffect, len(body))
	}
	return binary.BigEndian.Uint64(body), nil
}

// leaderReadIndex returns an index that holds everything that was committed before the call. It asks nobody else for it:
// two nodes that take each other for the leader would wait for each other.
func (r *Raft) leaderReadIndex(ctx context.Context) (uint64, error) {
	// A deposed leader would wait in vain for a majority, and all later reads would wait behind this one.
	ctx, done := r.leadership.Load().bindContext(ctx)
	defer done()

	term := r.raft.CurrentTerm()
	timeout := r.cfg.rpcTimeout()
	// A new leader does not know what of the earlier terms is committed until an entry of its own term is.
	if r.openTerm.Load() != term {
		if err := r.awaitFuture(r.raft.Barrier(timeout), timeout); err != nil {
			return 0, fmt.Errorf("%w: committing the new leader's first entry: %v", errNoLeader, err)
		}
		if r.raft.CurrentTerm() != term {
			return 0, errNoLeader
		}
		r.openTerm.Store(term)
	}
	index, err := r.lastIndexToAwait(r.raft.CommitIndex())
	if err != nil {
		return 0, fmt.Errorf("%w: %v", ErrNoEffect, err)
	}
	// A majority says that this node was still its leader after the index was taken. VerifyLeader sends the heartbeats for that.
	since := ack{term: term, request: r.acks.nextRequestNumber()}
	if err = r.awaitFuture(r.raft.VerifyLeader(), timeout); err == nil {
		err = r.acks.awaitMajority(ctx, raft.ServerID(r.cfg.NodeID), r.latestConfiguration(), since)
	}
	if err != nil {
		return 0, fmt.Errorf("%w: verifying the leadership: %v", errNoLeader, err)
	}
	if r.raft.CurrentTerm() != term {
		return 0, errNoLeader
	}
	return index, nil
}

// lastIndexToAwait returns the last index, up to the given one, of an entry that the state machine gets to see: it can't wait for
// a barrier or for the entry that opens a term.
func (r *Raft) lastIndexToAwait(index uint64) (uint64, error) {
	for ; index > r.fsm.progress.load(); index-- {
		var l raft.Log
		if err := r.log.GetLog(index, &l); err != nil {
			if first, ferr := r.log.FirstIndex(); ferr == nil && index < first {
				return r.fsm.progress.load(), nil // truncated, so it is in the state
			}
			return 0, fmt.Errorf("reading entry %d: %w", index, err)
		}
		if l.Type == raft.LogCommand || l.Type == raft.LogConfiguration {
			break
		}
	}
	return index, nil
}

func (r *Raft) handleReadIndex(ctx context.Context) ([]byte, error) {
	if r.raft.State() != raft.Leader {
		return nil, errNoLeader
	}
	index, err := r.leaderReads.awaitNextRound(ctx)
	if err != nil {
		return nil, err
	}
	return binary.BigEndian.AppendUint64(nil, index), nil
}
