package dirsync

import (
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// Linking an account that has a factor opens a door, so it needs approval. Suspending closes one. So an unlinked account
// is suspended while the directory has people of its name, and all of them have left. It is never deleted.

// ListNamesToLookUp returns the unlinked accounts whose names no present member of the group has.
func ListNamesToLookUp(members []directory.Person, accounts []wire.AccountRow) (names []string) {
	byName := indexByName(members)
	for _, a := range accounts {
		if a.Person == nil && !slices.ContainsFunc(byName[directory.FoldName(a.Account)], isPresent) {
			names = append(names, a.Account)
		}
	}
	return names
}

// indexByName finds people by their login or their account's name, in any spelling.
func indexByName(people []directory.Person) map[string][]directory.Person {
	byName := map[string][]directory.Person{}
	for _, p := range people {
		for _, name := range slices.Compact([]string{directory.FoldName(p.Login), directory.FoldName(p.Account)}) {
			byName[name] = append(byName[name], p)
		}
	}
	return byName
}

func isPresent(p directory.Person) bool { return !p.HasLeft() }

// planUnlinked suspends and resumes the accounts that have no id, and that no step links.
func (b *planner) planUnlinked(listing Listing, accounts []wire.AccountRow) {
	hasStep, isExempt := map[string]bool{}, map[string]bool{}
	for _, step := range b.Steps {
		hasStep[step.Account] = true
	}
	for _, name := range b.rules.Exempt {
		isExempt[directory.FoldName(name)] = true
	}

	members := indexByName(listing.Members)
	isMember := func(p directory.Person) bool { return b.isMember[p.ID] }
	for i := range accounts {
		a, name := &accounts[i], directory.FoldName(accounts[i].Account)
		switch {
		case a.Person != nil || hasStep[a.Account]:
		case !isExempt[name]:
			outsiders := slices.DeleteFunc(slices.Clone(listing.Namesakes[a.Account]), isMember)
			b.planByName(a, slices.Concat(members[name], outsiders))
		case isSuspendedForDirectory(a):
			b.addStep(Step{Account: a.Account, Changes: []Change{Resume}})
		}
	}
}

// planByName plans for an unlinked account. namesakes are all people who have its name.
func (b *planner) planByName(a *wire.AccountRow, namesakes []directory.Person) {
	if isSuspendedForDirectory(a) {
		b.planReturn(a, namesakes)
		return
	}
	if len(namesakes) == 0 || slices.ContainsFunc(namesakes, isPresent) {
		return
	}

	// A service account may have shared its name with a leaver for years, unnoticed.
	last := slices.MaxFunc(namesakes, func(x, y directory.Person) int { return x.LeftBy.Compare(y.LeftBy) })
	isFromBeforeUpgrade := a.CreatedAt.Before(b.rules.UpgradedAt) && last.LeftBy.Before(b.rules.UpgradedAt)
	b.addStep(Step{
		Account: a.Account, Owner: wire.Person{Login: last.Login}, Changes: []Change{Suspend},
		Reason: "by its name alone: " + string(last.Barred), NeedsConfirmation: isFromBeforeUpgrade,
	})
	if isFromBeforeUpgrade {
		b.Unconfirmed = append(b.Unconfirmed, a.Account)
	}
}

// planReturn resumes an unlinked account whose user is back. An entry that is newer than the suspension is that of a
// successor, who must not inherit the leaver's factors.
func (b *planner) planReturn(a *wire.AccountRow, namesakes []directory.Person) {
	since := a.Directory.SuspendedAt
	i := slices.IndexFunc(namesakes, func(p directory.Person) bool { return isPresent(p) && p.Created.Before(since) })
	if i < 0 {
		return
	}

	step := Step{Account: a.Account, Owner: wire.Person{Login: namesakes[i].Login}, Changes: []Change{Resume}}
	if b.mayBeUnreplicated(since) {
		b.holdChange(Resume, step, since)
	} else {
		b.addStep(step)
	}
}
