package account

import (
	"crypto/sha256"
	"encoding/base32"
	"slices"

	"strongroom.internal/hsm/message"
)

// Phone is a phone number. It receives codes for sign-ins once it is verified.
type Phone struct {
	ID     string `cbor:"1,keyasint"`
	Number string `cbor:"2,keyasint"` // from SealNumber; never in a log entry
	Label  string `cbor:"3,keyasint,omitempty"`
	Added  Time   `cbor:"4,keyasint"`
	// Verified is when a code that was sent to it was typed; 0: it is pending.
	Verified Time `cbor:"5,keyasint,omitempty"`
	// Code is the number of the code that would verify it, and CodeAt the time when it was made; 0: none. Pending
	// phones only.
	Code   uint32 `cbor:"6,keyasint,omitempty"`
	CodeAt Time   `cbor:"7,keyasint,omitempty"`
	// LastUsed is when a code that was sent to it was last right; 0: not since feature level 7.
	LastUsed Time `cbor:"8,keyasint,omitempty"`
}

func (p *Phone) validate(v *validation) {
	v.checkText("phone", p.ID, 1, MaxID)
	v.check(isValidStoredNumber(p.Number), "number", "must be sealed, or E.164")
	v.checkText("label", p.Label, 0, MaxText)
}

// isE164 accepts a plus sign and 7 to 15 digits, the first of which isn't 0 (ITU-T E.164, Section 6). The node
// checks whether the number can exist.
func isE164(s string) bool {
	if len(s) < 8 || len(s) > 16 || s[0] != '+' || s[1] == '0' {
		return false
	}
	for i := 1; i < len(s); i++ {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return true
}

// Masked is the number as shown to somebody who hasn't proved yet who they are: only its last two digits, which tell
// neither its length nor its country.
func (p *Phone) Masked() string { return maskedNumber(p.Number[len(p.Number)-2:]) }

func maskedNumber(last string) string { return "•••• •• " + last }

// Phone returns the phone with this id, or nil. Don't write to the result.
func (s *State) Phone(id string) *Phone {
	if i := s.phoneIndex(id); i >= 0 {
		return &s.Phones[i]
	}
	return nil
}

func (s *State) phoneIndex(id string) int {
	if s == nil {
		return -1
	}
	return slices.IndexFunc(s.Phones, func(p Phone) bool { return p.ID == id })
}

// VerifiedPhones counts the verified phones.
func (s *State) VerifiedPhones() (count int) {
	for i := range s.Phones {
		if s.Phones[i].Verified != 0 {
			count++
		}
	}
	return count
}

// phoneOrPhantom returns the phone with this id, or nil. For a name without an account, it looks at the decoy from
// phantomPhone.
func (s *State) phoneOrPhantom(id string) *Phone {
	if !s.Phantom {
		return s.Phone(id)
	}
	if phantom, _ := s.phantomPhone(); phantom != id {
		return nil
	}
	return &Phone{ID: id, Number: "phantom", Verified: s.Time}
}

// phantomPhone is the phone that a name without an account pretends to have. It is derived from the salt, so that it is
// always the same and can't be told from a real one.
func (s *State) phantomPhone() (id, masked string) {
	sum := sha256.Sum256(message.New("strongroom/phantom-phone/v1", string(s.Salt)))
	last := []byte{'0' + sum[10]%10, '0' + sum[11]%10}
	return idEncoding.EncodeToString(sum[:10]), maskedNumber(string(last))
}

// idEncoding is the encoding of ids: 80 bits make 16 characters.
var idEncoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// HasNumber reports whether a phone has this sealed number.
func (s *State) HasNumber(sealed string) bool {
	return s != nil && (slices.ContainsFunc(s.Phones, func(p Phone) bool { return p.Number == sealed }) ||
		slices.ContainsFunc(s.TwoStep.Phones, func(p StepPhone) bool { return p.Number == sealed }))
}

// PhoneOption is a phone as shown to somebody who hasn't proved yet who they are.
type PhoneOption struct {
	ID     string
	Masked string
}
