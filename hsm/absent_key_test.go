package hsm

import (
	"crypto"
	"errors"
	"testing"
)

// failingLookup is a session in which each search for a public key ends with an error.
type failingLookup struct {
	Session
	err error
}

func (s failingLookup) PublicKey(KeyName) (crypto.PublicKey, error) { return nil, s.err }

func TestLostSessionDoesNotMakeAnAbsentKeyRequired(t *testing.T) {
	var p Pool
	if err := p.testNodeKey(failingLookup{err: ErrSession}, KeyLog); !errors.Is(err, ErrSession) {
		t.Errorf("in the lost session: %v", err)
	}
	if err := p.testNodeKey(failingLookup{err: ErrNoKey}, KeyLog); err != nil {
		t.Errorf("in the next session, a key that the module never had gives: %v", err)
	}
}
