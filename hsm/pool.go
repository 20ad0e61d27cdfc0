package hsm

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"strongroom.internal/hsm/internal/activity"
)

// PoolConfig has the limits, intervals and hooks of a Pool. The zero value selects the defaults.
type PoolConfig struct {
	// Sessions is how many may be open; 0: as many as the module allows, at most 16.
	Sessions int
	// Resident is how many unsealed seeds stay in the module; 0: 64. Never more than the module allows.
	Resident int
	// PingEvery is how often the module is asked whether it is there; 0: 500 ms, and 2 s for a TPM.
	PingEvery time.Duration
	// RecoverEvery is how often a module that is gone is looked for; 0: 1 s.
	RecoverEvery time.Duration
	// OnChange, when set, is told of every change of status, one at a time and in order. State may show a change first.
	// The next change waits for it, so it must not use the module.
	OnChange func(State)
	// OnHang, when set, is called when a module that has stopped answering stays silent for 10 s more. Only the end of
	// the process helps.
	OnHang func()
	// Patient makes the pool wait for a silent module, instead of taking it out of service. It is for commands and
	// ceremonies, where no other module can take over. ReportSilence lets them set a limit.
	Patient bool
}

// DefaultSessions is how many sessions a Pool opens at most.
const DefaultSessions = 16

const (
	defaultResident      = 64
	defaultPingEvery     = 500 * time.Millisecond
	slowBackendPingEvery = 2 * time.Second
	defaultRecoverEvery  = time.Second
	// closeTimeout and patientCloseTimeout are how long Close waits for the calls under way.
	closeTimeout        = 5 * time.Second
	patientCloseTimeout = time.Minute
)

// slowBackend is a Backend that runs one slow command at a time: a TPM. It keeps the most recently used seed loaded
// until Rest is called.
type slowBackend interface{ Rest() }

// releaseHeldSeed lets a slowBackend (a TPM) unload its most recently used seed. The pool calls it after each
// operation.
func (p *Pool) releaseHeldSeed() {
	if c, ok := p.backend.(slowBackend); ok {
		c.Rest()
	}
}

// Pool shares one module between all who need it. Waiting for a session is fair and ends with the context. A call that
// has begun in the module can't be ended: the caller leaves when its context does, and the call's session is free again
// when the module answers.
type Pool struct {
	backend  Backend
	config   PoolConfig
	slots    chan *sessionSlot // free ones, in the order in which they came free
	resident *seedCache
	counters poolCounters
	meter    *activity.Meter // the module's commands
	checks   activity.Meter  // the health checks alone

	changeMu sync.Mutex // held from a change of status until OnChange has returned; taken before mu

	mu        sync.Mutex
	state     State
	down      chan struct{} // closed while the module is not usable
	installed []SealedKey   // to be installed again after a recovery

	decoySeed    atomic.Pointer[SealedSeed] // see loadOrCreateDecoy
	testSeed     atomic.Pointer[testSeed]
	knownAnswers sync.Map // of []byte, by KeyName: see confirmLoadedKey

	suspects          suspectSet
	postponed         suspectSet  // tests that can wait: see runPostponedEvery
	hasTestedKeys     atomic.Bool // testAllKeys has passed
	nodeKeysInUse     sync.Map    // of KeyName: those that a key test has found
	isResealing       atomic.Bool // the module holds keys that a restart of its library would destroy
	hasSealingVersion atomic.Bool // SealUnder has chosen one

	fingerprintKeys fingerprintKeyCache
	generation      keyGeneration

	// epoch counts the times at which all sessions may have died together: a recovery, or one that was found dead.
	epoch atomic.Uint64

	watchLock   chan struct{} // full during a ping, a recovery, or Unwatched
	isUnwatched atomic.Bool

	checkRequests chan chan struct{} // from CheckNow; the watcher closes each when its check is over

	stop      context.CancelFunc
	done      chan struct{}
	closeOnce func() error
}

// sessionSlot holds at most one session. Only the holder of the slot uses the session.
type sessionSlot struct {
	session Session
	epoch   uint64 // the epoch in which it was opened
}

