package hsm

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// pinged is a module that can only be pinged. Each ping waits for its answer from the test.
type pinged struct {
	Backend
	answers chan error
}

func (pinged) Info() Info     { return Info{} }
func (pinged) Limits() Limits { return Limits{} }

func (m pinged) OpenSession(context.Context) (Session, error) {
	return pingedSession{answers: m.answers}, nil
}

type pingedSession struct {
	Session
	answers chan error
}

func (s pingedSession) Ping() error { return <-s.answers }
func (pingedSession) Close() error  { return nil }

// ImportSeed fails as it does without a wrapping key, so there is no known-answer test.
func (pingedSession) ImportSeed(Binding, Hash, *Secret) (SealedSeed, error) {
	return SealedSeed{}, ErrNoKey
}

// startPool starts the health checks, and ends them with the test.
func startPool(t *testing.T, p *Pool) {
	t.Helper()
	if err := p.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.stop()
		<-p.done
	})
}

func TestALatePingDoesntMakeAModuleReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		module := pinged{answers: make(chan error)}
		p := NewPool(module, PoolConfig{})
		p.setState(Ready, nil)
		go (&watcher{pool: p}).run(t.Context())
		<-time.After(defaultPingEvery)
		synctest.Wait() // the ping is in the module
		p.setStateFromError(ErrGone)
		module.answers <- nil
		synctest.Wait()
		if got := p.State().Status; got != Gone {
			t.Errorf("the module is %v without a recovery", got)
		}
	})
}

// pingedChip is a TPM that counts its pings.
type pingedChip struct {
	pinged
	pings *atomic.Int32
}

func (pingedChip) Rest() {}

func (c pingedChip) OpenSession(context.Context) (Session, error) {
	return chipSession{pings: c.pings}, nil
}

type chipSession struct {
	pingedSession
	pings *atomic.Int32
}

func (s chipSession) Ping() error { s.pings.Add(1); return nil }

func TestAChipIsPingedRarelyAndNotWhileUnwatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		module := pingedChip{pings: new(atomic.Int32)}
		p := NewPool(module, PoolConfig{})
		p.setState(Ready, nil)
		go (&watcher{pool: p}).run(t.Context())
		<-time.After(11 * time.Second)
		if n := module.pings.Load(); n != 5 {
			t.Errorf("%d pings in 11 s, want 5", n)
		}
		_ = p.Unwatched(func() error { <-time.After(2 * time.Minute); return nil })
		<-time.After(time.Second)
		if n := module.pings.Load(); n != 6 {
			t.Errorf("%d pings after two minutes without any, want 6", n)
		}
	})
}

// slowSafe is a module that takes a minute for an RSA key, and answers nothing else meanwhile.
type slowSafe struct {
	pinged
	busy chan struct{}
}

func (slowSafe) Recover(context.Context) error { return ErrGone }

func (m slowSafe) OpenSession(context.Context) (Session, error) {
	return slowSafeSession{busy: m.busy}, nil
}

type slowSafeSession struct {
	pingedSession
	busy chan struct{}
}

func (s slowSafeSession) workFor(d time.Duration) error {
	s.busy <- struct{}{}
	<-time.After(d)
	<-s.busy
	return nil
}

func (s slowSafeSession) Ping() error                         { return s.workFor(0) }
func (s slowSafeSession) CreateResealingKey() ([]byte, error) { return nil, s.workFor(time.Minute) }
func (s slowSafeSession) CreateTransportKey() ([]byte, error) { return nil, s.workFor(time.Hour) }
func (s slowSafeSession) CreateSpareKey() ([]byte, error)     { return nil, s.workFor(time.Minute) }

func TestSafeStaysReadyWhileItMakesASlowKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(slowSafe{busy: make(chan struct{}, 1)}, PoolConfig{Patient: true})
		startPool(t, p)

		calls := []func(context.Context) ([]byte, error){p.CreateResealingKey, p.CreateSpareKey, p.CreateTransportKey}
		for _, create := range calls {
			if _, err := create(t.Context()); err != nil || p.State().Status != Ready {
				t.Fatalf("making a key gives %v, and the module is then %+v", err, p.State())
			}
		}
	})
}

func TestModuleThatMakesAKeyHangsOnlyAfterTenMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var firstHang atomic.Int64
		onHang := func() { firstHang.CompareAndSwap(0, int64(time.Since(began))) }
		p := NewPool(slowSafe{busy: make(chan struct{}, 1)}, PoolConfig{OnHang: onHang})
		startPool(t, p)

		_, _ = p.CreateTransportKeyInService(t.Context())

		if got := time.Duration(firstHang.Load()); got.Truncate(time.Minute) != 10*time.Minute {
			t.Errorf("the module counts as hanging after %v", got)
		}
	})
}
