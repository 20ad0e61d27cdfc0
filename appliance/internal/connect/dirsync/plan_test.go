package dirsync

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

const day = 24 * time.Hour

var (
	now   = time.Date(2027, 3, 1, 9, 0, 0, 0, time.UTC)
	rules = Rules{DeleteAfter: 30 * day, InvitationLife: 7 * day, Reminders: 1}
)

func newPerson(login string, changes ...func(*directory.Person)) directory.Person {
	p := directory.Person{
		ID: "id-" + login, Login: login, Account: login, Address: login + "@acme.example", Aliases: []string{login + "@acme.example"},
		Created: now.Add(-100 * day),
	}
	for _, change := range changes {
		change(&p)
	}
	return p
}

func barred(why directory.Refusal) func(*directory.Person) {
	return func(p *directory.Person) { p.Barred = why }
}

type accountChange = func(*wire.AccountRow)

// newAccount has a factor, and the id of the person of its name.
func newAccount(name string, changes ...accountChange) wire.AccountRow {
	a := wire.AccountRow{
		Account: name, CreatedAt: now.Add(-90 * day), HadFactor: true,
		Person: &wire.Person{ID: "id-" + name, Login: name}, Directory: &wire.DirectoryState{},
	}
	for _, change := range changes {
		change(&a)
	}
	return a
}

func withoutID(a *wire.AccountRow)      { a.Person, a.Directory = nil, nil }
func withoutFactor(a *wire.AccountRow)  { a.HadFactor = false }
func olderThanEntry(a *wire.AccountRow) { a.CreatedAt = now.Add(-200 * day) }

func of(id string) accountChange { return func(a *wire.AccountRow) { a.Person.ID = id } }

func leftFor(d time.Duration) accountChange {
	return func(a *wire.AccountRow) { a.Suspended, a.Directory.SuspendedAt = true, now.Add(-d) }
}

func mailed(mails int, left time.Duration) accountChange {
	return func(a *wire.AccountRow) { a.HadFactor, a.Directory.Mails, a.InvitedUntil = false, mails, now.Add(left) }
}

func mailFailed(ago time.Duration) accountChange {
	return func(a *wire.AccountRow) { a.HadFactor, a.Directory.MailFailedAt = false, now.Add(-ago) }
}

// summarise writes a plan in one line. A link with a note has a question mark.
func summarise(p *Plan) string {
	var parts []string
	for _, step := range p.Steps {
		parts = append(parts, fmt.Sprint(step.Changes, " ", step.Account))
	}
	for _, letter := range p.Letters {
		parts = append(parts, fmt.Sprint("mail ", letter.Number, " for ", letter.Account))
	}
	for _, link := range p.Links {
		person, _, _ := strings.Cut(link.Person, "-")
		parts = append(parts, "link "+link.Account+" to "+person+map[bool]string{true: "?"}[link.Note != ""])
	}
	for _, trouble := range p.Troubles() {
		if len(trouble.Logins) > 0 {
			parts = append(parts, trouble.kind)
		}
	}
	return strings.Join(parts, "; ")
}

func TestPlanOfOnePerson(t *testing.T) {
	ann, nobody := newPerson("ann"), directory.Person{}
	has := func(changes ...accountChange) []wire.AccountRow {
		return []wire.AccountRow{newAccount("ann", changes...)}
	}
	for name, x := range map[string]struct {
		person   directory.Person
		accounts []wire.AccountRow
		want     string
	}{
		"in step":                {ann, has(), ""},
		"a newcomer":             {ann, nil, "[create] ann; mail 1 for ann"},
		"a disabled newcomer":    {newPerson("ann", barred(directory.ErrDisabled)), nil, ""},
		"no address":             {newPerson("ann", func(p *directory.Person) { p.Address = "" }), nil, "[create] ann; uninvited"},
		"invited":                {ann, has(mailed(1, 3*day)), ""},
		"soon expired":           {ann, has(mailed(1, day)), "mail 2 for ann"},
		"enrolling now":          {ann, has(mailed(1, time.Hour)), ""},
		"expired":                {ann, has(mailed(1, -day)), "mail 2 for ann"},
		"reminded":               {ann, has(mailed(2, day)), ""},
		"invited by hand":        {ann, has(mailed(0, day)), ""},
		"a mail has just failed": {ann, has(mailFailed(time.Minute)), "uninvited"},
		"a mail failed earlier":  {ann, has(mailFailed(time.Hour)), "mail 1 for ann"},
		"suspended by hand":      {ann, has(withoutFactor, func(a *wire.AccountRow) { a.Suspended = true }), ""},

		"locked":           {newPerson("ann", barred(directory.ErrLocked)), has(), ""},
		"expired password": {newPerson("ann", barred(directory.ErrPasswordExpired)), has(), ""},
		"disabled":         {newPerson("ann", barred(directory.ErrDisabled)), has(), "[suspend] ann"},
		"ended":            {newPerson("ann", barred(directory.ErrEnded)), has(), "[suspend] ann"},
		"gone":             {nobody, has(), "[suspend] ann"},
		"gone for a day":   {nobody, has(leftFor(day)), ""},
		"gone for a month": {nobody, has(leftFor(30 * day)), "[delete] ann"},
		"being erased":     {nobody, has(leftFor(31*day), func(a *wire.AccountRow) { a.ErasedAt = now.Add(day) }), ""},
		"removable later":  {nobody, has(leftFor(31*day), func(a *wire.AccountRow) { a.RemovableAt = now.Add(day) }), ""},
		"removable now":    {nobody, has(leftFor(38*day), func(a *wire.AccountRow) { a.RemovableAt = now }), "[delete] ann"},
		"back again":       {ann, has(leftFor(40 * day)), "[resume] ann"},

		"renamed":                {newPerson("anna"), has(of("id-anna")), "[update] ann"},
		"back with another name": {newPerson("anna"), has(of("id-anna"), leftFor(day)), "[update resume] ann"},
		"a leaver's name":        {ann, has(of("id-old"), leftFor(day)), "[create] id-ann; mail 1 for id-ann; link ann to id?"},
		"two accounts": {
			ann,
			[]wire.AccountRow{newAccount("ann", withoutID), newAccount("old", of("id-ann"))},
			"[update] old; link old to left?; link ann to id?; two-accounts",
		},

		"no id and no factor":   {ann, has(withoutID, withoutFactor), "[update] ann; mail 1 for ann"},
		"a leaver's invitation": {ann, has(mailed(0, 5*day), withoutID, olderThanEntry), "[update] ann; mail 1 for ann"},
		"no id":                 {ann, has(withoutID), "link ann to id; unlinked"},
		"no id, and disabled":   {newPerson("ann", barred(directory.ErrDisabled)), has(withoutID), "[suspend] ann; link ann to id; unlinked"},
		"no id, and older":      {ann, has(withoutID, olderThanEntry), "link ann to id?; unlinked"},
		"no id, and nobody's":   {nobody, has(withoutID), "link ann to left?"},
		"in another spelling":   {ann, []wire.AccountRow{newAccount("aNN", withoutID)}, "link aNN to id?; unlinked"},
		"under their address":   {ann, []wire.AccountRow{newAccount("ann@acme.example", withoutID)}, "link ann@acme.example to id?; unlinked"},
	} {
		people := []directory.Person{x.person}
		if x.person.ID == "" {
			people = nil
		}
		if got := summarise(NewPlan(Listing{Members: people}, x.accounts, rules, now)); got != x.want {
			t.Errorf("%s: got %q, want %q", name, got, x.want)
		}
	}
}

