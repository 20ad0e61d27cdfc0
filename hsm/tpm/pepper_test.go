package tpm_test

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

// faultyTPM flips a bit of so many more MACs.
type faultyTPM struct {
	*tpm.Backend
	faults atomic.Int64
}

type faultySession struct {
	hsm.Session
	faults *atomic.Int64
}

func (b *faultyTPM) OpenSession(ctx context.Context) (hsm.Session, error) {
	s, err := b.Backend.OpenSession(ctx)
	return faultySession{s, &b.faults}, err
}

func (s faultySession) KeyedMAC(name hsm.KeyName, messages [][]byte) ([][]byte, error) {
	return s.spoil(s.Session.KeyedMAC(name, messages))
}

func (s faultySession) MAC(seed hsm.Handle, h hsm.Hash, messages [][]byte) ([][]byte, error) {
	return s.spoil(s.Session.MAC(seed, h, messages))
}

func (s faultySession) spoil(macs [][]byte, err error) ([][]byte, error) {
	for _, mac := range macs {
		if s.faults.Add(-1) >= 0 {
			mac[0] ^= 1
		}
	}
	return macs, err
}

func TestPepperOfAFaultyTPMGivesNoWrongMAC(t *testing.T) {
	for name, c := range map[string]struct {
		faults     int64
		isAnswered bool
	}{
		"a fault that ends before the self-test": {2, true},
		"a fault that lasts":                     {1000, false},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, k := t.Context(), swtpm.New(t)
			backend := &faultyTPM{Backend: open(t, k)}
			m := hsmtest.Start(t, rigOf(k), backend, hsm.PoolConfig{PingEvery: time.Hour})
			check(t, m.CreateWrappingKey(ctx, 1))
			pepper, err := m.GenerateClusterKey(ctx, hsm.KeyPepper, 1)
			check(t, err)
			check(t, m.InstallClusterKeys(ctx, []hsm.SealedKey{pepper}))
			messages := [][]byte{[]byte("an app password")}
			want, err := m.Pepper(ctx, messages)
			check(t, err)

			backend.faults.Store(c.faults)
			got, err := m.Pepper(ctx, messages)
			if isAnswered := err == nil; isAnswered != c.isAnswered || isAnswered && !bytes.Equal(got[0], want[0]) {
				t.Errorf("got %x, %v; the right MAC is %x", got, err, want)
			}
		})
	}
}
