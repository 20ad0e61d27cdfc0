package hsm

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// watcher runs the health checks of a pool's module, in a session of its own, and recovers the module after a failure.
// It has no deadlines: watchSilence notices a module that doesn't answer.
type watcher struct {
	pool    *Pool
	session Session

	turns       int       // how many key tests have run in turn
	turnAt      time.Time // when the next one may
	suspectsAt  time.Time // when suspects may be tested again
	postponedAt time.Time // when postponed tests may be tried again
}

// After key tests, the watcher pauses for a multiple of the time that they took. So tests in turn take 1 % of a TPM's time,
// and a caller who keeps sending bad input causes about 5 %.
const (
	turnPauseFactor    = 100
	suspectPauseFactor = 20
	maxSuspectPause    = 10 * time.Second
)

// runPostponedEvery limits how often a key test runs after wrong codes, or while the module has no room for it.
const runPostponedEvery = time.Minute

func (w *watcher) run(ctx context.Context) {
	defer func() {
		if w.session != nil {
			_ = w.session.Close()
		}
	}()

	for {
		wait := w.pool.config.PingEvery
		var down <-chan struct{}
		w.pool.mu.Lock()
		if w.pool.state.Status != Ready {
			wait = w.pool.config.RecoverEvery
		} else if _, rarely := w.pool.backend.(slowBackend); rarely {
			down = w.pool.down // its recovery doesn't wait for the next ping
		}
		w.pool.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-down:
			continue
		case done := <-w.pool.checkRequests:
			w.pingOrRecover(ctx)
			close(done)
		case <-time.After(wait):
			w.pingOrRecover(ctx)
		}
	}
}

