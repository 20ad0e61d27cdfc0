//go:build !race

package account

import (
	"crypto/sha256"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// personKinds are the kinds of commands that only TestPromisesAboutPeople and TestPromisesAboutAccess send.
var personKinds = []string{"SetPerson", "ReturnMail", "LinkPerson", "Waive"}

// deleter says whose deletion of a leaver waits.
type deleter uint8

const (
	nobodyDeleted deleter = iota
	deletedByHand
	deletedByDirectory
)

// member is one account of a tenant with a directory, and what the model knows of it.
type member struct {
	*house
	policy Policy
	name   name

	id                  string
	byHand, byDirectory bool // the two suspensions
	deleter             deleter
	mails               uint8
}

// deliver applies a command, and checks what is promised about people.
func (m *member) deliver(c *Command) {
	forceGuards(c)
	if c.Validate() != nil {
		return
	}
	before := m.states[m.name]
	d := Apply(m.policy, before, c)
	d.SetEntry(1)
	m.tally[kindOf(c)+" "+d.Result.Outcome.String()]++
	after := before
	if d.Erase {
		after = nil
	} else if d.Next != nil {
		var err error
		if after, err = DecodeState(EncodeState(d.Next)); err != nil {
			m.t.Fatalf("after %s, the state can't be read: %v", kindOf(c), err)
		}
	}
	if wrong := m.proofs.check(m.policy, m.proofs.observe(before, after, c, &d)); wrong != "" {
		m.t.Fatalf("after %s: %s", kindOf(c), wrong)
	}
	m.checkResult(before, c, &d)
	if m.states[m.name] = after; after == nil {
		*m = member{house: m.house, policy: m.policy, name: m.name}
		return
	}
	if !d.Result.Replayed {
		m.follow(after, c, d.Result.Outcome)
	}
	m.checkState(after, c)
}

func (m *member) checkResult(before *State, c *Command, d *Decision) {
	accepted := d.Result.Outcome == Accepted && !d.Result.Replayed
	exists := before != nil && !before.Phantom
	switch done := d.Result.Outcome == Done; {
	case accepted && (m.byHand || m.byDirectory):
		m.t.Fatalf("%s is accepted while the account is suspended", kindOf(c))
	case accepted && d.Result.Renamed != before.Person.Renamed:
		m.t.Fatalf("%s is accepted, and doesn't say whether the person was renamed", kindOf(c))
	case done && c.ClaimedPerson() != "" && c.ClaimedPerson() != m.id && (m.id != "" || m.policy.PersonTaken):
		m.t.Fatal("an enroller replaces an id, or gives it to a second account")
	case done && c.SetPerson != nil && m.id == "" && (before.hasFactor() || before.Management.HadFactor || c.Time < before.Removable):
		m.t.Fatal("an enroller gives an id to an account that had a factor")
	case done && c.Invite != nil && c.Invite.Mail != 0 && c.Invite.Mail != m.mails+1:
		m.t.Fatalf("mail %d is claimed after %d", c.Invite.Mail, m.mails)
	case d.Erase && c.Delete.Directory && !m.byDirectory:
		m.t.Fatal("the directory erases an account that it hasn't suspended")
	case d.Erase && c.Delete.Directory && exists && before.hasFactor() && !before.isRemovalWaitOver(committedTime(before, c)) &&
		(before.Management.Erase == 0 || committedTime(before, c) < before.Management.Erase):
		m.t.Fatal("the directory erases an account with a factor, without a wait")
	}
}

// follow changes the model as the command must have changed the account.
func (m *member) follow(after *State, c *Command, outcome Outcome) {
	switch done := outcome == Done; {
	case c.Delete != nil && after.Management.Erase != 0 && outcome == NotYet && !c.Delete.Directory:
		m.byHand, m.deleter = true, deletedByHand
	case c.Delete != nil && after.Management.Erase != 0 && outcome == NotYet && m.deleter == nobodyDeleted:
		m.deleter = deletedByDirectory
	case !done:
	case c.ClaimedPerson() != "":
		m.id = c.ClaimedPerson()
	case c.LinkPerson != nil:
		m.id, m.mails = c.LinkPerson.ID, 0
	case c.Invite != nil && c.Invite.Mail != 0:
		m.mails++
	case c.ReturnMail != nil:
		m.mails--
	case c.Suspend != nil && c.Suspend.Directory:
		if c.Suspend.Lift && m.byDirectory && !after.Invitation.Open(after.Time) {
			m.mails = 0
		}
		if m.byDirectory = !c.Suspend.Lift; c.Suspend.Lift && m.deleter == deletedByDirectory {
			m.deleter = nobodyDeleted
		}
	case c.Suspend != nil && c.Suspend.Credential == "" && len(c.Suspend.Credentials) == 0:
		if m.byHand = !c.Suspend.Lift; c.Suspend.Lift && m.deleter == deletedByHand {
			m.deleter = nobodyDeleted
		}
	}
}

func (m *member) checkState(s *State, c *Command) {
	type facts struct {
		id                          string
		closed, byHand, byDirectory bool
		leaving                     bool
		mails                       uint8
	}
	got := facts{s.Person.ID, s.Suspended != 0, s.IsSuspendedByHand(), s.Person.Suspension.Since != 0, s.Management.Erase != 0, s.Person.Mails.Count}
	want := facts{m.id, m.byHand || m.byDirectory, m.byHand, m.byDirectory, m.deleter != nobodyDeleted, m.mails}
	if got != want {
		m.t.Fatalf("after %s, the account has %+v, and not %+v", kindOf(c), got, want)
	}
}

// TestPromisesAboutPeople mixes ids, the directory's suspension and deletion, and mails with all other commands of TestPromises.
func TestPromisesAboutPeople(t *testing.T) {
	tally := map[string]int{}
	others := slices.DeleteFunc(slices.Clone(commandKindNames), func(kind string) bool { return generators[kind] == nil })
	rapid.Check(t, func(rt *rapid.T) {
		m := &member{house: newHouse(rt, map[string]int{}), name: names[0], policy: policies[0]}
		if rapid.Bool().Draw(rt, "older account") {
			m.furnish(rt, m.name)
		}
		m.tally, m.policy.Managed = tally, evenly([]bool{true, true, false}).Draw(rt, "managed")
		send := func(set func(*hand)) func(*rapid.T) {
			return func(rt *rapid.T) { h := m.hand(rt, m.name); set(h); m.deliver(h.c) }
		}
		send(func(h *hand) { h.c.Manage = &Manage{} })(rt)
		m.now += 8 * day
		anyOf := func(kinds ...string) func(*rapid.T) {
			return func(rt *rapid.T) { m.deliver(generators[evenly(kinds).Draw(rt, "kind")](m.hand(rt, m.name))) }
		}
		suspend := send(func(h *hand) { h.c.Suspend = &Suspend{Lift: h.in(2), Directory: !h.in(3)} })
		rt.Repeat(map[string]func(*rapid.T){
			"tick":     func(rt *rapid.T) { m.now += evenly([]Time{second, 30 * second, hour, 7 * day}).Draw(rt, "time") },
			"anything": anyOf(others...),
			"everyday": anyOf("Enrol", "Verify", "Verify", "Veto"),
			"suspend":  suspend,
			"resume":   suspend,
			"delete": send(func(h *hand) {
				h.c.Delete = &Delete{Directory: !h.in(3), WithoutOwner: true, EvenIfSuspended: true}
			}),
			"claim an id": send(func(h *hand) {
				person := &SetPerson{ID: h.one("id-1", "id-1", "id-2"), Login: h.one("", "ann"), Renamed: h.in(2)}
				m.policy.PersonTaken = person.ID != m.id && h.in(4)
				if h.c.SetPerson = person; h.in(2) {
					h.c.SetPerson, h.c.Create = nil, &Create{Person: person}
				}
			}),
			"link": send(func(h *hand) { h.c.LinkPerson = &LinkPerson{ID: h.one("id-1", "id-2"), Replaces: h.one("", m.id)} }),
			"mail": send(func(h *hand) {
				mail := m.mails + evenly([]uint8{0, 1, 1, 2}).Draw(h.rt, "mail")
				if h.c.Invite = (&Invite{Hash: sha256.Sum256(h.secret(16)), Expires: h.c.Time + day, Mail: mail}); h.in(3) {
					h.c.Invite, h.c.ReturnMail = nil, &ReturnMail{Mail: mail, Expires: h.s.Invitation.Expires}
				}
			}),
		})
	})
	for _, answer := range []string{"SetPerson done", "SetPerson person-fixed", "LinkPerson done", "Invite done", "Delete not-yet", "Delete ended"} {
		if tally[answer] == 0 && !t.Failed() {
			t.Errorf("the model never reached %q: %v", answer, tally)
		}
	}
}
