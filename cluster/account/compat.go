package account

import (
	"slices"
)

// This file has what only the data of an earlier release needs.

// SealPhones encrypts the phone numbers that an earlier release stored in clear. A node proposes it by itself.
//
// The command carries the account's keys instead of the encrypted numbers, so that no node can substitute a different
// number. The keys stay in Raft's log until it is truncated, as the numbers did.
type SealPhones struct {
	Keys [][]byte `cbor:"1,keyasint"`
}

func (*SealPhones) operationName() string { return "seal-phones" }

func (q *SealPhones) validate(v *validation) {
	v.check(len(q.Keys) == 2 && len(q.Keys[0]) == MACSize && len(q.Keys[1]) == MACSize, "keys", "must be two of 32 bytes")
}

func (*SealPhones) fingerprint() (kind uint8, about uint64) { return requestSealPhones, 0 }

func (q *SealPhones) decide(_ Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	next.Phones, next.TwoStep.Phones = slices.Clone(prev.Phones), slices.Clone(prev.TwoStep.Phones)
	next.Channels.Sent = slices.Clone(prev.Channels.Sent)
	result := verdict{outcome: NotFound}
	for _, number := range next.unsealedNumbers() {
		sealed := SealNumber(q.Keys, *number)
		for i := range next.Channels.Sent {
			if sent := &next.Channels.Sent[i]; sent.Number == digest(*number) {
				sent.Number = digest(sealed)
			}
		}
		*number, result.outcome = sealed, Done
	}
	return saveAndRemember(next, cmd, result)
}

func (s *State) unsealedNumbers() (list []*string) {
	for i := range s.Phones {
		if number := &s.Phones[i].Number; !isSealed(*number) {
			list = append(list, number)
		}
	}
	for i := range s.TwoStep.Phones {
		if number := &s.TwoStep.Phones[i].Number; !isSealed(*number) {
			list = append(list, number)
		}
	}
	return list
}

// HasClearNumbers reports whether the account still has an unencrypted phone number for SealPhones to seal.
func (s *State) HasClearNumbers() bool { return s != nil && len(s.unsealedNumbers()) > 0 }