type poolCounters struct {
	open, inUse, waiting    atomic.Int64
	hits, misses, evictions atomic.Uint64
	recoveries              atomic.Uint64
	loads                   atomic.Uint64 // of seeds; see reclaimMemoryIfDue
	lastCheckTook           atomic.Int64
}

// NewPool makes a pool over an open backend, which it closes in the end. Start has to be called.
func NewPool(b Backend, c PoolConfig) *Pool {
	limits := b.Limits()
	if c.Sessions <= 0 {
		c.Sessions = DefaultSessions
	}
	c.Sessions = max(1, min(c.Sessions, limits.Sessions-1)) // the watcher has one of its own
	if c.Resident <= 0 {
		c.Resident = defaultResident
	}
	c.Resident = max(1, min(c.Resident, limits.Resident))
	if c.PingEvery <= 0 {
		c.PingEvery = defaultPingEvery
		if _, slow := b.(slowBackend); slow {
			c.PingEvery = slowBackendPingEvery // a ping takes as long as most of a sign-in
		}
	}
	if c.RecoverEvery <= 0 {
		c.RecoverEvery = defaultRecoverEvery
	}

	p := &Pool{
		backend: b, config: c, slots: make(chan *sessionSlot, c.Sessions), down: make(chan struct{}),
		state: State{Status: Starting, Since: time.Now()}, done: make(chan struct{}), watchLock: make(chan struct{}, 1),
		checkRequests: make(chan chan struct{}),
	}
	p.meter = new(activity.Meter)
	if metered, ok := b.(meteredBackend); ok {
		p.meter = metered.Activity()
	}

	close(p.down)
	p.closeOnce = sync.OnceValue(p.shutdown)
	p.resident = newSeedCache(c.Resident, &p.counters)
	for range c.Sessions {
		p.slots <- &sessionSlot{}
	}
	return p
}

// Start checks the module's health once, and starts the background checks. They start even if the first check fails.
func (p *Pool) Start(ctx context.Context) error {
	ctx, p.stop = context.WithCancel(context.WithoutCancel(ctx))
	if !p.config.Patient {
		go p.watchSilence(ctx)
		go p.watchChecks(ctx)
	}

	w := watcher{pool: p}
	err := w.ping(ctx, true)
	w.setStateFromResult(ctx, err)
	go func() {
		defer close(p.done)
		w.run(ctx)
	}()
	return err
}

// Close ends the watching, waits for calls under way, and closes the backend. It may be called more than once.
func (p *Pool) Close() error { return p.closeOnce() }

var errCloseTimeout = errors.New("closing the module: a call to it has not returned")

func (p *Pool) shutdown() error {
	deadline := time.After(closeTimeout)
	if p.config.Patient {
		deadline = time.After(patientCloseTimeout)
	}

	if p.stop != nil {
		p.stop()
		select {
		case <-p.done:
		case <-deadline:
			return errCloseTimeout
		}
	}

	for range cap(p.slots) {
		select {
		case s := <-p.slots:
			p.closeSession(s)
		case <-deadline:
			return errCloseTimeout
		}
	}
	return p.backend.Close()
}

// Info describes the module.
func (p *Pool) Info() Info { return p.backend.Info() }

// callWithRetry runs fn in a session. If the session has died or the module is full, it replaces the session or unloads
// seeds, and tries once more. While the module is gone, every call fails at once.
func callWithRetry[T any](ctx context.Context, p *Pool, fn func(Session) (T, error)) (T, error) {
	result, err := callOnce(ctx, p, fn)
	full := errors.Is(err, ErrFull)
	if full {
		p.unloadSeeds(ctx, p.resident.lowerLimit)
	}
	if (full || errors.Is(err, ErrSession)) && ctx.Err() == nil {
		return callOnce(ctx, p, fn)
	}
	return result, err
}

type callResult[T any] struct {
	value T
	err   error
}

