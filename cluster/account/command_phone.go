package account

import (
	"slices"

	"strongroom.internal/hsm/message"
)

// AddPhone adds a phone number. It is pending until somebody types the code that is sent to it. If the account has the
// number already, the outcome is Exists, with the phone's id, and the time to confirm a pending phone starts again. The
// owner's proof is checked first, so that a stranger can't learn from Exists whether a guessed number is right.
type AddPhone struct {
	Phone   Phone  `cbor:"1,keyasint"` // ID, Number and Label
	SignIn  string `cbor:"2,keyasint,omitempty"`
	Guarded bool   `cbor:"34,keyasint,omitempty"` // as in Enrol
}

func (*AddPhone) operationName() string { return "add-phone" }

func (q *AddPhone) validate(v *validation) {
	q.Phone.validate(v)
	v.checkNewNumber(q.Phone.Number)
	v.check(q.Phone.LastUsed == 0, "phone", "is new, so it can't have been used")
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (q *AddPhone) fingerprint() (kind uint8, about uint64) {
	return requestAddPhone, digest(q.Phone.Number, q.Phone.Label)
}

// ImportPhones adds phones that another system has verified. Without Phones, it turns those of an imported two-step
// verification into such phones, and ends that scheme with its recovery key. It needs Policy.AllowTwoStepImport.
type ImportPhones struct {
	Phones []Phone `cbor:"1,keyasint,omitempty"` // ID, Number and Label
	SignIn string  `cbor:"2,keyasint,omitempty"` // as in AddPhone
}

func (q *ImportPhones) operationName() string {
	if len(q.Phones) == 0 {
		return "convert-phones"
	}
	return "import-phones"
}

func (q *ImportPhones) validate(v *validation) {
	v.check(len(q.Phones) <= MaxStepPhones, "phones", "too many")
	for i, phone := range q.Phones {
		phone.validate(v)
		v.checkNewNumber(phone.Number)
		isNew := phone == Phone{ID: phone.ID, Number: phone.Number, Label: phone.Label}
		v.check(isNew, "phone", "is new, so its times and usage fields must be empty")

		isSame := func(other Phone) bool { return other.ID == phone.ID || other.Number == phone.Number }
		v.check(!slices.ContainsFunc(q.Phones[:i], isSame), "phone", "is listed twice")
	}
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (q *ImportPhones) fingerprint() (kind uint8, about uint64) {
	parts := []string{q.operationName()}
	for _, phone := range q.Phones {
		parts = append(parts, phone.Number, phone.Label)
	}
	return requestImportPhones, digest(parts...)
}

// EditPhone changes or removes a phone. For the last verified one, see canRemoveLastPhone.
type EditPhone struct {
	Phone  string `cbor:"1,keyasint"`
	Remove bool   `cbor:"2,keyasint,omitempty"`
	Label  string `cbor:"3,keyasint,omitempty"`
	// Position is its new place in the list, from 0. A position past the end is the last place.
	Position uint8  `cbor:"4,keyasint,omitempty"`
	SignIn   string `cbor:"5,keyasint,omitempty"`  // verified recently, if that is required
	Guarded  bool   `cbor:"34,keyasint,omitempty"` // as in AddPhone; for removing a phone
}

func (q *EditPhone) operationName() string {
	if q.Remove {
		return "remove-phone"
	}
	return "edit-phone"
}

func (q *EditPhone) validate(v *validation) {
	v.checkText("phone", q.Phone, 1, MaxID)
	v.checkText("label", q.Label, 0, MaxText)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (q *EditPhone) fingerprint() (kind uint8, about uint64) {
	return requestEditPhone, digest(q.Phone, q.operationName(), q.Label, message.Uint64(uint64(q.Position)))
}

// SendPhone sends a code to a pending phone.
type SendPhone struct {
	Phone string `cbor:"1,keyasint"`
	Voice bool   `cbor:"2,keyasint,omitempty"`
}

func (*SendPhone) operationName() string { return "send-phone-code" }

func (q *SendPhone) validate(v *validation) { v.checkText("phone", q.Phone, 1, MaxID) }

func (q *SendPhone) fingerprint() (kind uint8, about uint64) {
	return requestSendPhone, digest(q.Phone)
}

// VerifyPhone is one attempt with the code that was sent to a pending phone. It is charged like any other attempt.
type VerifyPhone struct {
	Phone     string `cbor:"1,keyasint"`
	Code      uint32 `cbor:"2,keyasint"` // the Phone.Code that was evaluated
	Evaluated bool   `cbor:"3,keyasint"`
	Matched   bool   `cbor:"4,keyasint,omitempty"`
	MACs      uint32 `cbor:"5,keyasint"`
	// Protect turns protection on in the same step. If that isn't possible, the phone isn't verified either.
	Protect *Protect `cbor:"6,keyasint,omitempty"`
}

func (*VerifyPhone) operationName() string { return "verify-phone" }

func (q *VerifyPhone) validate(v *validation) {
	v.checkText("phone", q.Phone, 1, MaxID)
	if q.Protect != nil {
		q.Protect.validate(v)
	}
}

func (q *VerifyPhone) fingerprint() (kind uint8, about uint64) {
	if q.Protect != nil {
		return requestVerifyPhone, digest(q.Phone, message.Uint64(q.Protect.digest()))
	}
	return requestVerifyPhone, digest(q.Phone)
}

func (q *VerifyPhone) macCount() uint32 { return q.MACs }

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