// CheckNow runs the next health check at once, or the next recovery if the module isn't ready, and waits for it. State
// has the result. With a long PoolConfig.PingEvery, a test thus decides when checks happen.
func (p *Pool) CheckNow(ctx context.Context) error {
	done := make(chan struct{})
	select {
	case p.checkRequests <- done:
	case <-ctx.Done():
		return ctx.Err()
	}

	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (w *watcher) pingOrRecover(ctx context.Context) {
	select {
	case w.pool.watchLock <- struct{}{}:
		defer func() { <-w.pool.watchLock }()
	case <-ctx.Done():
		return
	}

	switch w.pool.State().Status {
	case PINRefused: // only a restart with another PIN helps
	case Ready:
		// A call can find the module gone during a check that ends well. Then only a recovery makes it ready.
		if err := w.checkReadyModule(ctx); err != nil && !errors.Is(err, ErrBusy) {
			w.setStateFromResult(ctx, err)
		}
	default:
		err := w.recoverModule(ctx)
		if err == nil {
			_, err = w.runKeyTests(ctx, w.pool.listKeyTests())
		}
		if err == nil {
			w.pool.counters.recoveries.Add(1)
		}
		w.setStateFromResult(ctx, err)
	}
}

// checkReadyModule does one round of the periodic work.
func (w *watcher) checkReadyModule(ctx context.Context) error {
	if err := w.pingInTurn(ctx); err != nil {
		return err
	}
	if err := w.runDueKeyTests(ctx); err != nil {
		return err
	}
	return w.reclaimMemoryIfDue(ctx)
}

// runDueKeyTests runs the self-tests that are due: those that were postponed, those of the keys with which calls have
// failed, and the next one of the tests that run in rotation.
func (w *watcher) runDueKeyTests(ctx context.Context) error {
	tests := w.pool.listKeyTests()
	if !time.Now().Before(w.postponedAt) {
		w.postponedAt = time.Now().Add(runPostponedEvery)
		if _, err := w.runKeyTests(ctx, w.pool.postponed.takeTests(tests)); err != nil {
			return err
		}
	}

	if !time.Now().Before(w.suspectsAt) {
		took, err := w.runKeyTests(ctx, w.pool.suspects.takeTests(tests))
		if err != nil {
			return err
		}
		w.suspectsAt = time.Now().Add(min(suspectPauseFactor*took, maxSuspectPause))
	}

	tests = slices.DeleteFunc(tests, func(test keyTest) bool { return test.makesSeed })
	if len(tests) == 0 || time.Now().Before(w.turnAt) {
		return nil
	}

	took, err := w.runKeyTests(ctx, []keyTest{tests[w.turns%len(tests)]})
	if err != nil {
		return err
	}
	pause := 2 * w.pool.config.PingEvery
	if _, isSlow := w.pool.backend.(slowBackend); isSlow {
		pause = turnPauseFactor * took
	}
	w.turns, w.turnAt = w.turns+1, time.Now().Add(pause)
	return nil
}

func (w *watcher) runKeyTests(ctx context.Context, tests []keyTest) (took time.Duration, err error) {
	began := time.Now()
	for _, test := range tests {
		if err := w.pool.runKeyTest(ctx, w.session, test); err != nil {
			return 0, err
		}
	}
	return time.Since(began), nil
}

// Unwatched pauses the health checks while fn runs. It is for another process that needs the module for itself. Slow
// work doesn't need it: see PoolConfig.Patient.
func (p *Pool) Unwatched(fn func() error) error {
	p.watchLock <- struct{}{}
	defer func() { <-p.watchLock }()

	p.isUnwatched.Store(true)
	defer p.isUnwatched.Store(false)
	return fn()
}

// setStateFromResult turns the answer to a ping or a recovery into a state.
func (w *watcher) setStateFromResult(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	switch {
	case err == nil:
		w.pool.setState(Ready, nil)
	case errors.Is(err, ErrPIN):
		w.pool.setState(PINRefused, err)
	default:
		w.pool.setState(Gone, err)
	}
}

// pingInTurn pings a module that is in service. On a TPM, it queues like a caller. Otherwise it would unload a caller's
// seed, and its time would include the work of others.
func (w *watcher) pingInTurn(ctx context.Context) error {
	if _, isSlow := w.pool.backend.(slowBackend); isSlow {
		slot, err := w.pool.acquireSlot(ctx)
		if err != nil {
			return err
		}
		defer w.pool.releaseSlot(slot)
	}

	// Loading a test seed would have to wait for a key generation.
	return w.ping(ctx, w.pool.hasInstalledKeys() && !w.pool.generation.isUnderWay())
}

// ping runs Pool.checkHealth in the watcher's session.
func (w *watcher) ping(ctx context.Context, mayLoadSeed bool) (err error) {
	defer w.pool.expectAnswer()()

	for range 2 { // a session can die in a module that is well
		if w.session == nil {
			if w.session, err = w.pool.backend.OpenSession(context.WithoutCancel(ctx)); err != nil {
				w.session = nil
				return err
			}
		}
		if err = w.pool.checkHealth(w.session, mayLoadSeed); err == nil {
			return nil
		}
		_ = w.session.Close()
		if w.session = nil; !errors.Is(err, ErrSession) {
			return err
		}
	}
	return err
}

// recoverModule recovers the module, and installs the cluster's keys again.
func (w *watcher) recoverModule(ctx context.Context) error {
	defer w.pool.expectAnswer()()

	w.session = nil
	err := w.pool.backend.Recover(context.WithoutCancel(ctx))
	w.pool.epoch.Add(1)
	w.pool.resident.clear()
	if err != nil {
		return err
	}

	session, err := w.pool.backend.OpenSession(context.WithoutCancel(ctx))
	if err != nil {
		return err
	}
	w.session = session
	if err := w.pool.checkHealth(session, true); err != nil {
		return err
	}

	for _, key := range w.pool.installedKeys() {
		if err := session.InstallClusterKey(key); err != nil {
			return explainMissingKey(session, fmt.Errorf("installing the %s key again: %w", key.Name, err))
		}
	}
	return nil
}
