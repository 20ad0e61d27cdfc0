package pkcs11_test

import (
	"errors"
	"sync"
	"testing"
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
