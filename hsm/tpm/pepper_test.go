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

// faultyTPM inverts so many more MACs.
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
			for i := range mac {
				mac[i] ^= 0xFF
			}
		}
	}
	return macs, err
}

func TestFaultyTPMGivesNoWrongMACUnderAClusterKey(t *testing.T) {
	uses := map[hsm.KeyName]func(context.Context, hsmtest.Module) ([]byte, error){
		hsm.KeyPepper: func(ctx context.Context, m hsmtest.Module) ([]byte, error) {
			macs, err := m.Pepper(ctx, [][]byte{[]byte("an app password")})
			return bytes.Join(macs, nil), err
		},
		hsm.KeyCode: func(ctx context.Context, m hsmtest.Module) ([]byte, error) {
			digits, err := m.TextSent(ctx, hsm.SentCode{Message: []byte("a sign-in"), Digits: 6})
			if err != nil {
				return nil, err
			}
			return digits.Reveal(), nil
		},
	}

	for key, use := range uses {
		for name, c := range map[string]struct {
			faults     int64
			isAnswered bool
		}{
			"a fault that ends before the self-test": {2, true},
			"a fault that lasts":                     {1000, false},
		} {
			t.Run(string(key)+"/"+name, func(t *testing.T) {
				ctx, k := t.Context(), swtpm.New(t)
				backend := &faultyTPM{Backend: open(t, k)}
				m := hsmtest.Start(t, rigOf(k), backend, hsm.PoolConfig{PingEvery: time.Hour})
				check(t, m.CreateWrappingKey(ctx, 1))
				sealed, err := m.GenerateClusterKey(ctx, key, 1)
				check(t, err)
				check(t, m.InstallClusterKeys(ctx, []hsm.SealedKey{sealed}))
				want, err := use(ctx, m)
				check(t, err)

				backend.faults.Store(c.faults)
				got, err := use(ctx, m)
				if isAnswered := err == nil; isAnswered != c.isAnswered || isAnswered && !bytes.Equal(got, want) {
					t.Errorf("got %x, %v; the right answer is %x", got, err, want)
				}
			})
		}
	}
}
