package hsmtest

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/hsm"
)

// loadGenerator keeps a module busy until it is stopped.
type loadGenerator struct {
	group   sync.WaitGroup
	stop    atomic.Bool
	done    atomic.Uint64 // calls that gave the right answer
	refused atomic.Uint64 // calls that failed as they may
	between sync.RWMutex  // held for reading by a call
}

// startLoad starts n goroutines that keep computing MACs. The test fails on a wrong MAC, and on an error for which may
// returns false.
func (w *populatedModule) startLoad(t *testing.T, n int, may func(error) bool) *loadGenerator {
	c := &loadGenerator{}
	for i := range n {
		c.group.Go(func() {
			for r := i; !c.stop.Load(); r++ {
				at := r % len(w.sealed)
				c.between.RLock()
				macs, err := w.mac(t.Context(), bindingFor(fmt.Sprint(at)), w.sealed[at], counterMessage(1))
				c.between.RUnlock()
				switch {
				case err == nil && string(macs[0]) == string(w.macs[at]):
					c.done.Add(1)
				case err == nil:
					t.Error("another's MAC")
				case may(err):
					c.refused.Add(1)
				default:
					t.Errorf("under load: %v", err)
				}
			}
		})
	}
	t.Cleanup(c.stopAndWait)
	return c
}

func (c *loadGenerator) stopAndWait() {
	c.stop.Store(true)
	c.group.Wait()
}

// waitForCalls waits for n more calls that succeed.
func (c *loadGenerator) waitForCalls(t *testing.T, n uint64) {
	t.Helper()
	from := c.done.Load()
	waitUntil(t, backWithin, fmt.Sprintf("%d more calls", n), func() bool { return c.done.Load() >= from+n })
}

// testLostSessionsUnderLoad checks that no caller sees an error when all sessions die at once. The sessions die between
// calls: SoftHSM frees a session that is closed while another thread works in it, and takes the process down.
func (s Suite) testLostSessionsUnderLoad(t *testing.T) {
	r := s.NewRig(t)
	w := s.newPopulatedModule(t, r, r.Open(t), onRequest)
	c := w.startLoad(t, 8, func(error) bool { return false })
	for range 10 {
		c.waitForCalls(t, 100)
		c.between.Lock()
		w.CutSessions(t, w.Backend)
		c.between.Unlock()
		fatalIfError(t, w.CheckNow(t.Context()))
	}
	c.waitForCalls(t, 100)
	c.stopAndWait()
	if state := w.State(); state.Recoveries != 0 || state.SessionsInUse != 0 {
		t.Errorf("afterwards: %+v", state)
	}
}

// testRemovalUnderLoad removes a busy module and puts it back. Callers must get the right answer, ErrGone or ErrSession
// (see testRemoval), and all must get answers again afterwards.
func (s Suite) testRemovalUnderLoad(t *testing.T) {
	r := s.NewRig(t)
	w := s.newPopulatedModule(t, r, r.Open(t), asInProduction)
	c := w.startLoad(t, 8, func(err error) bool { return errors.Is(err, hsm.ErrGone) || errors.Is(err, hsm.ErrSession) })
	c.waitForCalls(t, 100)
	w.Remove(t)
	waitUntil(t, goneWithin, "the state says so", func() bool { return w.State().Status == hsm.Gone })
	removed := time.Now()
	waitUntil(t, goneWithin, "calls fail", func() bool { return c.refused.Load() > 0 })
	t.Logf("the first call failed %v after the state changed", time.Since(removed).Round(time.Microsecond))
	w.Return(t)
	c.waitForCalls(t, 500)
	c.stopAndWait()
	fatalIfError(t, w.checkAllKeysWork(t))
}
