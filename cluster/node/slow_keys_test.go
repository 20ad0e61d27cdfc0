package node

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"testing"
	"testing/synctest"
	"time"

	"strongroom.internal/hsm"
)

// slowChip does one thing at a time, and needs five seconds for a key.
type slowChip struct {
	hsm.Backend
	busy chan struct{}
}

func (slowChip) Limits() hsm.Limits { return hsm.Limits{} }
func (slowChip) Close() error       { return nil }
func (slowChip) Recover(context.Context) error {
	return hsm.ErrGone
}

func (c slowChip) OpenSession(context.Context) (hsm.Session, error) {
	return slowSession{busy: c.busy}, nil
}

type slowSession struct {
	hsm.Session
	busy chan struct{}
}

func (slowSession) Close() error { return nil }

// ImportSeed fails as it does without a wrapping key, so there is no self-test.
func (slowSession) ImportSeed(hsm.Binding, hsm.Hash, *hsm.Secret) (hsm.SealedSeed, error) {
	return hsm.SealedSeed{}, hsm.ErrNoKey
}

func (s slowSession) Ping() error {
	s.busy <- struct{}{}
	<-s.busy
	return nil
}

func (s slowSession) CreateNodeKey(hsm.KeyName) (crypto.PublicKey, error) {
	s.busy <- struct{}{}
	<-time.After(5 * time.Second)
	<-s.busy
	return make(ed25519.PublicKey, ed25519.PublicKeySize), nil
}

func TestSlowChipMakesTheKeysOfANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := hsm.NewPool(slowChip{busy: make(chan struct{}, 1)}, hsm.PoolConfig{Patient: true})
		defer pool.Close()
		if err := pool.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := createNodeKeys(t.Context(), pool); err != nil {
			t.Error(err)
		}
	})
}
