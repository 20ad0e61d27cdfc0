package account

import (
	"crypto/sha256"
	"slices"

	"strongroom.internal/hsm/message"
)

// TwoStepState is two-step verification, the older scheme: codes of four digits that are sent to phones, and a recovery
// key. It shares only the account's lock and budget with two-factor protection. It has its own phones, codes and
// limits. Accounts without it, and names without an account, count codes too, so that nobody can tell them apart by
// asking for one: see ENROLMENT.md.
type TwoStepState struct {
	Since  Time        `cbor:"1,keyasint,omitempty"` // when it was turned on; 0: it is off
	Phones []StepPhone `cbor:"2,keyasint,omitempty"` // at most MaxStepPhones; while it is off, one that is pending
	// Made counts the codes that were ever made. A code's number is the count at that time.
	Made uint32 `cbor:"3,keyasint,omitempty"`
	// Code is the number of the live code, To its phone and Until its end; 0: there is none.
	Code  uint32 `cbor:"4,keyasint,omitempty"`
	To    string `cbor:"5,keyasint,omitempty"`
	Until Time   `cbor:"6,keyasint,omitempty"`
	Sent  []Time `cbor:"7,keyasint,omitempty"` // the codes of the last hour, oldest first
	// KeyPepper is the version of the pepper for Key; 0: the first.
	KeyPepper uint32 `cbor:"120,keyasint,omitempty"`
	// Key is the recovery key's MAC under the pepper; empty: there is none.
	Key      []byte `cbor:"8,keyasint,omitempty"`
	KeyAt    Time   `cbor:"9,keyasint,omitempty"`
	Proved   Time   `cbor:"10,keyasint,omitempty"` // when a code or the recovery key was last right
	Imported bool   `cbor:"11,keyasint,omitempty"` // it was imported from another system
	// Wrong counts the wrong codes since Proved. The success of another credential doesn't reset it, because that
	// credential may belong to the person who guesses.
	Wrong uint8 `cbor:"12,keyasint,omitempty"`
	// KeyUsed is when the recovery key was last right; 0: not since feature level 7.
	KeyUsed Time `cbor:"13,keyasint,omitempty"`
}

// StepPhone is a phone of two-step verification, the older scheme with 4-digit codes. The newer scheme, two-factor
// protection, never uses it, and has its own [Phone].
type StepPhone struct {
	ID       string `cbor:"1,keyasint"`
	Number   string `cbor:"2,keyasint"` // as in Phone
	Label    string `cbor:"3,keyasint,omitempty"`
	Added    Time   `cbor:"4,keyasint,omitempty"`
	Verified Time   `cbor:"5,keyasint,omitempty"` // 0: it is pending
	LastUsed Time   `cbor:"6,keyasint,omitempty"` // as in Phone
}

// Masked is the number as shown to somebody who hasn't proved yet who they are.
func (p *StepPhone) Masked() string { return maskedNumber(p.Number[len(p.Number)-2:]) }

func (p *StepPhone) validate(v *validation) {
	v.checkText("phone", p.ID, 1, MaxID)
	v.check(isValidStoredNumber(p.Number), "number", "must be sealed, or E.164")
	v.checkText("label", p.Label, 0, MaxText)
	v.check(p.Added >= 0 && p.Added <= MaxTime && p.Verified >= 0 && p.Verified <= MaxTime,
		"phone", "its times are out of bounds")
}

func validateStepPhones(v *validation, list []StepPhone) {
	v.check(len(list) <= MaxStepPhones, "phones", "too many")
	for i := range list {
		phone := &list[i]
		phone.validate(v)
		v.check(!slices.ContainsFunc(list[:i], func(q StepPhone) bool {
			return q.ID == phone.ID || q.Number == phone.Number
		}), "phone", "is listed twice")
	}
}

