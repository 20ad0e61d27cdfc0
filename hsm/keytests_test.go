package hsm

import (
	"context"
	"crypto"
	"crypto/ecdh"
	"crypto/ed25519"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// timedChip is a TPM on a test's clock. Each use of a key takes as long as a signature of the slowest chip.
type timedChip struct {
	pinged
	Session
	key       ed25519.PrivateKey
	busy      atomic.Int64 // nanoseconds
	isBroken  atomic.Bool
	isFull    atomic.Bool
	newSeeds  atomic.Int32
	onInstall func()
}

func newTimedChip() *timedChip {
	return &timedChip{key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
}

var signingKeys = []SealedKey{{Name: KeyAuthority, Public: []byte("signs")}}

func (c *timedChip) work() {
	const signatureTime = 200 * time.Millisecond
	c.busy.Add(int64(signatureTime))
	<-time.After(signatureTime)
}

func (c *timedChip) Rest()                                        {}
func (c *timedChip) Ping() error                                  { return nil }
func (c *timedChip) Close() error                                 { return nil }
func (c *timedChip) Recover(context.Context) error                { return ErrGone }
func (c *timedChip) OpenSession(context.Context) (Session, error) { return c, nil }
func (c *timedChip) PublicKey(KeyName) (crypto.PublicKey, error)  { return c.key.Public(), nil }

func (c *timedChip) KeyChecks() ([]KeyCheck, error) { return nil, nil }

func (c *timedChip) ImportSeed(Binding, Hash, *Secret) (SealedSeed, error) {
	return SealedSeed{}, ErrNoKey
}

func (c *timedChip) InstallClusterKey(SealedKey) error {
	if c.onInstall != nil {
		c.onInstall()
	}
	return nil
}

func (c *timedChip) BindingMAC([]byte) ([]byte, error) {
	c.work()
	return nil, nil
}

func (c *timedChip) RevealSeed(Binding, Hash) (SealedSeed, *Secret, error) {
	c.work()
	return SealedSeed{}, nil, ErrHash
}

func (c *timedChip) GenerateSeed(Binding, Hash, *ecdh.PublicKey) (SealedSeed, *Envelope, error) {
	if c.isFull.Load() {
		return SealedSeed{}, nil, ErrFull
	}
	c.newSeeds.Add(1)
	c.work()
	return SealedSeed{}, nil, ErrHash
}

func (c *timedChip) Sign(name KeyName, message []byte, _ crypto.SignerOpts) ([]byte, error) {
	if len(message) == 0 {
		return nil, errors.New("there is nothing to sign")
	}
	c.work()
	if c.isBroken.Load() && name == KeyAuthority {
		message = nil
	}
	return ed25519.Sign(c.key, message), nil
}

func TestKeyTestsLeaveASlowChipItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		chip := newTimedChip()
		p := NewPool(chip, PoolConfig{})
		p.installed = signingKeys
		p.setState(Ready, nil)
		go (&watcher{pool: p}).run(t.Context())

		measureShare := func(seconds int, eachSecond func()) float64 {
			chip.busy.Store(0)
			for range seconds {
				eachSecond()
				<-time.After(time.Second)
			}
			return time.Duration(chip.busy.Load()).Seconds() / float64(seconds)
		}
		signBadInput := func() { _, _ = p.Sign(t.Context(), KeyAuthority, nil, crypto.Hash(0)) }

		if share := measureShare(3600, func() {}); share == 0 || share > 0.01 {
			t.Errorf("key tests take %.3f of the chip's time", share)
		}
		if share := measureShare(3600, signBadInput); share < 0.02 || share > 0.06 || p.State().Status != Ready {
			t.Errorf("with bad input, they take %.3f, and the module is %v", share, p.State().Status)
		}

		chip.isBroken.Store(true)
		measureShare(20, signBadInput)
		if reason := p.State().Reason; !strings.Contains(reason, "authority key fails: it computes wrong signatures") {
			t.Errorf("after 20 s with a broken key, the reason is %q", reason)
		}
	})
}

func TestKeyTestsThatCannotRunDoNotPass(t *testing.T) {
	for name, c := range map[string]struct {
		interrupt func(*Pool, context.CancelFunc)
		want      error
	}{
		"the module goes":   {func(p *Pool, _ context.CancelFunc) { p.setStateFromError(ErrGone) }, ErrGone},
		"the caller leaves": {func(_ *Pool, cancel context.CancelFunc) { time.AfterFunc(1, cancel) }, ErrBusy},
	} {
		synctest.Test(t, func(t *testing.T) {
			chip := newTimedChip()
			chip.isBroken.Store(true)
			p := NewPool(chip, PoolConfig{})
			p.setState(Ready, nil)

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			chip.onInstall = func() { c.interrupt(p, cancel) }
			if err := p.InstallClusterKeys(ctx, signingKeys); !errors.Is(err, c.want) {
				t.Errorf("%s after the installation: %v, want %v", name, err, c.want)
			}

			chip.onInstall = nil
			p.setState(Ready, nil)
			if err := p.InstallClusterKeys(t.Context(), signingKeys); !errors.Is(err, ErrGone) {
				t.Errorf("%s, and the next installation gives %v for a broken key", name, err)
			}
		})
	}
}

func TestKeyTestWithoutRoomRunsOnceLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		chip := newTimedChip()
		chip.isFull.Store(true)
		p := NewPool(chip, PoolConfig{})
		startPool(t, p)
		if err := p.InstallClusterKeys(t.Context(), signingKeys); err != nil {
			t.Fatal(err)
		}

		<-time.After(time.Hour)
		chip.isFull.Store(false)
		<-time.After(time.Hour)

		if seeds, status := chip.newSeeds.Load(), p.State().Status; seeds != 3 || status != Ready {
			t.Errorf("%d seeds were tested, and the module is %v; want one for each hash, and ready", seeds, status)
		}
	})
}
