package hsmtest

import (
	"bytes"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/hsm"
)

const (
	wrongPIN = "9999"
	// goneWithin is promised: after it no call succeeds on, or waits for, a module that was taken away.
	goneWithin = 2 * time.Second
	backWithin = time.Minute
	// atOnce is how long a call may take that doesn't ask the module: microseconds, on a machine that isn't busy.
	atOnce = 500 * time.Millisecond
)

// populatedModule is a module with seeds and cluster keys, and the MACs that they must still give after a recovery.
type populatedModule struct {
	Module
	changes *statusLog
	sealed  []hsm.SealedSeed
	macs    [][]byte
	code    []byte
}

// statusLog notes a pool's states.
type statusLog struct {
	mu   sync.Mutex
	seen []hsm.Status
}

func (c *statusLog) record(s hsm.State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen = append(c.seen, s.Status)
}

func (c *statusLog) all() []hsm.Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.seen)
}

// awaitStatuses waits for as many changes as are wanted, and compares them. A pool shows a state before it reports the change.
func (c *statusLog) awaitStatuses(t *testing.T, want ...hsm.Status) {
	t.Helper()
	waitUntil(t, backWithin, fmt.Sprint("the changes ", want), func() bool { return len(c.all()) >= len(want) })
	if got := c.all(); !slices.Equal(got, want) {
		t.Errorf("changes %v, want %v", got, want)
	}
}

// asInProduction is the PingEvery of the tests that are about what the background checks notice.
const asInProduction = 0

func (s Suite) newPopulatedModule(t *testing.T, r Rig, backend hsm.Backend, pingEvery time.Duration) *populatedModule {
	t.Helper()
	w := &populatedModule{changes: &statusLog{}}
	w.Module = Start(t, r, backend, hsm.PoolConfig{OnChange: w.changes.record, PingEvery: pingEvery})
	fatalIfError(t, w.CreateWrappingKey(t.Context(), 1))
	fatalIfError(t, w.InstallClusterKeys(t.Context(), w.makeClusterKeys(t)))
	for i := range 3 {
		b := bindingFor(fmt.Sprint(i))
		w.sealed = append(w.sealed, w.importSeed(t, b, hsm.SHA1, randomBytes(20)))
		w.macs = append(w.macs, must[[][]byte](t)(w.mac(t.Context(), b, w.sealed[i], counterMessage(1)))[0])
	}
	w.code = must[[][]byte](t)(w.KeyedMAC(t.Context(), hsm.KeyCode, [][]byte{counterMessage(1)}))[0]
	return w
}

// checkAllKeysWork uses everything once; the answers must be the ones from before.
func (w *populatedModule) checkAllKeysWork(t *testing.T) error {
	t.Helper()
	for i, sealed := range w.sealed {
		macs, err := w.mac(t.Context(), bindingFor(fmt.Sprint(i)), sealed, counterMessage(1))
		if err != nil {
			return err
		}
		if !bytes.Equal(macs[0], w.macs[i]) {
			t.Fatal("another MAC than before")
		}
	}
	macs, err := w.KeyedMAC(t.Context(), hsm.KeyCode, [][]byte{counterMessage(1)})
	if err != nil {
		return err
	}
	if !bytes.Equal(macs[0], w.code) {
		t.Fatal("another code than before")
	}
	signer, err := w.Signer(t.Context(), hsm.KeyAuthority)
	if err != nil {
		return err
	}
	_, err = signer.Sign(nil, make([]byte, 32), crypto.SHA256)
	return err
}

// testRemoval takes the module away while it works: calls fail soon and quickly, and all works again when it is back.
func (s Suite) testRemoval(t *testing.T) {
	r := s.NewRig(t)
	w := s.newPopulatedModule(t, r, r.Open(t), asInProduction)
	for round := range 2 {
		w.Remove(t)
		removed := time.Now()
		waitUntil(t, goneWithin, "calls fail", func() bool {
			err := w.checkAllKeysWork(t)
			// A library can drop the token's keys a moment before a ping says that it is gone. Both errors charge nobody.
			if err != nil && !errors.Is(err, hsm.ErrGone) && !errors.Is(err, hsm.ErrSession) {
				t.Fatalf("round %d: %v, want ErrGone", round, err)
			}
			return errors.Is(err, hsm.ErrGone)
		})
		t.Logf("round %d: gone after %v", round, time.Since(removed).Round(time.Millisecond))
		waitUntil(t, goneWithin-time.Since(removed), "the state says so", func() bool { return w.State().Status == hsm.Gone })
		began := time.Now()
		if err := w.checkAllKeysWork(t); !errors.Is(err, hsm.ErrGone) || time.Since(began) > atOnce {
			t.Errorf("round %d: a call after %v: %v", round, time.Since(began), err)
		}
		if state := w.State(); state.Reason == "" {
			t.Error("no reason is given")
		}

		w.Return(t)
		returned := time.Now()
		waitUntil(t, backWithin, "the module is back", func() bool { return w.State().Status == hsm.Ready })
		t.Logf("round %d: back after %v", round, time.Since(returned).Round(time.Millisecond))
		fatalIfError(t, w.checkAllKeysWork(t))
		if state := w.State(); state.Recoveries != uint64(round)+1 {
			t.Errorf("%d recoveries in round %d", state.Recoveries, round)
		}
	}
	w.changes.awaitStatuses(t, hsm.Ready, hsm.Gone, hsm.Ready, hsm.Gone, hsm.Ready)
}

