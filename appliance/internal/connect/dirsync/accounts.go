package dirsync

import (
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// accountIndex finds the accounts of a tenant without a call to the cluster.
type accountIndex struct {
	byName, byID map[string]*wire.AccountRow
	byFoldedName map[string][]*wire.AccountRow
}

func indexAccounts(accounts []wire.AccountRow) accountIndex {
	x := accountIndex{
		byName: make(map[string]*wire.AccountRow, len(accounts)), byID: make(map[string]*wire.AccountRow, len(accounts)),
		byFoldedName: make(map[string][]*wire.AccountRow, len(accounts)),
	}
	for i := range accounts {
		a := &accounts[i]
		folded := directory.FoldName(a.Account)
		x.byName[a.Account], x.byFoldedName[folded] = a, append(x.byFoldedName[folded], a)
		if a.Person != nil {
			x.byID[a.Person.ID] = a
		}
	}
	return x
}

// candidatesFor returns the accounts that may belong to a user.
// It matches every spelling of the name, as a tenant that folds names does.
func (x accountIndex) candidatesFor(p *directory.Person) (found directory.Candidates) {
	for _, a := range x.byFoldedName[directory.FoldName(p.Account)] {
		found.UnderLogin = append(found.UnderLogin, candidateOf(a))
	}
	if a := x.byID[p.ID]; a != nil {
		found.WithID = a.Account
	}
	if a := x.byName[p.ID]; a != nil {
		found.NamedByID = new(candidateOf(a))
	}
	return found
}

// findUnderAlias returns an account that has had a factor, has no id, and is named by the person's id or by one of their other names.
func (x accountIndex) findUnderAlias(p *directory.Person) *wire.AccountRow {
	for _, alias := range append([]string{p.ID}, p.Aliases...) {
		for _, a := range x.byFoldedName[directory.FoldName(alias)] {
			if a.Person == nil && a.HadFactor {
				return a
			}
		}
	}
	return nil
}

func candidateOf(a *wire.AccountRow) directory.Candidate {
	candidate := directory.Candidate{Name: a.Account, Created: a.CreatedAt, InUse: a.HadFactor || a.Suspended || !a.UsedAt.IsZero()}
	if a.Person != nil {
		candidate.PersonID, candidate.Renamed = a.Person.ID, a.Person.Renamed
	}
	return candidate
}
