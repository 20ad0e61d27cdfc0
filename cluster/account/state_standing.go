package account

import (
	"cmp"
	"crypto/sha256"

	"strongroom.internal/hsm/message"
)

// Standing is what an account remembers, from LevelPermits on, of the changes that decide whether its password is enough.
type Standing struct {
	// HadFactor is true from the first factor until two-factor is turned off. Losing every factor doesn't clear it.
	HadFactor bool  `cbor:"1,keyasint,omitempty"`
	TurnedOff Stamp `cbor:"2,keyasint,omitzero"` // when two-factor was last turned off
	Resumed   Stamp `cbor:"3,keyasint,omitzero"` // when the account was last resumed
}

// Stamp orders the changes in a Standing, also across restores. It isn't a time, because clocks get corrected.
type Stamp struct {
	Epoch uint32 `cbor:"1,keyasint,omitempty"`
	Count uint64 `cbor:"2,keyasint,omitempty"`
}

func (x Stamp) isAfter(other Stamp) bool {
	return cmp.Or(cmp.Compare(x.Epoch, other.Epoch), cmp.Compare(x.Count, other.Count)) > 0
}

// presentStamp returns a stamp that none of the account's changes is after.
func (s *State) presentStamp() Stamp {
	return Stamp{Epoch: s.Epoch, Count: max(s.Standing.TurnedOff.Count, s.Standing.Resumed.Count)}
}

// nextStamp returns the stamp for a new change. It is after that of every earlier Mark.
func (s *State) nextStamp() Stamp {
	stamp := s.presentStamp()
	stamp.Count++
	return stamp
}

// Mark is what a front-end keeps with its user: whether the account had a factor, or was suspended, at some point. A
// cluster can't know what a restore has lost, or that it is the wrong cluster. With the mark, it can. The zero value
// is a new user's.
type Mark struct {
	Account     [8]byte // tells the account from others of the same name
	At          Stamp
	HadFactor   bool
	IsSuspended bool
}

func (s *State) markIdentity() [8]byte {
	sum := sha256.Sum256(message.New("strongroom/mark/v1", string(s.Salt)))
	return [8]byte(sum[:8])
}