// testLostSessions checks that callers don't notice when sessions die. Every call is tried once more, in a new session
// with new handles.
func (s Suite) testLostSessions(t *testing.T) {
	r := s.NewRig(t)
	w := s.newPopulatedModule(t, r, r.Open(t), onRequest)
	before := w.State()
	for range 3 {
		w.CutSessions(t, w.Backend)
		fatalIfError(t, w.checkAllKeysWork(t))
		fatalIfError(t, w.CheckNow(t.Context())) // its session has died too
	}
	after := w.State()
	if after.Status != hsm.Ready || after.Recoveries != before.Recoveries {
		t.Errorf("afterwards: %+v", after)
	}
	if loads := after.Misses - before.Misses; loads < 9 {
		t.Errorf("%d of 9 lost seeds were loaded again", loads)
	}
}

// testLostLogin checks that the pool soon recovers after the module has logged it out. Meanwhile, calls must either
// work, or fail as if the module were gone.
func (s Suite) testLostLogin(t *testing.T) {
	r := s.NewRig(t)
	w := s.newPopulatedModule(t, r, r.Open(t), onRequest)
	for range 2 {
		w.CutLogin(t, w.Backend)
		waitUntil(t, backWithin, "all works again", func() bool {
			err := w.checkAllKeysWork(t)
			if err != nil && !errors.Is(err, hsm.ErrGone) {
				t.Fatalf("%v, want ErrGone", err)
			}
			fatalIfError(t, w.CheckNow(t.Context()))
			return err == nil && w.State().Status == hsm.Ready
		})
	}
}

// testWrongPIN: a module that refuses the PIN is asked exactly once.
func (s Suite) testWrongPIN(t *testing.T) {
	r := s.NewRig(t)
	var asked atomic.Int32
	_, err := r.OpenWith(func() (*hsm.Secret, error) {
		asked.Add(1)
		return hsm.NewSecret([]byte(wrongPIN)), nil
	})
	if !errors.Is(err, hsm.ErrPIN) || asked.Load() != 1 {
		t.Errorf("%v after %d tries, want ErrPIN after 1", err, asked.Load())
	}
	if bytes.Contains([]byte(fmt.Sprint(err)), []byte(wrongPIN)) {
		t.Errorf("the PIN is in the message: %v", err)
	}
	if !r.Warned(t) {
		t.Error("the module has not counted the refused PIN: was it asked at all?")
	}
	fatalIfError(t, r.Open(t).Close())
	if r.Warned(t) {
		t.Error("the module still counts after a good PIN")
	}
}

// testChangedPIN: the PIN is no longer right when the module comes back. It is tried once, whatever is called, however
// long the module is there.
func (s Suite) testChangedPIN(t *testing.T) {
	r := s.NewRig(t)
	var asked atomic.Int32
	backend, err := r.OpenWith(func() (*hsm.Secret, error) {
		if asked.Add(1) == 1 {
			return hsm.NewSecret([]byte(r.PIN)), nil
		}
		return hsm.NewSecret([]byte(wrongPIN)), nil
	})
	fatalIfError(t, err)

	w := s.newPopulatedModule(t, r, backend, asInProduction)
	w.Remove(t)
	waitUntil(t, goneWithin, "the module is gone", func() bool { return w.State().Status == hsm.Gone })
	w.Return(t)
	waitUntil(t, backWithin, "the PIN is refused", func() bool { return w.State().Status == hsm.PINRefused })
	waitUntil(t, backWithin, "more calls", func() bool {
		if err := w.checkAllKeysWork(t); !errors.Is(err, hsm.ErrPIN) {
			t.Fatalf("%v, want ErrPIN", err)
		}
		if err := w.Backend.Recover(t.Context()); !errors.Is(err, hsm.ErrPIN) {
			t.Fatalf("recovering: %v, want ErrPIN", err)
		}
		return time.Since(w.State().Since) > 300*time.Millisecond // three of the watcher's rounds
	})
	if n := asked.Load(); n != 2 {
		t.Errorf("the PIN was asked for %d times, want 2", n)
	}
	w.changes.awaitStatuses(t, hsm.Ready, hsm.Gone, hsm.PINRefused)
}
