package account

import (
	"slices"
	"strings"
)

// Channels holds an account's counters and recent history for sign-ins: the codes that were sent to its devices and
// phones, denials, unanswered prompts, and the MAC of the last refused password with a code.
type Channels struct {
	// Made counts the codes that were ever made. A code's number is the count at that time. Made also changes when a
	// live code is withdrawn, because evaluations depend on it.
	Made uint32 `cbor:"1,keyasint,omitempty"`
	// Sent are the codes of the last hour, oldest first.
	Sent []Sent `cbor:"2,keyasint,omitempty"`
	// Repeat and RepeatAt are the MAC and the time of the last refused text (a password with a code after it).
	Repeat   []byte `cbor:"3,keyasint,omitempty"` // a MAC under the pepper
	RepeatAt Time   `cbor:"4,keyasint,omitempty"`
	// RepeatEntry is the index of the log entry that refused Repeat.
	RepeatEntry int64 `cbor:"5,keyasint,omitempty"`
	// Denied are the times of the last QuietAfter denials, oldest first. They are kept apart from the sign-ins, which
	// make room for new ones: otherwise somebody who begins many sign-ins could make the account forget them.
	Denied []Time `cbor:"6,keyasint,omitempty"`
	// Unanswered are the newest prompts that nobody has answered, oldest first.
	Unanswered []Prompt `cbor:"7,keyasint,omitempty"`
}

// Sent is one code that was sent to a number.
type Sent struct {
	Number uint64 `cbor:"1,keyasint"` // a digest; removing a phone and adding it again gives no new allowance
	Time   Time   `cbor:"2,keyasint"`
}

func (c *Channels) validate(v *validation) {
	v.check(len(c.Sent) <= MaxSendsPerAccount, "sent", "too many")
	v.check(len(c.Denied) <= QuietAfter, "denied", "too many")
	v.check(len(c.Unanswered) <= MaxPrompts, "prompts", "too many")
	v.check(c.RepeatEntry >= 0, "repeat", "has a negative entry")
	v.check(len(c.Repeat) == 0 || len(c.Repeat) == RepeatSize, "repeat", "must have 16 bytes")
}

// recordDenial remembers that a sign-in is denied now. c must belong to the new state.
func (c *Channels) recordDenial(now Time) {
	kept := c.Denied
	if len(kept) == QuietAfter {
		kept = kept[1:]
	}
	c.Denied = append(slices.Clone(kept), now)
}

// forgetDenial forgets a denial that was a mistake. c must belong to the new state.
func (c *Channels) forgetDenial(at Time) {
	if i := slices.Index(c.Denied, at); i >= 0 {
		c.Denied = slices.Delete(slices.Clone(c.Denied), i, i+1)
		if len(c.Denied) == 0 {
			c.Denied = nil
		}
	}
}

// hasTooManyDenials reports that so many sign-ins were denied recently that the devices get no more prompts. That defends
// against MFA fatigue. Codes from a device's settings and from phones still work.
func (s *State) hasTooManyDenials(now Time) bool {
	denied := s.Channels.Denied
	return len(denied) == QuietAfter && now-denied[0] < QuietFor
}

// Prompt is a sign-in of which the devices were told, and that nobody has answered. Prompts are kept apart from the sign-ins, so
// that cancelling or displacing a sign-in earns no new prompt.
type Prompt struct {
	SignIn  string `cbor:"1,keyasint"`
	Time    Time   `cbor:"2,keyasint"`
	IsReset bool   `cbor:"3,keyasint,omitempty"`
}

// markPromptAnswered stops counting a sign-in's prompt as unanswered, after it was allowed, denied or verified. c must
// belong to the new state.
func (c *Channels) markPromptAnswered(signInID string) {
	c.Unanswered = copyWithout(c.Unanswered, func(p Prompt) bool { return p.SignIn == signInID })
}

// LiveCode identifies a sent code that would be accepted now. It has the device or phone that received the code (the
// channel), and the code's sequence number, which the account never uses again.
type LiveCode struct {
	Channel string `cbor:"1,keyasint"`
	N       uint32 `cbor:"2,keyasint"`
}

// Prefixes of channels. A channel names where a code is delivered: to a device that allowed the sign-in, or to a phone.
const (
	devicePrefix = "device/"
	phonePrefix  = "phone/"
)

// DeviceChannel returns the name that identifies a trusted device as the recipient of a sign-in code.
func DeviceChannel(credential string) string { return devicePrefix + credential }

// PhoneChannel returns the name that identifies a phone as the recipient of a sign-in code.
func PhoneChannel(phone string) string { return phonePrefix + phone }

// CodeDigits is the length of codes that are pushed and sent.
const CodeDigits = 6

// credentialOfChannel returns the id of the device or phone in a name from DeviceChannel or PhoneChannel. If it is
// given a credential's id instead, it returns that id unchanged.
func credentialOfChannel(channel string) string {
	return strings.TrimPrefix(strings.TrimPrefix(channel, devicePrefix), phonePrefix)
}

// Live lists the live codes with which an attempt is compared: those of one sign-in, or of all open ones if signInID is
// empty.
func (s *State) Live(signInID string, now Time) (live []SignInCode) {
	if s == nil {
		return nil
	}
	now = max(now, s.Time)
	for i := range s.SignIns {
		signIn := &s.SignIns[i]
		if signIn.Open(now) && (signInID == "" || signIn.ID == signInID) {
			for _, code := range signIn.Codes {
				live = append(live, SignInCode{signIn.ID, code})
			}
		}
	}
	return live
}

// SignInCode is a live code with its sign-in.
type SignInCode struct {
	SignIn string
	LiveCode
}

// signInIndexOfCode finds the open sign-in that has this live code: the named one, or any if signInID is empty.
func (s *State) signInIndexOfCode(signInID string, match LiveCode, now Time) int {
	for i := range s.SignIns {
		signIn := &s.SignIns[i]
		if signIn.Open(now) && (signInID == "" || signIn.ID == signInID) && match.N != 0 &&
			signIn.Code(match.Channel) == match.N {
			return i
		}
	}
	return -1
}

// countLiveCodes counts the live codes of one sign-in, or of all if signInID is empty.
func (s *State) countLiveCodes(signInID string, now Time) (count uint32) {
	for i := range s.SignIns {
		if signIn := &s.SignIns[i]; signIn.Open(now) && (signInID == "" || signIn.ID == signInID) {
			count += uint32(len(signIn.Codes))
		}
	}
	return count
}

// revokeChannelCodes removes the codes of a channel whose device or phone is no longer trusted. s is the new state.
func (s *State) revokeChannelCodes(channel string) {
	for i := range s.SignIns {
		if s.SignIns[i].Code(channel) != 0 {
			signIn := s.cloneSignIn(i)
			signIn.Codes = slices.DeleteFunc(signIn.Codes, func(l LiveCode) bool { return l.Channel == channel })
			s.Channels.Made++ // evaluations that are under way looked at a code that is dead
		}
	}
}
