// Package dirsync keeps a tenant in step with a group of a directory.
//
// A run reads all accounts and all people, computes a [Plan], and carries it out. It remembers nothing: the cluster has the
// directory's suspension and the count of mails in each account. So a run can be killed at any point, and several can work at once.
package dirsync

import (
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// Rules are the settings that a plan depends on.
type Rules struct {
	DeleteAfter    time.Duration // from a leaver's suspension; 0: never
	InvitationLife time.Duration // 0: nobody is invited
	Reminders      int
	ReplicaLag     time.Duration // how far the list of people may be behind an earlier run's; 0: it is current
	Exempt         []string      // unlinked accounts that are never suspended by their names
	UpgradedAt     time.Time     // as in wire.Accounts
}

// Change is one thing that a run does to an account.
type Change string

// The changes, in the order in which one account gets them.
const (
	Create  Change = "create"
	Update  Change = "update" // its id, or its person's login
	Suspend Change = "suspend"
	Resume  Change = "resume"
	Delete  Change = "delete"
	Mail    Change = "mail"    // a Letter; no Step has it
	Hold    Change = "hold"    // a HeldChange; no Step has it
	Confirm Change = "confirm" // what a list of changes has for a Step with NeedsConfirmation
)

// Step is all that a run changes in one account.
type Step struct {
	Account string
	Owner   wire.Person
	Changes []Change
	Reason  string // why its person counts as a leaver

	// HasVanished is true if the directory doesn't show its person. A moved group or a lost right looks the same.
	HasVanished bool
	// NeedsConfirmation is true if only its name matches a person who had left before the cluster's upgrade.
	NeedsConfirmation bool
}

// Plan is what a run has to do, and what it can't do.
type Plan struct {
	warned []wire.AccountRow // see listWarnedAccounts

	Fallback string // the server that has listed the people, unless it is the first in urls
	Held     []HeldChange
	// LookupErr says why the plan may lack leavers who aren't in the group.
	LookupErr error

	Steps   []Step
	Letters []Letter
	Links   []Link // for the officers

	People   int // in the group, without those who have left
	Open     int // accounts that have an id, and aren't suspended for the directory yet
	Vanished int // those of Open that the steps suspend because the directory doesn't show their people

	// The logins of people who need somebody's help.
	TwoAccounts []string // connectors refuse them until officers decide
	Unlinked    []string // their account has no id, so it stays open if they are deleted or leave the group
	Uninvited   []string // they have no factor, and no mail reaches them
	Unconfirmed []string // the accounts of the steps with NeedsConfirmation
}

// planner has the input of a plan, and the plan as it grows.
type planner struct {
	Plan
	rules    Rules
	now      time.Time
	accounts accountIndex
	isMember map[string]bool // by id
	isListed map[string]bool // the accounts in Links, or in a step
}

// Listing is what a run has read in the directory.
type Listing struct {
	Members []directory.Person
	// Namesakes has the people in the whole directory for each of ListNamesToLookUp.
	Namesakes map[string][]directory.Person
}

// NewPlan compares the people of the group with the accounts of the tenant. It reads no clock and asks nobody.
func NewPlan(listing Listing, accounts []wire.AccountRow, rules Rules, now time.Time) *Plan {
	people := listing.Members
	b := &planner{rules: rules, now: now, accounts: indexAccounts(accounts), isMember: map[string]bool{}, isListed: map[string]bool{}}
	for i := range people {
		b.isMember[people[i].ID] = true
	}
	for i := range people {
		b.planPerson(&people[i])
	}
	for i := range accounts {
		switch a := &accounts[i]; {
		case a.Person == nil && !b.isListed[a.Account]:
			b.addLink(Link{Account: a.Account, Person: leaverID(a), Note: noteNobody})
		case a.Person != nil && !b.isMember[a.Person.ID]:
			b.planAbsentee(a)
		}
	}

	b.planUnlinked(listing, accounts)
	return &b.Plan
}

func (b *planner) planPerson(p *directory.Person) {
	if !p.HasLeft() {
		b.People++
	}
	linked := b.accounts.byID[p.ID]
	if p.Account == "" { // the entry can't name an account
		b.planUnnamed(p, linked)
		return
	}
	candidates := b.accounts.candidatesFor(p)
	name, err := p.ChooseAccount(candidates)
	a := b.accounts.byName[name]
	switch {
	case err != nil:
		b.planConflict(p, candidates)
		if linked != nil {
			b.planAccount(p, linked)
		}
	case a == nil:
		b.planNewcomer(p, name)
	case a.Person == nil && a.HadFactor:
		b.Unlinked = append(b.Unlinked, p.Login)
		b.addLink(linkFor(p, a))
	default:
		b.planAccount(p, a)
	}
}

// planUnnamed plans for a user whose login is not a valid account name. If the user has left, the linked account is
// still suspended. Connectors that use the directory reject the others, and say why.
func (b *planner) planUnnamed(p *directory.Person, linked *wire.AccountRow) {
	switch {
	case linked != nil && p.HasLeft():
		b.planLeaver(Step{Account: linked.Account, Owner: *linked.Person, Reason: string(p.Barred)}, linked)
	case linked != nil && !isSuspendedForDirectory(linked):
		b.Open++
	case linked == nil && !p.HasLeft():
		b.Uninvited = append(b.Uninvited, p.Login)
	}
}

// planNewcomer plans the account and the invitation of a new user.
// It skips a user who may have an account under another name, to avoid a duplicate.
func (b *planner) planNewcomer(p *directory.Person, name string) {
	if other := b.accounts.findUnderAlias(p); other != nil {
		b.Unlinked = append(b.Unlinked, p.Login)
		b.addLink(linkFor(p, other))
		return
	}
	if p.HasLeft() {
		return
	}
	if former := b.accounts.byName[p.Account]; former != nil && former.Person != nil && !b.isMember[former.Person.ID] {
		b.addLink(linkFor(p, former)) // if the directory was built anew, everybody has a new id
	}
	b.Steps = append(b.Steps, Step{Account: name, Owner: p.AsOwnerOf(name), Changes: []Change{Create}})
	b.planLetter(p, &wire.AccountRow{Account: name, CreatedAt: b.now})
}

// planAccount plans the changes and the email for an existing account.
// The account must have the user's id, or be one that an enroller can link.
func (b *planner) planAccount(p *directory.Person, a *wire.AccountRow) {
	b.isListed[a.Account] = true
	step := Step{Account: a.Account, Owner: p.AsOwnerOf(a.Account)}
	if a.Person == nil || *a.Person != step.Owner {
		step.Changes = append(step.Changes, Update)
	}
	if p.HasLeft() {
		step.Reason = string(p.Barred)
		b.planLeaver(step, a)
		return
	}

	switch {
	case !isSuspendedForDirectory(a):
		b.Open++
	case b.mayBeUnreplicated(a.Directory.SuspendedAt):
		b.holdChange(Resume, step, a.Directory.SuspendedAt)
		b.addStep(step)
		return
	default:
		step.Changes = append(step.Changes, Resume)
	}
	b.addStep(step)
	b.planLetter(p, a)
}

// planAbsentee plans for a linked account whose user isn't listed.
func (b *planner) planAbsentee(a *wire.AccountRow) {
	step := Step{Account: a.Account, Owner: *a.Person, Reason: "the person is deleted, or not in the group", HasVanished: true}
	if !isSuspendedForDirectory(a) && b.mayBeUnreplicated(a.CreatedAt) {
		b.Open++
		b.holdChange(Suspend, step, a.CreatedAt)
		return
	}

	b.planLeaver(step, a)
}

func (b *planner) planLeaver(step Step, a *wire.AccountRow) {
	switch {
	case !isSuspendedForDirectory(a):
		b.Open++
		if step.HasVanished {
			b.Vanished++
		}
		step.Changes = append(step.Changes, Suspend)
	case b.isDeletionDue(a):
		step.Changes = append(step.Changes, Delete)
	}
	b.addStep(step)
}

// isDeletionDue reports whether to request the deletion of an offboarded account. It is false while a deletion is
// pending: the cluster then erases a managed account, and any other needs a second request.
func (b *planner) isDeletionDue(a *wire.AccountRow) bool {
	isWaiting := !a.ErasedAt.IsZero() || b.now.Before(a.RemovableAt)
	return b.rules.DeleteAfter > 0 && !isWaiting && b.now.Sub(a.Directory.SuspendedAt) >= b.rules.DeleteAfter
}

func (b *planner) addStep(step Step) {
	if len(step.Changes) > 0 {
		b.Steps = append(b.Steps, step)
	}
}

func isSuspendedForDirectory(a *wire.AccountRow) bool {
	return a.Directory != nil && !a.Directory.SuspendedAt.IsZero()
}
