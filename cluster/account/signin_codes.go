package account

import (
	"crypto/sha256"
	"slices"

	"strongroom.internal/hsm/message"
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

// recordSendIfAllowed applies the rate limits for codes to a number. It records a code that is sent now, or returns the time
// from which one is allowed. s is the new state.
func (s *State) recordSendIfAllowed(policy Policy, number string) (retryAt Time, ok bool) {
	recent := s.Channels.Sent
	for len(recent) > 0 && s.Time-recent[0].Time >= SendsWithin {
		recent = recent[1:]
	}

	who := digest(number)
	var same []Sent
	for _, sent := range recent {
		if sent.Number == who {
			same = append(same, sent)
		}
	}
	if len(recent) >= policy.sendsPerAccount() {
		retryAt = recent[len(recent)-policy.sendsPerAccount()].Time + SendsWithin
	}
	if len(same) >= policy.sendsPerPhone() {
		retryAt = max(retryAt, same[len(same)-policy.sendsPerPhone()].Time+SendsWithin)
	}
	if len(same) > 0 {
		retryAt = max(retryAt, same[len(same)-1].Time+policy.sendCooldown())
	}

	if retryAt > s.Time {
		return retryAt, false
	}
	s.Channels.Sent = append(slices.Clone(recent), Sent{who, s.Time})
	return 0, true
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

// CodeMessage is the message for a code: code = truncate(HMAC(code key, message)), RFC 4226, Section 5.3. It is the
// domain string and SHA-256 over tenant, account, sign-in, channel and the number as eight bytes, high byte first, each
// after its length in four bytes. The hash gives all messages the same length, because modules require that of messages
// that they MAC together. The sign-in is empty for the code that verifies a phone.
func CodeMessage(tenant, account, signInID, channel string, number uint32) []byte {
	sum := sha256.Sum256(message.New(tenant, account, signInID, channel, message.Uint64(uint64(number))))
	return append([]byte(codeDomain), sum[:]...)
}

const codeDomain = "strongroom/code/v1"
