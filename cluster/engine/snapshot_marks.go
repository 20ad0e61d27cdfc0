package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

// A node takes a state from another one only if a majority has signed it. Now and then the leader commits a mark. When a
// node applies it, it opens a Pebble snapshot of exactly that position, and goes on. In the background it hashes the
// records that all nodes have in common, has the hash signed (see Raft.SignState), and asks the others for their
// signatures. With those of a majority the state can be sent. It stays open until the next one can, and Raft's log keeps
// all entries after it.

// stateSigners is a Machine that knows who signs. Without it nobody does, and a snapshot is taken from any member.
type stateSigners interface {
	// StateSigners returns the members that a state has, each with the function that checks its signature of a text.
	StateSigners(r Reader) (map[string]func(text, signature []byte) bool, error)
	// Fits says why this node's program must not go on with a state.
	Fits(r Reader) error
	// Retired says whether a state has a node that was removed.
	Retired(r Reader, node string) (bool, error)
	// Pruned returns, by tree of the log, the position before which a state keeps no entries.
	Pruned(r Reader) (map[string]int64, error)
	// Address is where a state has a node, as host:port.
	Address(r Reader, node string) (string, error)
	// Admission is a proof that a node was let in; nil if the state has none.
	Admission(r Reader, node string) ([]byte, error)
	// Admitted returns the key (PKIX DER) of a node that may be a member, by the state or by its Admission, which another node
	// shows. A nil key is any.
	Admitted(r Reader, node string, admission []byte) (key []byte, err error)
}

const (
	markInterval         = 10 * time.Minute // between two marks, while something changes
	markRestFactor       = 100              // times as long as the last state took to hash, there is no other mark
	signaturePatience    = 5 * time.Second  // for a majority's signatures, before the leader tries another mark
	signedStateLagFactor = 64               // times Config.SnapshotEntries, Raft's log may grow behind a signed state
	maxSignatureBytes    = 16 << 10         // bytes in a snapshot

	refreshPatience = 2 * time.Minute // for a majority's signatures, before a new node gets an older state
)

// markedState is a state as it was at one position.
type markedState struct {
	st   *stateDB
	snap *pebble.Snapshot
	stateMeta
	users int // guarded by states.mu, as is all that follows

	text          []byte // to be signed; nil until the state is hashed
	signed        signatures
	hasMajority   bool      // a majority has signed it
	hashedByAllAt time.Time // when a member that is half as fast has hashed it too
}

// markedStates has the marked states that this node keeps open.
type markedStates struct {
	cfg     *Config
	r       *Raft         // set before Raft starts
	signers stateSigners  // nil: nobody signs
	wakeUp  chan struct{} // of capacity 1: a state was taken, or signed here

	// Of run's goroutine alone.
	markedAt     time.Time // when this leader last committed a mark
	hashDuration time.Duration

	mu            sync.Mutex // guards what follows
	open          []*markedState
	newest        *markedState  // that was marked last
	signed        *markedState  // the newest that a majority has signed
	signedChanged chan struct{} // closed when signed is replaced
	wantedIndex   uint64        // the entry that signed has to have: see awaitFreshSignedState
	signedIndex   uint64        // the entry of the last signed state, also after its release
	closed        bool
}

func newMarkedStates(cfg *Config) *markedStates {
	s := &markedStates{cfg: cfg, wakeUp: make(chan struct{}, 1), signedChanged: make(chan struct{})}
	s.signers, _ = cfg.Machine.(stateSigners)
	return s
}

func (s *markedStates) wake() {
	select {
	case s.wakeUp <- struct{}{}:
	default:
	}
}

// captureState keeps the state as it is now. Only the goroutine that applies calls it.
func (s *markedStates) captureState(st *stateDB) {
	if s.signers == nil || !st.acquire() {
		return
	}
	k := &markedState{st: st, snap: st.db.NewSnapshot(), users: 1, signed: signatures{}}
	var err error
	k.stateMeta, err = readMeta(k.snap)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = append(s.open, k)
	if err != nil || s.closed {
		s.releaseLocked(k)
		return
	}
	if s.newest != nil && s.newest != s.signed {
		s.releaseLocked(s.newest)
	}
	s.newest = k
	s.wake()
}

// releaseLocked closes a state when nobody uses it any more. The caller holds mu.
func (s *markedStates) releaseLocked(k *markedState) {
	if k.users--; k.users > 0 {
		return
	}
	s.open = slices.DeleteFunc(s.open, func(o *markedState) bool { return o == k })
	if err := errors.Join(k.snap.Close(), k.st.release()); err != nil {
		s.cfg.Logger.Warn("closing a signed state", "error", err)
	}
}

// acquire holds the state that which selects, until done is called; nil when there is none.
func (s *markedStates) acquire(which func() *markedState) (k *markedState, done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if k = which(); k == nil {
		return nil, func() {}
	}
	k.users++
	return k, sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.releaseLocked(k)
	})
}

