package directory

import (
	"slices"
	"time"

	"strongroom.internal/api/wire"
)

// The refusals of ChooseAccount.
const (
	ErrTwoAccounts Refusal = "the person has two accounts: one with their id, and one with a factor under their login. " +
		`Officers have to decide: see "Link existing accounts" in directory-sync.md`
	ErrAccountTaken Refusal = `the person's account would have a name that belongs to somebody else: ` +
		`see "Link existing accounts" in directory-sync.md`
)

// Candidate is an account that may be a person's.
type Candidate struct {
	Name     string
	PersonID string // empty: it has none
	Renamed  bool   // its person no longer has its name
	// InUse is false if somebody has at most begun to enrol. A suspension counts: closing one account must not open another.
	InUse   bool
	Created time.Time
}

// Candidates are the accounts that ChooseAccount chooses from.
type Candidates struct {
	UnderLogin []Candidate // those named Person.Account, in any spelling
	WithID     string      // the name of the one that has the person's id; empty: none has
	NamedByID  *Candidate  // the one whose name is that id, if any. It matters only if their login names somebody else's
}

// ChooseAccount returns the name of the person's account, which may not exist yet.
//
//	under the login is     with their id is   their account is
//	one with their id      the same           that one
//	none, or another's     an account         the one with their id: they were renamed
//	one without an id      none               that one
//	one without an id      another account    the one with their id, unless the first is in use: then ErrTwoAccounts
//	another's              none               a new one, named by their id
//
// An enroller can give any free id to a new account. So a match by id must never override an account that is in use
// under the person's login.
func (p Person) ChooseAccount(found Candidates) (string, error) {
	own, isTaken := p.chooseUnderLogin(found.UnderLogin)
	switch {
	case own != nil && (own.PersonID != "" || found.WithID == ""):
		return own.Name, nil
	case own != nil && own.InUse:
		return "", ErrTwoAccounts
	case found.WithID != "":
		return found.WithID, nil
	case !isTaken:
		return p.Account, nil
	case p.ID == "", found.NamedByID != nil && p.isOthers(*found.NamedByID):
		return "", ErrAccountTaken
	}
	return p.ID, nil
}

// chooseUnderLogin returns the account that isn't somebody else's; nil if there is none. Of several in use, it is the oldest: a later
// one may have been enrolled with a stolen password. isTaken says that one is somebody else's.
func (p Person) chooseUnderLogin(accounts []Candidate) (own *Candidate, isTaken bool) {
	for i := range accounts {
		switch a := &accounts[i]; {
		case p.isOthers(*a):
			isTaken = true
		case own == nil, a.InUse && (!own.InUse || a.Created.Before(own.Created)):
			own = a
		}
	}
	return own, isTaken
}

// isOthers reports whether an account is known to be somebody else's. If the directory shows no id, only a rename tells that.
func (p Person) isOthers(a Candidate) bool {
	if p.ID == "" {
		return a.Renamed
	}
	return a.PersonID != "" && a.PersonID != p.ID
}

func (p Person) spellings() []string { return append([]string{p.Account}, p.OtherSpellings...) }

// AsOwnerOf returns what the cluster keeps of the person in their account.
func (p Person) AsOwnerOf(account string) wire.Person {
	isAccount := func(name string) bool { return name == account || FoldName(name) == FoldName(account) }
	owner := wire.Person{ID: p.ID, Renamed: !slices.ContainsFunc([]string{p.Account, p.Login, p.ID, p.Address}, isAccount)}
	if wire.IsAccountName(p.Login) {
		owner.Login = p.Login
	}
	return owner
}