func TestPlanNeitherDeletesNorInvitesByDefault(t *testing.T) {
	plan := NewPlan(Listing{Members: []directory.Person{newPerson("ben")}}, []wire.AccountRow{newAccount("ann", leftFor(80*day))}, Rules{}, now)
	if got := summarise(plan); got != "[create] ben" {
		t.Errorf("got %q", got)
	}
}

func TestMassDepartureIsMoreThanTenAndMoreThanATenth(t *testing.T) {
	for _, x := range []struct {
		staying, leaving, formerLeavers int
		want                            bool
	}{{1, 10, 0, false}, {1, 11, 0, true}, {180, 20, 0, false}, {179, 20, 0, true}, {179, 20, 500, true}, {100, 1, 500, false}} {
		var people []directory.Person
		var accounts []wire.AccountRow
		for i := range x.staying + x.leaving + x.formerLeavers {
			name := fmt.Sprint("p", i)
			accounts = append(accounts, newAccount(name))
			if i < x.staying {
				people = append(people, newPerson(name))
			} else if i >= x.staying+x.leaving {
				leftFor(day)(&accounts[i])
			}
		}
		if plan := NewPlan(Listing{Members: people}, accounts, rules, now); plan.IsMassDeparture() != x.want || plan.Vanished != x.leaving {
			t.Errorf("%+v: %d of %d leave, and that is a mass departure: %v", x, plan.Vanished, plan.Open, !x.want)
		}
	}
}

func TestMassDepartureHoldsOnlyWhatIsInDoubt(t *testing.T) {
	accounts := []wire.AccountRow{newAccount("ann", leftFor(40*day))} // its deletion is due
	var otherGroup []directory.Person
	for i := range 11 {
		accounts = append(accounts, newAccount(fmt.Sprint("leaver", i)))
		otherGroup = append(otherGroup, newPerson(fmt.Sprint("stranger", i)))
	}
	recreated := newPerson("Leaver1", func(p *directory.Person) { p.ID = "new-id" })

	for name, x := range map[string]struct {
		people []directory.Person
		want   string
	}{
		"a newcomer":          {[]directory.Person{newPerson("ben")}, "[create] ben; mail 1 for ben"},
		"a user who returns":  {[]directory.Person{newPerson("ann")}, "[resume] ann"},
		"a rebuilt directory": {[]directory.Person{recreated}, ""},
		"the wrong group":     {otherGroup, ""},
	} {
		plan := NewPlan(Listing{Members: x.people}, accounts, rules, now)
		if plan.holdDepartures(); summarise(plan) != x.want {
			t.Errorf("%s: got %q, want %q", name, summarise(plan), x.want)
		}
	}
}

func TestDisabledUsersAreNeverHeld(t *testing.T) {
	var people []directory.Person
	var accounts []wire.AccountRow
	for i := range 12 {
		people = append(people, newPerson(fmt.Sprint("laid-off", i), barred(directory.ErrDisabled)))
		accounts = append(accounts, newAccount(fmt.Sprint("laid-off", i)), newAccount(fmt.Sprint("vanished", i)))
	}

	plan := NewPlan(Listing{Members: people}, accounts, rules, now)
	plan.holdDepartures()

	got := summarise(plan)
	if strings.Count(got, "[suspend] laid-off") != 12 || strings.Contains(got, "vanished") || plan.Vanished != 12 {
		t.Errorf("with %d held, the plan is %q", plan.Vanished, got)
	}
}
