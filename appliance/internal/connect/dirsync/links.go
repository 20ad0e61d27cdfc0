package dirsync

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// Link is a row of the list for the officers: an id that only they can give to an account.
type Link struct {
	Account  string `json:"account"`
	Person   string `json:"person"`
	Replaces string `json:"replaces,omitzero"` // the id that the account has now
	Login    string `json:"login,omitzero"`
	// Note says why the link may be wrong. `strongroom account link` passes over the row until somebody has removed its note.
	Note string `json:"note,omitzero"`
}

const (
	noteOlder     = "the account is older than the directory's entry, and may be a leaver's" + retireAdvice
	noteOtherName = "the account has another of this person's names"
	noteOtherID   = "the account has the id of somebody who isn't in the group, and is probably a leaver's"
	noteNobody    = "nobody in the group has this name: with this id, the account is suspended"
	noteTwoFirst  = "this person has two accounts: this row takes the id from the one that has it"
	noteTwoSecond = "this person has two accounts: this row gives the id to the one under their login" + retireAdvice

	retireAdvice = ". To suspend this account instead, clear only this note, and set person to retire"
)

// addLink adds a row to the list for the officers, unless its account is already listed.
func (b *planner) addLink(link Link) {
	if !b.isListed[link.Account] {
		b.isListed[link.Account] = true
		b.Links = append(b.Links, link)
	}
}

// linkFor proposes the person's id for an account.
func linkFor(p *directory.Person, a *wire.AccountRow) Link {
	link := Link{Account: a.Account, Person: p.ID, Login: p.Login}
	switch {
	case a.Person != nil:
		link.Replaces, link.Note = a.Person.ID, noteOtherID
	case isOlderThanEntry(a, p):
		link.Note = noteOlder
	case a.Account != p.Account && !slices.Contains(p.OtherSpellings, a.Account):
		link.Note = noteOtherName
	}
	return link
}

func isOlderThanEntry(a *wire.AccountRow, p *directory.Person) bool {
	return a.CreatedAt.Before(p.Created)
}

// planConflict lists the rows that would move a person's id to the account under their login.
func (b *planner) planConflict(p *directory.Person, found directory.Candidates) {
	if !p.HasLeft() {
		b.TwoAccounts = append(b.TwoAccounts, p.Login)
	}
	if linked := b.accounts.byID[p.ID]; linked != nil {
		b.addLink(Link{Account: linked.Account, Person: leaverID(linked), Replaces: p.ID, Login: p.Login, Note: noteTwoFirst})
	}
	for _, a := range found.UnderLogin {
		if a.PersonID == "" && a.InUse {
			b.addLink(Link{Account: a.Name, Person: p.ID, Login: p.Login, Note: noteTwoSecond})
		}
	}
}

// leaverID is an id that no directory has, and that is the same in each run.
func leaverID(a *wire.AccountRow) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %s", a.CreatedAt.UnixMilli(), a.Account))
	return fmt.Sprintf("left-%x", sum[:8])
}
