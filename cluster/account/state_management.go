package account

import (
	"crypto/sha256"
	"strings"
)

// Management holds the state that only an employer-owned (managed) account has, such as when it became managed and when
// a former employee's account is erased.
type Management struct {
	// From is when the account becomes managed; 0: it is older than the policy, and its owner wasn't told yet.
	From Time `cbor:"1,keyasint,omitempty"`
	// HadFactor says that the account had a factor while the tenant was managed. If it has none now, only officers
	// can let the user enrol again.
	HadFactor bool `cbor:"2,keyasint,omitempty"`
	// Erase is when a leaver's account is erased; 0: it wasn't deleted.
	Erase Time `cbor:"3,keyasint,omitempty"`
	// AwaitsOwner says that since the last reset, nobody has redeemed an invitation or proved a factor.
	AwaitsOwner bool `cbor:"4,keyasint,omitempty"`
	// Theft is when credentials were reported stolen; 0: none were since the last reset, or all suspensions were lifted.
	Theft Time `cbor:"5,keyasint,omitempty"`
	// WasReset says that officers have reset the account before its first factor. It is never waived again.
	WasReset bool `cbor:"110,keyasint,omitempty"`
	// LastWaived is when its owner last signed in without a second factor.
	LastWaived Time `cbor:"111,keyasint,omitempty"`
}

func (m *Management) validate(v *validation) {
	v.check(m.From >= 0 && m.From <= MaxTime+MaxRecovery && m.Erase >= 0 && m.Erase <= MaxTime+MaxRecovery,
		"management", "its times are out of bounds")
}

// Invitation lets whoever has its token add one credential. It signs nobody in. The zero value is none.
type Invitation struct {
	Hash    [sha256.Size]byte `cbor:"1,keyasint"` // of the token
	From    Time              `cbor:"2,keyasint"`
	Expires Time              `cbor:"3,keyasint"`
	// Reset says that officers have signed for it. Any other invitation only works while a first factor needs no proof.
	Reset bool `cbor:"4,keyasint,omitempty"`
	// Credential is the id of the seed that was shown for this invitation. Until that seed's first right code, the
	// token can be used again to replace it, because people close the window.
	Credential string `cbor:"5,keyasint,omitempty"`
	// Additional is true if officers approved the invitation without removing any credential: see InviteToAdd.
	Additional bool `cbor:"6,keyasint,omitempty"`

	// Approved is when officers signed for it, from LevelErrorDates on.
	Approved Time `cbor:"7,keyasint,omitempty"`
	// Shifted is by how much clock corrections have moved From back. The owner's veto link was derived before that.
	Shifted Time `cbor:"8,keyasint,omitempty"`

	Second SecondToken `cbor:"9,keyasint,omitzero"`
}

// SecondToken is another token for an invitation, which expires earlier. It is for a user who has an invitation in their
// mailbox, and begins to enrol with their password. The zero value is none.
type SecondToken struct {
	Hash    [sha256.Size]byte `cbor:"1,keyasint"`
	Expires Time              `cbor:"2,keyasint"`
}

// isSecondToken reports whether a token is the invitation's second one, and hasn't expired.
func (i *Invitation) isSecondToken(token string, at Time) bool {
	return at < i.Second.Expires && sha256.Sum256([]byte(token)) == i.Second.Hash
}

func (i *Invitation) validate(v *validation) {
	v.check(min(i.Approved, i.Shifted) >= 0 && max(i.Approved, i.Shifted) <= MaxTime, "invitation", "its dates are out of bounds")
	v.check(i.From >= 0 && i.Expires >= i.From && i.Expires <= MaxTime+MaxRecovery, "invitation", "its times are out of bounds")
	v.check(i.Second.Expires >= 0 && i.Second.Expires <= MaxTime+MaxRecovery, "invitation", "its second token's time is out of bounds")
	v.checkText("invitation", i.Credential, 0, MaxID)
}

// Open reports whether the invitation works now, or will after its wait.
func (i *Invitation) Open(at Time) bool { return at < i.Expires }

// Person ties an account to somebody in a directory. An account that is known only by its name has no ID, and can
// have nothing but a Suspension.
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
	isUnlinked := *person == Person{Suspension: person.Suspension}
	v.check(isUnlinked || (IsPersonID(person.ID) && !s.Phantom), "person", "needs an id and an account")
	v.checkText("login", person.Login, 0, MaxAccount)
	v.check(person.Mails.FailedAt >= 0 && person.Mails.FailedAt <= MaxTime, "mails", "their time is out of bounds")
	s.validateDirectorySuspension(v)
}

// InvitationMails counts the invitations that were mailed to a person. A sender reserves a mail's sequence number
// before it sends the mail. So several senders can work at once, and none has to store what it has sent.
type InvitationMails struct {
	Count    uint8 `cbor:"1,keyasint,omitempty"`
	FailedAt Time  `cbor:"2,keyasint,omitempty"` // when the last mail failed; 0: it didn't
}
