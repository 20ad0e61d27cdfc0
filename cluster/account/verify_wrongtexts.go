package account

import (
	"bytes"
	"slices"
)

// WrongText records the MAC of a code, or of a password with a code, that was refused and counted towards the lockout
// since the last success. A VPN client that has saved such a text sends it again for days, and that is not a new guess.
// So a repetition is refused without being counted. It is refused even if the code has become right: otherwise each new
// time step would make it a free guess.
type WrongText struct {
	MAC     []byte  `cbor:"1,keyasint"`
	Outcome Outcome `cbor:"2,keyasint"`
	Entry   int64   `cbor:"3,keyasint"`           // index of the entry about it
	Key     uint32  `cbor:"4,keyasint,omitempty"` // of the MAC: see Command.TypedKey
}

func (s *State) validateWrongTexts(v *validation) {
	v.check(len(s.WrongTexts) <= MaxWrongTexts, "wrong texts", "too many")
	for _, wrong := range s.WrongTexts {
		v.check(len(wrong.MAC) == RepeatSize && wrong.Entry >= 0, "wrong text", "must have 16 bytes and an entry")
	}
}

func (s *State) wrongTextIndex(mac []byte) int {
	return slices.IndexFunc(s.WrongTexts, func(w WrongText) bool { return bytes.Equal(w.MAC, mac) })
}

// Repeated reports whether repeat is the MAC of a typed code or password that was already refused. Such a text is
// refused again without a comparison.
func (s *State) Repeated(repeat []byte, now Time) bool {
	if s == nil || len(repeat) == 0 {
		return false
	}
	channels := &s.Channels
	return s.wrongTextIndex(repeat) >= 0 ||
		bytes.Equal(repeat, channels.Repeat) && max(now, s.Time)-channels.RepeatAt < RepeatFor
}

// lacksRepeatMAC reports whether the node has omitted the MAC of the typed code although the account remembers wrong
// ones, so that a repetition can't be recognised.
func (s *State) lacksRepeatMAC(repeat []byte) bool { return len(repeat) == 0 && len(s.WrongTexts) > 0 }

// needsRepeatMAC reports whether the node has omitted the MAC of a typed code because it took the code for right,
// although the code has been used up since. The node must then evaluate the attempt again, with the MAC. Otherwise the
// code isn't remembered as refused, and its next repetition counts towards the lockout too.
func (s *State) needsRepeatMAC(policy Policy, repeat []byte, matches []Match) bool {
	isAcceptable := func(m Match) bool { return s.Acceptable(m, "") }
	return policy.Level >= levelSpentCodeCountsOnce && len(repeat) == 0 && !slices.ContainsFunc(matches, isAcceptable)
}

// refuseRepeatedText refuses a code or password that was refused before, without counting it towards the lockout. The
// result refers to the first refusal's log entry. The text becomes the newest of those remembered, so that typos don't
// push it out.
func refuseRepeatedText(prev *State, repeat []byte, macs uint32) Decision {
	next := *prev
	next.Refused.countAttempt(macs)
	i := prev.wrongTextIndex(repeat)
	if i < 0 { // before feature level 4, only the last text after a password is remembered
		return Decision{Result: Result{Outcome: Wrong, Entry: prev.Channels.RepeatEntry}, Next: &next}
	}
	wrong := prev.WrongTexts[i]
	next.WrongTexts = append(slices.Delete(slices.Clone(prev.WrongTexts), i, i+1), wrong)
	return Decision{Result: Result{Outcome: wrong.Outcome, Entry: wrong.Entry}, Next: &next}
}

// recordWrongCode returns the decision that stores and logs a failed attempt. It also remembers a MAC of what was
// typed, so that a repetition doesn't count towards the lockout again.
func recordWrongCode(policy Policy, next *State, cmd *Command, result verdict, repeat []byte) Decision {
	decision := saveAndRemember(next, cmd, result)
	if policy.Level >= levelWrongCodeCountsOnce && len(repeat) > 0 {
		kept := next.WrongTexts[max(0, len(next.WrongTexts)+1-MaxWrongTexts):]
		next.WrongTexts = append(slices.Clone(kept), WrongText{
			MAC: repeat, Outcome: result.outcome, Key: cmd.TypedKey(),
		})
		decision.wrongText = repeat
	}
	return decision
}
