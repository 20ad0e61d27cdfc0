package account

import (
	"strings"
	"unicode"
)

// Create makes an account. If the account exists, nothing changes and the outcome is Exists.
type Create struct {
	Class string `cbor:"1,keyasint,omitempty"` // the account's class, for policy: see Enrolment
	// Person links a new account to a person in the directory. If another account has that person's id, no account is
	// created.
	Person *SetPerson `cbor:"2,keyasint,omitempty"`
}

func (*Create) operationName() string { return "create-account" }

func (q *Create) validate(v *validation) {
	v.check(isValidClass(q.Class), "class", "must consist of lower-case letters, digits and hyphens")
	if q.Person != nil {
		q.Person.validate(v)
	}
}

func (q *Create) fingerprint() (kind uint8, about uint64) {
	if q.Person != nil {
		return requestCreate, digest(q.Class, q.Person.ID, q.Person.Login)
	}
	if q.Class == "" {
		return requestCreate, 0
	}
	return requestCreate, digest(q.Class)
}

func (*Create) decidesAnyName() {}

// Delete removes an account, its credentials and the salt of its pseudonym. The log keeps its entries, but nobody can
// link them to the person any more. An account that has a factor is deleted after a wait, or with a proof of its owner.
type Delete struct {
	SignIn string `cbor:"1,keyasint,omitempty"` // for a change, and verified recently
	// Leaver marks the cluster's own, scheduled erasure of the account of somebody who has left. It has no effect on
	// other accounts.
	Leaver bool `cbor:"2,keyasint,omitempty"`
	// Directory says that the account is deleted because of its DirectorySuspension. It does nothing without one.
	Directory bool `cbor:"3,keyasint,omitempty"`

	// The next two need LevelPermits.

	// WithoutOwner says that support asks. Without it, a deletion that would have to wait is refused.
	WithoutOwner bool `cbor:"4,keyasint,omitempty"`
	// EvenIfSuspended says that the sender knows that the account's suspension ends with it.
	EvenIfSuspended bool `cbor:"5,keyasint,omitempty"`
}

func (*Delete) operationName() string { return "delete-account" }

func (q *Delete) validate(v *validation) { v.checkText("sign-in", q.SignIn, 0, MaxID) }

func (q *Delete) fingerprint() (kind uint8, about uint64) {
	if q.Directory {
		return requestDelete, 1
	}
	return requestDelete, 0
}

// TurnOff turns two-factor off: it removes every credential, and keeps the account. It needs a proof of the owner, or
// the same wait as a deletion. It needs LevelPermits.
type TurnOff struct {
	SignIn       string `cbor:"1,keyasint,omitempty"` // for a change, and verified recently
	WithoutOwner bool   `cbor:"2,keyasint,omitempty"` // as in Delete
}

func (*TurnOff) operationName() string { return "turn-off-two-factor" }

func (q *TurnOff) validate(v *validation) { v.checkText("sign-in", q.SignIn, 0, MaxID) }

func (*TurnOff) fingerprint() (kind uint8, about uint64) { return requestTurnOff, 0 }

// Classify sets the account's class, a label by which the policy decides who is eligible for two-factor protection. An
// empty class removes it.
type Classify struct {
	Class string `cbor:"1,keyasint,omitempty"`
}

func (*Classify) operationName() string { return "set-account-class" }

func (q *Classify) validate(v *validation) {
	v.check(isValidClass(q.Class), "class", "must consist of lower-case letters, digits and hyphens")
}

func (q *Classify) fingerprint() (kind uint8, about uint64) { return requestClassify, digest(q.Class) }

// SetPerson links an account to a person's id in the directory, and records their login. The id can be set only once,
// and only while a client with the role enroller could also add the account's first factor. Otherwise somebody with a
// stolen client key could link a person to a different account, which has the thief's factor.
type SetPerson struct {
	ID      string `cbor:"1,keyasint"`
	Login   string `cbor:"2,keyasint,omitempty"`
	Renamed bool   `cbor:"3,keyasint,omitempty"`
}

func (*SetPerson) operationName() string { return "set-account-person" }

func (q *SetPerson) validate(v *validation) {
	v.check(IsPersonID(q.ID), "person", "must be 1 to 64 characters from a-z, 0-9, dot, hyphen and underscore")
	v.checkText("login", q.Login, 0, MaxAccount)
	v.check(!strings.ContainsFunc(q.Login, unicode.IsControl), "login", "must have no control characters")
}

func (q *SetPerson) fingerprint() (kind uint8, about uint64) {
	if q.Renamed {
		return requestSetPerson, digest(q.ID, q.Login, "renamed")
	}
	return requestSetPerson, digest(q.ID, q.Login)
}

// LinkPerson links any account to a person's id in the directory, after officers have approved that. It has no
// encoding, so no node can propose it.
type LinkPerson struct {
	ID       string
	Replaces string // the id that the account must have now; empty: none
	Taken    bool   // another account has ID
}

func (*LinkPerson) operationName() string { return "link-account" }

func (q *LinkPerson) validate(v *validation) {
	v.check(IsPersonID(q.ID) && (q.Replaces == "" || IsPersonID(q.Replaces)), "person",
		"must be 1 to 64 characters from a-z, 0-9, dot, hyphen and underscore")
}

func (*LinkPerson) fingerprint() (kind uint8, about uint64) { return requestLinkPerson, 0 }
