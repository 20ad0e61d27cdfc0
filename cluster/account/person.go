package account

import (
	"strings"
	"unicode"
)

// Person ties an account to somebody in a directory. The zero value is an account that is known only by its name.
type Person struct {
	// ID never changes in the directory, and is unique in the tenant. It decides whose account this is.
	ID string `cbor:"1,keyasint,omitempty"`
	// Login is shown to people. Any enroller can change it, so no account is found by it for a sign-in.
	Login string `cbor:"2,keyasint,omitempty"`
	// Renamed says that the account's name is no longer the person's. Somebody else may have it now.
	Renamed    bool                `cbor:"3,keyasint,omitempty"`
	Suspension DirectorySuspension `cbor:"4,keyasint,omitzero"`
	Mails      InvitationMails     `cbor:"5,keyasint,omitzero"`
}

// MaxPersonID is the length of the longest id of a person. A UUID has 36 characters.
const MaxPersonID = 64

// IsPersonID reports whether id is a valid id of a person. Ids have no capitals, so that each has one spelling, and are
// valid account names too.
func IsPersonID(id string) bool {
	isForeign := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9') && !strings.ContainsRune("._-", r)
	}
	return id != "" && len(id) <= MaxPersonID && !strings.ContainsFunc(id, isForeign) && !strings.ContainsAny(id[:1], "._-")
}

func (s *State) validatePerson(v *validation) {
	person := &s.Person
	v.check(*person == Person{} || IsPersonID(person.ID) && !s.Phantom, "person", "needs an id and an account")
	v.checkText("login", person.Login, 0, MaxAccount)
	v.check(person.Mails.FailedAt >= 0 && person.Mails.FailedAt <= MaxTime, "mails", "their time is out of bounds")
	s.validateDirectorySuspension(v)
}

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

func (q *SetPerson) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	outcome := q.checkID(policy, prev, cmd)
	if outcome == Done {
		q.copyTo(&next.Person)
	}
	return saveAndRemember(next, cmd, verdict{outcome: outcome})
}

// checkID returns Done if the account is linked to this person's id already, or may be. prev is nil if the command
// creates the account.
func (q *SetPerson) checkID(policy Policy, prev *State, cmd *Command) Outcome {
	exists := prev != nil
	switch {
	case policy.Level < levelPeople:
		return RefusedByPolicy
	case exists && prev.Person.ID == q.ID:
		return Done
	case exists && (prev.Person.ID != "" || !prev.Invitable(policy, cmd.Time)):
		return PersonFixed
	case policy.PersonTaken:
		return PersonTaken
	}
	return Done
}

func (q *SetPerson) copyTo(person *Person) {
	person.ID, person.Login, person.Renamed = q.ID, q.Login, q.Renamed
}

// ClaimedPerson returns the directory id of the person to whom a SetPerson or Create command links the account, or ""
// if the command has none.
func (c *Command) ClaimedPerson() string {
	switch {
	case c.SetPerson != nil:
		return c.SetPerson.ID
	case c.Create != nil && c.Create.Person != nil:
		return c.Create.Person.ID
	}
	return ""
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

// decide sets the account's person id. It keeps Renamed and the directory's suspension: both only restrict access, and
// the directory synchronisation clears them if they no longer apply.
func (q *LinkPerson) decide(_ Policy, prev *State, cmd *Command) Decision {
	switch {
	case prev.Person.ID == q.ID:
		return logOnly(prev, cmd, verdict{outcome: Exists})
	case prev.Person.ID != q.Replaces:
		return logOnly(prev, cmd, verdict{outcome: Conflict})
	case q.Taken:
		return logOnly(prev, cmd, verdict{outcome: PersonTaken})
	}
	next := nextState(prev, cmd)
	next.Person.ID, next.Person.Login, next.Person.Mails = q.ID, "", InvitationMails{}
	return saveState(next, cmd, verdict{outcome: Done})
}