// validateTwoStep checks the invariants of two-step verification, on which the transitions rely.
func (s *State) validateTwoStep(v *validation) {
	twoStep := &s.TwoStep
	isOn := s.Enrolment.Mode == TwoStep
	validateStepPhones(v, twoStep.Phones)
	for _, at := range []Time{twoStep.Since, twoStep.Until, twoStep.KeyAt, twoStep.KeyUsed, twoStep.Proved} {
		v.check(at >= 0 && at <= MaxTime+MaxSignInMinutes*60*1000,
			"two-step verification", "its times are out of bounds")
	}

	v.check(isOn == (twoStep.Since > 0), "two-step verification",
		"must have a start time if it is on, and none otherwise")
	for i := range twoStep.Phones {
		v.check(isOn == (twoStep.Phones[i].Verified > 0),
			"two-step verification", "is on with a pending phone, or off with a verified one")
	}

	if isOn {
		v.check(len(twoStep.Phones) > 0, "two-step verification", "is on without a phone")
	} else {
		v.check(len(twoStep.Phones) <= 1 && len(twoStep.Key) == 0 && twoStep.Proved == 0 && !twoStep.Imported,
			"two-step verification", "is off, but has fields that require it to be on")
		v.check(len(twoStep.Phones) == 0 || s.Enrolment.Mode == Unprotected && !s.Phantom,
			"two-step verification", "can't be pending")
	}

	v.check(len(twoStep.Key) == 0 || len(twoStep.Key) == MACSize, "recovery key", "its MAC must have 32 bytes")
	v.check((len(twoStep.Key) == 0) == (twoStep.KeyAt == 0), "recovery key",
		"must have a time if it exists, and none otherwise")
	v.check((twoStep.Code == 0) == (twoStep.Until == 0) && (twoStep.Code == 0) == (twoStep.To == "") &&
		twoStep.Code <= twoStep.Made,
		"two-step code", "has inconsistent or invalid fields")
	v.checkText("two-step code", twoStep.To, 0, MaxID)
	v.check(twoStep.Wrong <= MaxStepGuesses, "two-step codes", "too many were wrong")
	v.check(len(twoStep.Sent) <= MaxSendsPerPhone, "two-step codes", "too many")
}

// countersOnly returns a copy with only the counters, which outlast turning two-step verification off. So turning it
// off and on again gives no new allowance, and no code's number is used twice.
func (t *TwoStepState) countersOnly() TwoStepState {
	return TwoStepState{Made: t.Made, Sent: t.Sent, Wrong: t.Wrong}
}

// RecoveryKeyID is the id of the recovery key. An account has at most one.
const RecoveryKeyID = "recovery-key"

// StepPhone returns the phone of two-step verification (the older scheme) with this id, or the first one if id is
// empty. It returns nil if there is no such phone. To prevent user enumeration, an account without two-step
// verification and a name without an account get a decoy phone that is derived from the salt, and real is false. Don't
// write to the result.
func (s *State) StepPhone(id string) (phone *StepPhone, real bool) {
	list, real := s.stepPhonesOrDecoy()
	i := slices.IndexFunc(list, func(p StepPhone) bool { return id == "" || p.ID == id })
	if i < 0 {
		return nil, real
	}
	return &list[i], real
}

// StepPhones lists the phones of two-step verification (the older scheme) with masked numbers, for somebody who isn't
// authenticated yet. If there are none, it lists a decoy phone, so that the answer doesn't reveal whether the account
// exists or uses that scheme.
func (s *State) StepPhones() (list []PhoneOption) {
	phones, _ := s.stepPhonesOrDecoy()
	for i := range phones {
		list = append(list, PhoneOption{phones[i].ID, phones[i].Masked()})
	}
	return list
}

func (s *State) stepPhonesOrDecoy() (list []StepPhone, real bool) {
	if len(s.TwoStep.Phones) > 0 {
		return s.TwoStep.Phones, true
	}
	sum := sha256.Sum256(message.New("strongroom/phantom-step-phone/v1", string(s.Salt)))
	return []StepPhone{{
		ID: idEncoding.EncodeToString(sum[:10]), Number: "+0000000" + string([]byte{'0' + sum[10]%10, '0' + sum[11]%10}),
	}}, false
}

// hasTwoStepGuessesLeft reports whether one more wrong code is allowed. If not, codes are neither sent nor compared until the
// recovery key is right.
func (s *State) hasTwoStepGuessesLeft() bool { return s.TwoStep.Wrong < MaxStepGuesses }

// LiveStepCode returns the sequence number and the phone of the two-step code that would be accepted now. number is 0
// if there is none.
func (s *State) LiveStepCode(at Time) (number uint32, phone string) {
	if s == nil || s.TwoStep.Code == 0 || max(at, s.Time) >= s.TwoStep.Until || !s.hasTwoStepGuessesLeft() {
		return 0, ""
	}
	return s.TwoStep.Code, s.TwoStep.To
}

// clearTwoStepCode ends the live code. s is the new state.
func (s *State) clearTwoStepCode() { s.TwoStep.Code, s.TwoStep.To, s.TwoStep.Until = 0, "", 0 }

// turnOnTwoStep turns two-step verification on and marks its phones as verified. s is the new state.
func (s *State) turnOnTwoStep() {
	s.TwoStep.Since = s.Time
	s.Enrolment.Mode = TwoStep
	s.TwoStep.Phones = slices.Clone(s.TwoStep.Phones)
	for i := range s.TwoStep.Phones {
		s.TwoStep.Phones[i].Verified = s.Time
	}
}

// turnOffTwoStep turns two-step verification off, and removes its recovery key and its phones, including a pending one.
// s is the new state.
func (s *State) turnOffTwoStep() {
	s.TwoStep = s.TwoStep.countersOnly()
	if s.Enrolment.Mode == TwoStep {
		s.Enrolment.Mode = Unprotected
	}
}