func callOnce[T any](ctx context.Context, p *Pool, fn func(Session) (T, error)) (zero T, err error) {
	s, err := p.acquireSlot(ctx)
	if err != nil {
		return zero, err
	}
	work := func() (T, error) {
		defer p.releaseSlot(s)
		return runInSlot(ctx, p, s, fn)
	}

	if ctx.Done() == nil { // this caller never leaves
		return work()
	}
	finished := make(chan callResult[T], 1)
	go func() {
		value, err := work()
		finished <- callResult[T]{value, err}
	}()
	select {
	case o := <-finished:
		return o.value, o.err
	case <-ctx.Done():
		select {
		case o := <-finished: // both were ready: the answer counts
			return o.value, o.err
		default:
		}
		return zero, fmt.Errorf("waiting for the module: %w: %w", ErrBusy, ctx.Err())
	}
}

// acquireSlot waits for a slot, for as long as the module is there and the context lasts.
func (p *Pool) acquireSlot(ctx context.Context) (*sessionSlot, error) {
	p.mu.Lock()
	down, state := p.down, p.state
	p.mu.Unlock()
	if state.Status != Ready {
		return nil, state.err()
	}
	p.counters.waiting.Add(1)
	defer p.counters.waiting.Add(-1)
	select {
	case s := <-p.slots:
		p.counters.inUse.Add(1)
		return s, nil
	case <-down:
		return nil, p.State().err()
	case <-ctx.Done():
		return nil, fmt.Errorf("waiting for a session: %w: %w", ErrBusy, ctx.Err())
	}
}

func (p *Pool) releaseSlot(s *sessionSlot) {
	p.counters.inUse.Add(-1)
	p.slots <- s
}

// runInSlot calls fn in the slot's session, and opens one if the slot has none.
func runInSlot[T any](ctx context.Context, p *Pool, s *sessionSlot, fn func(Session) (T, error)) (zero T, err error) {
	if s.epoch != p.epoch.Load() {
		p.closeSession(s) // dead since the module came back, or in doubt since another one was found dead
	}
	if s.session == nil {
		s.epoch = p.epoch.Load()
		session, err := p.backend.OpenSession(context.WithoutCancel(ctx))
		if err != nil {
			p.setStateFromError(err)
			return zero, err
		}
		s.session = observedSession{session, &p.suspects, &p.counters.loads}
		p.counters.open.Add(1)
	}

	value, err := fn(s.session)
	p.releaseHeldSeed()
	if errors.Is(err, ErrGone) && p.checkHealth(s.session, true) == nil {
		// Modules also say that the device is broken when they can't read what they were given. One bad record must not
		// take the module away from everybody.
		err = fmt.Errorf("%w, but the module still works: %s", ErrSession, err.Error())
	}
	if errors.Is(err, ErrSession) || errors.Is(err, ErrGone) {
		// The seeds that this session loaded are gone. The cache doesn't know which they were, so all are loaded again.
		// Sessions die together, so the others are replaced before their next use too: one retry is enough.
		p.epoch.CompareAndSwap(s.epoch, s.epoch+1)
		p.resident.clear()
		p.closeSession(s)
		p.setStateFromError(err)
	}
	return value, err
}

// checkHealth checks that the module answers, and that it computes right codes with a test seed. If no test seed is
// loaded and mayLoadSeed is false, it skips the second check.
func (p *Pool) checkHealth(s Session, mayLoadSeed bool) error {
	began := time.Now()
	defer func() { p.counters.lastCheckTook.Store(int64(time.Since(began))) }()
	if err := s.Ping(); err != nil && !p.isFullOrBusy(err) { // it is there, and has no session left
		return err
	}
	if !mayLoadSeed && !p.hasTestSeed() {
		return nil
	}
	defer p.releaseHeldSeed()
	return p.selfTest(s)
}

func (p *Pool) closeSession(s *sessionSlot) {
	if s.session == nil {
		return
	}
	_ = s.session.Close() // dead or unneeded
	s.session = nil
	p.counters.open.Add(-1)
}

// setStateFromError records that the module is gone or has refused the PIN. It ignores other errors.
func (p *Pool) setStateFromError(err error) {
	switch {
	case errors.Is(err, ErrPIN):
		p.setState(PINRefused, err)
	case errors.Is(err, ErrGone):
		p.setState(Gone, err)
	}
}
