package hsm

import (
	"context"
	"crypto"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"strongroom.internal/hsm/internal/activity"
)

// serialModule does one operation at a time, on a test's clock. A signature takes several commands of one kind.
type serialModule struct {
	pinged
	pingedSession
	meter activity.Meter
	lock  chan struct{}
	signatureCost
}

type signatureCost struct {
	commands int
	kind     activity.Kind
	each     time.Duration
}

func newSerialModule(cost signatureCost) *serialModule {
	return &serialModule{lock: make(chan struct{}, 1), signatureCost: cost}
}

func (m *serialModule) work(cost signatureCost) error {
	m.lock <- struct{}{}
	defer func() { <-m.lock }()

	for range cost.commands {
		command := m.meter.Begin(cost.kind)
		<-time.After(cost.each)
		command.End()
	}
	return nil
}

func (m *serialModule) Activity() *activity.Meter                    { return &m.meter }
func (m *serialModule) Close() error                                 { return nil }
func (m *serialModule) Ping() error                                  { return m.work(signatureCost{commands: 1}) }
func (m *serialModule) Recover(context.Context) error                { return m.Ping() }
func (m *serialModule) OpenSession(context.Context) (Session, error) { return m, nil }
func (m *serialModule) PublicKey(KeyName) (crypto.PublicKey, error)  { return nil, nil }

func (m *serialModule) Sign(KeyName, []byte, crypto.SignerOpts) ([]byte, error) {
	return nil, m.work(m.signatureCost)
}

func TestModuleIsGoneOnlyIfOneCommandTakesTooLong(t *testing.T) {
	for name, c := range map[string]struct {
		cost           signatureCost
		goneAt, hangAt int64 // whole seconds; 0: never
	}{
		"a long queue of slow commands":  {signatureCost{10, activity.Ordinary, 3900 * time.Millisecond}, 0, 0},
		"slow key generations":           {signatureCost{2, activity.Lengthy, 29 * time.Second}, 0, 0},
		"a pause":                        {signatureCost{1, activity.Ordinary, 5 * time.Second}, 4, 0},
		"an ordinary command that hangs": {signatureCost{1, activity.Ordinary, time.Minute}, 4, 14},
		"a key generation that hangs":    {signatureCost{1, activity.Lengthy, time.Minute}, 30, 40},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var goneAt, hangAt atomic.Int64
			noteTime := func(first *atomic.Int64) { first.CompareAndSwap(0, int64(time.Since(began).Seconds())) }
			p := NewPool(newSerialModule(c.cost), PoolConfig{
				OnHang: func() { noteTime(&hangAt) },
				OnChange: func(s State) {
					if s.Status == Gone {
						noteTime(&goneAt)
					}
				},
			})
			startPool(t, p)

			var callers sync.WaitGroup
			for range 5 {
				callers.Go(func() { _, _ = p.Sign(t.Context(), KeyIdentity, nil, nil) })
			}
			callers.Wait()
			<-time.After(2 * defaultRecoverEvery)

			if goneAt.Load() != c.goneAt || hangAt.Load() != c.hangAt {
				t.Errorf("%s: gone after %d s and hanging after %d s, want %d and %d",
					name, goneAt.Load(), hangAt.Load(), c.goneAt, c.hangAt)
			}
			if state := p.State(); state.Status != Ready {
				t.Errorf("%s: the module answers again, but is %+v", name, state)
			}
		})
	}
}

func TestPatientPoolWaitsAndReportsTheSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(newSerialModule(signatureCost{1, activity.Ordinary, 5 * time.Minute}), PoolConfig{Patient: true})
		startPool(t, p)
		readySince := p.State().Since

		ctx, stopReports := context.WithCancel(t.Context())
		reports := []time.Duration{0}
		var reporter sync.WaitGroup
		reporter.Go(func() { ReportSilence(ctx, func(silence time.Duration) { reports = append(reports, silence) }) })

		signer, err := p.Signer(t.Context(), KeyIdentity)
		if err == nil {
			_, err = signer.Sign(nil, nil, nil)
		}
		<-time.After(10 * time.Minute) // an idle module isn't silent
		stopReports()
		reporter.Wait()

		if state := p.State(); err != nil || state.Since != readySince {
			t.Errorf("the signature gives %v, and the module is %+v", err, state)
		}
		if longest := slices.Max(reports); longest.Round(time.Minute) != 5*time.Minute {
			t.Errorf("the longest reported silence is %v, want 5 minutes", longest)
		}
	})
}

// stuckPings is a module whose pings wait for the test, while its other commands work.
type stuckPings struct{ *serialModule }

func (m stuckPings) OpenSession(context.Context) (Session, error) { return m, nil }
func (m stuckPings) Ping() error                                  { return <-m.pinged.answers }

func TestHealthCheckThatHangsIsNoticedUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		module := stuckPings{newSerialModule(signatureCost{1, activity.Ordinary, time.Second})}
		module.pinged.answers = make(chan error, 1)
		defer close(module.pinged.answers)
		module.pinged.answers <- nil
		p := NewPool(module, PoolConfig{})
		startPool(t, p)

		began := time.Now()
		for p.State().Status == Ready && time.Since(began) < time.Hour {
			_, _ = p.Sign(t.Context(), KeyIdentity, nil, nil)
		}
		if took := time.Since(began); took.Round(time.Minute) != maxCheckTime {
			t.Errorf("the module was ready for %v without a health check", took)
		}
	})
}
