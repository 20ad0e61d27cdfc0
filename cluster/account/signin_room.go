package account

import (
	"cmp"
	"slices"
)

// makeRoomForSignIn frees a slot for a new sign-in. It drops the sign-ins that ended long ago. If that isn't enough, it
// drops the one that ended first, or else an open one, which it returns. ok is false if the feature level doesn't allow
// evicting an open one. Password resets have MaxResets slots of their own, and never take those of others. s is the new
// state.
func (s *State) makeRoomForSignIn(policy Policy, purpose Purpose) (displaced *SignIn, ok bool) {
	kept := slices.DeleteFunc(slices.Clone(s.SignIns), func(x SignIn) bool { return s.Time-x.Expires >= KeepSignIns })
	isReset, places := purpose == ForPasswordReset, MaxSignIns
	if isReset {
		places = MaxResets
	}
	var rivals []SignIn
	for _, signIn := range kept {
		if (signIn.Purpose == ForPasswordReset) == isReset {
			rivals = append(rivals, signIn)
		}
	}

	if len(rivals) < places {
		s.SignIns = kept
		return nil, true
	}

	if policy.Level >= levelSignInsMakeRoom {
		rivals = withoutNewestProofs(rivals, min(maxKeptProofs, places-1), s.Time-policy.maxProofAge())
	}
	leaving := earliestEndedSignIn(rivals, s.Time)
	if leaving == nil {
		displaced = s.chooseSignInToDisplace(policy, purpose, rivals)
		leaving = displaced
	}

	if leaving == nil {
		return nil, false
	}
	s.SignIns = slices.DeleteFunc(kept, func(x SignIn) bool { return x.ID == leaving.ID })
	return displaced, true
}

// withoutNewestProofs returns the candidates for eviction: list without the count sign-ins that were verified last, of
// those verified after the given time. Otherwise, if the rest are abandoned sign-ins, a new one would evict the step-up
// that the owner has just made.
func withoutNewestProofs(list []SignIn, count int, after Time) []SignIn {
	proofs := copyWithout(list, func(x SignIn) bool { return x.End != Verified || x.Ended <= after })
	slices.SortStableFunc(proofs, func(x, y SignIn) int { return cmp.Compare(x.Ended, y.Ended) })
	newest := proofs[max(0, len(proofs)-count):]
	return copyWithout(list, func(signIn SignIn) bool {
		return slices.ContainsFunc(newest, func(proof SignIn) bool { return proof.ID == signIn.ID })
	})
}

// earliestEndedSignIn returns the sign-in that ended or expired first, or nil if all are open.
func earliestEndedSignIn(list []SignIn, now Time) (first *SignIn) {
	for i := range list {
		if signIn := &list[i]; !signIn.Open(now) && (first == nil || signIn.endTime() < first.endTime()) {
			first = signIn
		}
	}
	return first
}

// chooseSignInToDisplace returns the open sign-in to evict for a new one, or nil if none may be evicted. It picks the
// oldest of the purpose that has the most, so that abandoned prompts in a browser don't end a sign-in to a VPN.
func (s *State) chooseSignInToDisplace(policy Policy, purpose Purpose, open []SignIn) *SignIn {
	if policy.Level < levelSignInsMakeRoom {
		i := slices.IndexFunc(open, func(x SignIn) bool { return x.Purpose == ForLegacy })
		if policy.Level < levelLegacySignInsMakeRoom || purpose != ForLegacy || i < 0 ||
			len(s.devicesToNotify(&SignIn{})) > 0 {
			return nil
		}
		return &open[i]
	}
	var places [len(purposeNames)]int
	for _, signIn := range open {
		places[signIn.Purpose]++
	}
	most := slices.Max(places[:])
	return &open[slices.IndexFunc(open, func(x SignIn) bool { return places[x.Purpose] == most })]
}
