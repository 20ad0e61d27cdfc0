package account

import "slices"

// This file has what only the data of an earlier release needs.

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
