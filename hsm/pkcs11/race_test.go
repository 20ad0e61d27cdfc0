package pkcs11_test

import (
	"context"
	"crypto"
	"errors"
	"sync"
	"testing"
	"time"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/pkcs11"
)

// SoftHSM loses a key that is being made when another thread searches the token meanwhile. Without tokenObjectsMu this test
// fails each time.
func TestPingsLeaveKeysInTheMakingAlone(t *testing.T) {
	b := newToken(t).Open(t)
	defer func() { _ = b.Close() }()
	maker, err := b.OpenSession(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	pinger, err := b.OpenSession(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := maker.CreateWrappingKey(1); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
				if err := pinger.Ping(); err != nil {
					t.Error(err)
				}
			}
		}
	})
	for day := range uint32(12) {
		if _, err := maker.CreateDayKey(day); err != nil {
			t.Error(err)
		}
	}
	close(done)
	wg.Wait()
}

// A key that is only in somebody's session is not the token's: a ping that took it for that would call the module gone when
// it is destroyed.
func TestPingsOverlookKeysOfSessions(t *testing.T) {
	k := newToken(t)
	b := k.Open(t)
	defer func() { _ = b.Close() }()
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
			}
			s, err := b.OpenSession(t.Context())
			if err == nil {
				err = errors.Join(s.Ping(), s.Close())
			}
			if err != nil {
				t.Error(err)
			}
		}
	})
	for range 20 {
		check(t, k.Open(t).Close()) // it tries a throw-away wrapping key
	}
	close(done)
	wg.Wait()
}

// All nodes make a transport key at the start of a rotation. Their TLS handshakes and codes must not wait for that.
func TestTransportKeyHoldsUpNoKeyInUse(t *testing.T) {
	m := newToken(t).start(t)
	check(t, m.CreateWrappingKey(t.Context(), 1))
	_, err := m.CreateNodeKey(t.Context(), hsm.KeyIdentity)
	check(t, err)
	useKeys := func() {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		signer, err := m.Signer(ctx, hsm.KeyIdentity)
		check(t, err)
		_, err = signer.Sign(nil, make([]byte, 32), crypto.SHA256)
		check(t, err)
		place := hsm.Binding{Tenant: "t", Account: "a", Credential: "c", Version: 1}
		sealed, _, err := m.GenerateSeed(ctx, place, hsm.SHA1, nil)
		check(t, err)
		_, err = m.MAC(ctx, []hsm.Evaluation{{Binding: place, Seed: sealed, Messages: [][]byte{{1}}}})
		check(t, err)
	}
	useKeys()
	_, err = m.CreateTransportKey(t.Context())
	check(t, err)
	defer pkcs11.BlockSearches()()
	useKeys()
}
