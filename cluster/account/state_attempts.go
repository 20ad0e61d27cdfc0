package account

import (
	"bytes"
	"slices"
)

// Attempts is what an account remembers of the failed attempts since the last success. DESIGN.md has the arithmetic.
type Attempts struct {
	Failures uint32 `cbor:"1,keyasint,omitempty"` // consecutive; app passwords don't count
	Charge   uint32 `cbor:"2,keyasint,omitempty"` // sum of their costs, in units of Budget
	Delays   uint32 `cbor:"3,keyasint,omitempty"` // number of delays imposed so far
	Last     Time   `cbor:"4,keyasint,omitempty"` // of the last failure
	// RetryAt is when the next attempt is allowed. Until a success it only ever moves forward.
	RetryAt Time `cbor:"5,keyasint,omitempty"`
}

// resetFailures ends a series of failures. s is the new state.
func (s *State) resetFailures() { s.Attempts, s.WrongTexts, s.Throttled = Attempts{}, nil, 0 }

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

// OtherKeysOfWrongTexts lists the key versions, other than except, under which the account stores MACs of wrong codes.
func (s *State) OtherKeysOfWrongTexts(except uint32) (keys []uint32) {
	if s == nil {
		return nil
	}
	for _, wrong := range s.WrongTexts {
		if wrong.Key != except && !slices.Contains(keys, wrong.Key) {
			keys = append(keys, wrong.Key)
		}
	}
	return keys
}

// Refused counts attempts that were refused without comparing a code: attempts on a locked account, and repetitions of
// input that was refused a moment ago. When somebody guesses, or a program has saved a wrong password or code, they
// come by the thousand, and an entry for each would fill the log. So only the first one has a log entry. Those that
// follow within CoalesceFor are only counted, and the account's next entry says how many there were and how many MACs
// were computed for them. No decision depends on these counts.
type Refused struct {
	Since Time   `cbor:"1,keyasint,omitempty"` // time of the entry under which the next ones are counted; 0: none
	Entry int64  `cbor:"2,keyasint,omitempty"` // index of that entry
	Count uint32 `cbor:"3,keyasint,omitempty"` // attempts that are in no entry yet
	MACs  uint32 `cbor:"4,keyasint,omitempty"` // that were computed for them

	Unlogged UnloggedRefusals `cbor:"205,keyasint,omitzero"`
}

// countAttempt counts a refused attempt that gets no log entry of its own.
func (r *Refused) countAttempt(macs uint32) {
	if r.Count < 1<<32-2 {
		r.Count++
	}
	r.MACs = min(r.MACs, 1<<31) + min(macs, 1<<20)
}

// UnloggedRefusals counts, by reason, the refused attempts that have no log entry yet, from levelSignInFacts on. They
// are summed up in the log after the account's next entry, or by CountRefusals if none comes.
type UnloggedRefusals struct {
	Due         Time   `cbor:"1,keyasint,omitempty"` // when the leader proposes CountRefusals; 0: there are none
	Locked      uint32 `cbor:"2,keyasint,omitempty"`
	Repeated    uint32 `cbor:"3,keyasint,omitempty"`
	Application string `cbor:"4,keyasint,omitempty"` // empty unless all of them name the same one
}

func (u *UnloggedRefusals) add(outcome Outcome, application string, now Time) {
	if u.Due == 0 {
		u.Due, u.Application = now+CoalesceFor, application
	} else if u.Application != application {
		u.Application = ""
	}

	if outcome == Locked {
		u.Locked++
	} else {
		u.Repeated++
	}
}

// RefusalsDue returns when the account's unlogged refused attempts must be summed up in the log, or 0 if there are
// none. s may be nil.
func (s *State) RefusalsDue() Time {
	if s == nil {
		return 0
	}
	return s.Refused.Unlogged.Due
}