// releaseBefore lets go of states from before an entry. Those that are being sent stay open until they are.
func (s *markedStates) releaseBefore(before uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	newest, best := s.newest, s.signed
	if newest != nil && newest.at.index < before {
		s.newest = nil
		s.releaseLocked(newest)
	}
	if best != nil && best.at.index < before {
		s.signed = nil
		if best != newest {
			s.releaseLocked(best)
		}
	}
}

// isSigningInProgress says whether the members are at work on the newest state.
func (s *markedStates) isSigningInProgress() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.newest
	return k != nil && (k.text == nil || time.Since(k.hashedByAllAt) < 0 || !k.hasMajority && time.Since(k.hashedByAllAt) < signaturePatience)
}

// close lets go of all states, for good.
func (s *markedStates) close() {
	s.releaseBefore(^uint64(0))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
}

// firstIndexToKeep is the first entry that Raft's log must keep, so that it leads on from each state; 0 when there is none.
func (s *markedStates) firstIndexToKeep() (first uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range s.open {
		if first == 0 || k.at.index < first {
			first = k.at.index
		}
	}
	return first
}

// awaitSignedState returns the newest state that a majority has signed. If there is none, it waits a while.
func (s *markedStates) awaitSignedState() (*markedState, func(), error) {
	timeout := time.After(s.cfg.rpcTimeout())
	for {
		s.mu.Lock()
		better := s.signedChanged
		s.mu.Unlock()
		if k, done := s.acquire(func() *markedState { return s.signed }); k != nil {
			return k, done, nil
		}
		select {
		case <-better:
		case <-timeout:
			return nil, nil, errors.New("no snapshot of the state has the signatures of a majority yet")
		case <-s.r.stopping:
			return nil, nil, errStopped
		}
	}
}

// awaitFreshSignedState has the members sign the state as it nearly is now, if they haven't: a new node has to replay all that comes
// after it.
func (s *markedStates) awaitFreshSignedState(ctx context.Context) error {
	applied := s.r.fsm.progress.load()
	if s.signers == nil || applied <= maxCatchUpLag {
		return nil
	}
	s.mu.Lock()
	s.wantedIndex = applied - maxCatchUpLag
	s.mu.Unlock()
	s.wake()
	ctx, cancel := context.WithTimeout(ctx, refreshPatience)
	defer cancel()
	for {
		s.mu.Lock()
		better, done := s.signedChanged, s.signed != nil && s.signed.at.index+maxCatchUpLag >= applied
		s.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-better:
		case <-ctx.Done():
			return fmt.Errorf("collecting the members' signatures for a snapshot of the state: %w", ctx.Err())
		}
	}
}

// run hashes states and gathers signatures; on the leader it commits marks.
func (s *markedStates) run() {
	if s.signers == nil {
		return
	}
	tick := time.Tick(min(pingEvery, s.cfg.Heartbeat))
	var last string
	for {
		err := s.advanceSigning(s.r.life)
		if err == nil {
			last = ""
		} else if err.Error() != last && s.r.life.Err() == nil {
			last = err.Error()
			s.cfg.Logger.Warn("signing the state: will try again", "error", err)
		}
		select {
		case <-tick:
		case <-s.wakeUp:
		case <-s.r.stopping:
			return
		}
	}
}

func (s *markedStates) advanceSigning(ctx context.Context) error {
	if applied, most := s.r.fsm.progress.load(), signedStateLagFactor*s.cfg.SnapshotEntries; applied > most {
		s.releaseBefore(applied - most)
	}
	k, done := s.acquire(func() *markedState { return s.newest })
	defer done()
	if k != nil {
		if err := s.hashState(ctx, k); err != nil {
			return err
		}
		if err := s.collectSignatures(ctx, k); err != nil {
			return err
		}
	}
	if !s.isMarkDue() {
		return nil
	}
	s.markedAt = time.Now()
	timeout := s.cfg.rpcTimeout()
	if err := s.r.awaitFuture(s.r.raft.Apply(markEntry, timeout), timeout); err != nil {
		return fmt.Errorf("asking the members to sign a snapshot of the state: %w", err)
	}
	return nil
}

// isMarkDue says whether this node leads and has to mark another state.
func (s *markedStates) isMarkDue() bool {
	if s.r.raft.State() != raft.Leader {
		return false
	}
	s.mu.Lock()
	newest, best, wanted := s.newest, s.signed, s.wantedIndex > s.signedIndex
	s.mu.Unlock()
	if newest == best && wanted {
		return true
	}
	since := time.Since(s.markedAt)
	if since < markRestFactor*s.hashDuration {
		return false
	}
	if newest != best { // it is being signed
		return since >= signaturePatience
	}
	if best == nil {
		return true
	}
	config, _ := s.r.fsm.appliedConfiguration()
	applied := s.r.fsm.progress.load()
	return config > best.configIndex || // new members have signed nothing yet
		applied > best.at.index+2*s.cfg.SnapshotEntries ||
		s.r.fsm.lastChange.Load() > best.at.index && since >= markInterval
}
