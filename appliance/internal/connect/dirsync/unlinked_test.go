package dirsync

import (
	"fmt"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

func TestUnlinkedAccountFollowsThePeopleOfItsName(t *testing.T) {
	disabled := newPerson("ann", barred(directory.ErrDisabled), func(p *directory.Person) { p.LeftBy = now.Add(-day) })
	namesake := newPerson("Ann", func(p *directory.Person) { p.ID = "another-id" })
	successor := newPerson("ann", func(p *directory.Person) { p.Created = now })
	working := newAccount("ann", withoutID)
	suspended := newAccount("ann", leftFor(90*day), func(a *wire.AccountRow) { a.Person = nil })
	exempting := Rules{Exempt: []string{"ANN"}}

	for name, c := range map[string]struct {
		people  []directory.Person // outside the group
		account wire.AccountRow
		rules   Rules
		want    string
	}{
		"disabled":                       {[]directory.Person{disabled}, working, rules, "[suspend] false"},
		"past its end date":              {[]directory.Person{newPerson("ann", barred(directory.ErrEnded))}, working, rules, "[suspend] false"},
		"locked":                         {[]directory.Person{newPerson("ann", barred(directory.ErrLocked))}, working, rules, ""},
		"expired password":               {[]directory.Person{newPerson("ann", barred(directory.ErrPasswordExpired))}, working, rules, ""},
		"an enabled entry has the name":  {[]directory.Person{disabled, namesake}, working, rules, ""},
		"a service account":              {nil, working, rules, ""},
		"exempt":                         {[]directory.Person{disabled}, working, exempting, ""},
		"exempted after its suspension":  {[]directory.Person{disabled}, suspended, exempting, "[resume] false"},
		"never deleted":                  {[]directory.Person{disabled}, suspended, rules, ""},
		"enabled again":                  {[]directory.Person{newPerson("ann")}, suspended, rules, "[resume] false"},
		"a successor with the same name": {[]directory.Person{successor}, suspended, rules, ""},
		"left before the upgrade":        {[]directory.Person{disabled}, working, Rules{UpgradedAt: now}, "[suspend] true"},
		"left after the upgrade":         {[]directory.Person{disabled}, working, Rules{UpgradedAt: now.Add(-2 * day)}, "[suspend] false"},
	} {
		listing := Listing{Namesakes: map[string][]directory.Person{"ann": c.people}}

		got := ""
		for _, step := range NewPlan(listing, []wire.AccountRow{c.account}, c.rules, now).Steps {
			got += fmt.Sprint(step.Changes, " ", step.NeedsConfirmation)
		}
		if got != c.want {
			t.Errorf("%s: the changes, and whether they need confirmation, are %q, want %q", name, got, c.want)
		}
	}
}
