package cluster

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
	stateEvery    = 10 * time.Minute // between two marks, while something changes
	stateRest     = 100              // times as long as the last state took to hash, there is no other mark
	statePatience = 5 * time.Second  // for a majority's signatures, before the leader tries another mark
	stateEntries  = 64               // times Config.SnapshotEntries, Raft's log may grow behind a signed state
	maxSignatures = 16 << 10         // bytes in a snapshot

	refreshPatience = 2 * time.Minute // for a majority's signatures, before a new node gets an older state
)

// keptState is a state as it was at one position.
type keptState struct {
	st   *state
	snap *pebble.Snapshot
	meta
	users int // guarded by states.mu, as is all that follows

	text   []byte // to be signed; nil until the state is hashed
	signed signatures
	counts bool      // a majority has signed it
	ripe   time.Time // when a member that is half as fast has hashed it too
}

// states are those that this node keeps open.
type states struct {
	cfg  *Config
	r    *Raft         // set before Raft starts
	who  stateSigners  // nil: nobody signs
	news chan struct{} // of capacity 1: a state was taken, or signed here

	// Of run's goroutine alone.
	marked time.Time // when this leader last committed a mark
	took   time.Duration

	mu     sync.Mutex // guards what follows
	open   []*keptState
	newest *keptState    // that was marked last
	best   *keptState    // the newest that a majority has signed
	better chan struct{} // closed when there is another best
	wanted uint64        // the entry that the best has to have: see refresh
	served uint64        // the entry of the last best, also if that is forgotten
	closed bool
}

func newStates(cfg *Config) *states {
	s := &states{cfg: cfg, news: make(chan struct{}, 1), better: make(chan struct{})}
	s.who, _ = cfg.Machine.(stateSigners)
	return s
}

func (s *states) tell() {
	select {
	case s.news <- struct{}{}:
	default:
	}
}

// take keeps the state as it is now. Only the goroutine that applies calls it.
func (s *states) take(st *state) {
	if s.who == nil || !st.acquire() {
		return
	}
	k := &keptState{st: st, snap: st.db.NewSnapshot(), users: 1, signed: signatures{}}
	var err error
	k.meta, err = readMeta(k.snap)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = append(s.open, k)
	if err != nil || s.closed {
		s.leave(k)
		return
	}
	if s.newest != nil && s.newest != s.best {
		s.leave(s.newest)
	}
	s.newest = k
	s.tell()
}

// leave closes a state when nobody uses it any more. The caller holds mu.
func (s *states) leave(k *keptState) {
	if k.users--; k.users > 0 {
		return
	}
	s.open = slices.DeleteFunc(s.open, func(o *keptState) bool { return o == k })
	if err := errors.Join(k.snap.Close(), k.st.release()); err != nil {
		s.cfg.Logger.Warn("closing a signed state", "error", err)
	}
}

// use takes one of the states, for as long as the caller needs it; nil when there is none.
func (s *states) use(which func() *keptState) (k *keptState, done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if k = which(); k == nil {
		return nil, func() {}
	}
	k.users++
	return k, sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.leave(k)
	})
}

// forget lets go of states from before an entry. Those that are being sent stay open until they are.
func (s *states) forget(before uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	newest, best := s.newest, s.best
	if newest != nil && newest.at.index < before {
		s.newest = nil
		s.leave(newest)
	}
	if best != nil && best.at.index < before {
		s.best = nil
		if best != newest {
			s.leave(best)
		}
	}
}

// signing says whether the members are at work on the newest state.
func (s *states) signing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.newest
	return k != nil && (k.text == nil || time.Since(k.ripe) < 0 || !k.counts && time.Since(k.ripe) < statePatience)
}

// close lets go of all states, for good.
func (s *states) close() {
	s.forget(^uint64(0))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
}

// keepFrom is the first entry that Raft's log must keep, so that it leads on from each state; 0 when there is none.
func (s *states) keepFrom() (first uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range s.open {
		if first == 0 || k.at.index < first {
			first = k.at.index
		}
	}
	return first
}

// await returns the newest state that a majority has signed. If there is none, it waits a while.
func (s *states) await() (*keptState, func(), error) {
	timeout := time.After(s.cfg.rpcTimeout())
	for {
		s.mu.Lock()
		better := s.better
		s.mu.Unlock()
		if k, done := s.use(func() *keptState { return s.best }); k != nil {
			return k, done, nil
		}
		select {
		case <-better:
		case <-timeout:
			return nil, nil, errors.New("no state has the signatures of a majority yet")
		case <-s.r.stopping:
			return nil, nil, errStopped
		}
	}
}

// refresh has the members sign the state as it nearly is now, if they haven't: a new node has to replay all that comes
// after it.
func (s *states) refresh(ctx context.Context) error {
	applied := s.r.fsm.progress.now()
	if s.who == nil || applied <= caughtUp {
		return nil
	}
	s.mu.Lock()
	s.wanted = applied - caughtUp
	s.mu.Unlock()
	s.tell()
	ctx, cancel := context.WithTimeout(ctx, refreshPatience)
	defer cancel()
	for {
		s.mu.Lock()
		better, done := s.better, s.best != nil && s.best.at.index+caughtUp >= applied
		s.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-better:
		case <-ctx.Done():
			return fmt.Errorf("having the members sign the state: %w", ctx.Err())
		}
	}
}

// run hashes states and gathers signatures; on the leader it commits marks.
func (s *states) run() {
	if s.who == nil {
		return
	}
	tick := time.Tick(min(pingEvery, s.cfg.Heartbeat))
	var last string
	for {
		err := s.step(s.r.life)
		if err == nil {
			last = ""
		} else if err.Error() != last && s.r.life.Err() == nil {
			last = err.Error()
			s.cfg.Logger.Warn("signing the state: will try again", "error", err)
		}
		select {
		case <-tick:
		case <-s.news:
		case <-s.r.stopping:
			return
		}
	}
}

func (s *states) step(ctx context.Context) error {
	if applied, most := s.r.fsm.progress.now(), stateEntries*s.cfg.SnapshotEntries; applied > most {
		s.forget(applied - most)
	}
	k, done := s.use(func() *keptState { return s.newest })
	defer done()
	if k != nil {
		if err := s.hash(ctx, k); err != nil {
			return err
		}
		if err := s.gather(ctx, k); err != nil {
			return err
		}
	}
	if !s.due() {
		return nil
	}
	s.marked = time.Now()
	timeout := s.cfg.rpcTimeout()
	if err := s.r.await(s.r.raft.Apply(mark, timeout), timeout); err != nil {
		return fmt.Errorf("marking a state: %w", err)
	}
	return nil
}

// due says whether this node leads and has to mark another state.
func (s *states) due() bool {
	if s.r.raft.State() != raft.Leader || !s.r.marksKnown() {
		return false
	}
	s.mu.Lock()
	newest, best, wanted := s.newest, s.best, s.wanted > s.served
	s.mu.Unlock()
	if newest == best && wanted {
		return true
	}
	since := time.Since(s.marked)
	if since < stateRest*s.took {
		return false
	}
	if newest != best { // it is being signed
		return since >= statePatience
	}
	if best == nil {
		return true
	}
	config, _ := s.r.fsm.configuration()
	applied := s.r.fsm.progress.now()
	return config > best.configIndex || // new members have signed nothing yet
		applied > best.at.index+2*s.cfg.SnapshotEntries ||
		applied > best.at.index && since >= stateEvery
}
