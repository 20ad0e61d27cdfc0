package auditreport

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"strongroom.internal/cluster/audit"
)

// leavers answers whether somebody has signed in after leaving.
type leavers struct {
	// Accepted is apart from Refused, so that a flood of refusals can't push a sign-in off the page.
	Table, Accepted, Refused *table
	Untracked                int64 // departures after maxLeavers others
	AfterReturn, Successors  int64 // accepted sign-ins after being let back in; new accounts under a leaver's name
	RefusedAttempts          int64
	all                      []*leaver
	byPseudonym              map[string]*leaver
	byPerson                 map[*person]*leaver
}

// leaver is one departure.
type leaver struct {
	signInTally                // of the attempts after it
	entry, person, how, client string
	left                       int64
	erased, returned           string // when; empty: not in the period
	successor                  string // describes a new account under the same name
	successorSignIns           int64

	// An account opens when both of its suspensions are lifted.
	isSuspendedByDirectory, isSuspendedByHand bool
}

const maxLeavers = 50_000

func newLeavers() *leavers {
	attempts := []string{"Person", "Result", "Proof", "Left (UTC)", "Let back in", "Service", "Country", "Client"}
	return &leavers{
		byPseudonym: map[string]*leaver{}, byPerson: map[*person]*leaver{},
		Accepted: newEventTable(table{ID: "leavers-accepted", Title: "Accepted sign-ins after leaving", room: roomForLeavers, Columns: attempts}),
		Refused:  newEventTable(table{ID: "leavers-refused", Title: "Refused attempts after leaving", room: roomForLeavers, Columns: attempts}),
		Table: newEventTable(table{
			ID: "leavers", Title: "Leavers", room: roomForLeavers,
			Columns: []string{"Person", "How", "Client", "Erased", "Let back in", "Accepted after", "Refused after", "New account under this name"},
		}),
	}
}

// addEarlier adds those who, by the names file, had left when the period began. It forgets those who were back by then.
func (l *leavers) addEarlier(names *people, begin int64) {
	l.all = slices.DeleteFunc(l.all, func(x *leaver) bool { return x.returned != "" })
	maps.DeleteFunc(l.byPseudonym, func(_ string, x *leaver) bool { return x.returned != "" })
	maps.DeleteFunc(l.byPerson, func(_ *person, x *leaver) bool { return x.returned != "" })

	for id, p := range names.byPseudonym {
		if left := cmp.Or(p.left, p.erased); left != 0 && left < begin && l.byPerson[p] == nil {
			pseudonym := hex.EncodeToString(id[:])
			x := &leaver{entry: "earlier", person: names.label(pseudonym, left), how: "Left before the period, by the names file", left: left}
			if p.erased != 0 {
				x.erased = formatTime(p.erased)
			}
			l.track(pseudonym, p, x)
		}
	}
	slices.SortFunc(l.all, func(a, b *leaver) int {
		return cmp.Or(cmp.Compare(a.left, b.left), strings.Compare(a.person, b.person))
	})
}

func (l *leavers) track(pseudonym string, p *person, x *leaver) {
	if len(l.all) == maxLeavers {
		l.Untracked++
		return
	}
	l.all, l.byPseudonym[strings.Clone(pseudonym)] = append(l.all, x), x
	x.successor = "not known without the name"
	if p != nil {
		l.byPerson[p], x.successor = x, "no"
	}
}

// describeDeparture is empty for an event that is none.
func describeDeparture(e *event) string {
	switch {
	case e.Operation == "suspend-account" && e.hasSucceeded() && strings.Contains(e.Detail, "by the directory"):
		return "Suspended, because the staff directory has disabled or removed the person"
	case e.Operation != "delete-account":
		return ""
	case e.hasSucceeded():
		return "Erased"
	case e.Outcome != "not-yet" || e.FindDetail(audit.DetailVetoUntil) != "":
		return ""
	case e.FindDetail(audit.DetailLeaver) != "":
		return "Deleted as a leaver: suspended at once, and erased after a wait"
	}
	return "Deletion requested; whether that suspended the account is " + notRecorded
}

func (l *leavers) addChange(e *event) {
	x := l.byPseudonym[e.Account]
	if how := describeDeparture(e); how != "" && (x == nil || x.returned != "") {
		x = &leaver{entry: formatNumber(e.Index), person: e.nameSubject(), how: how, client: e.client, left: e.Time}
		l.track(e.Account, e.names.find(e.Account), x)
	}
	if x == nil || !e.hasSucceeded() {
		return
	}

	x.followSuspensions(e)
	switch when := fmt.Sprintf("%s, entry %d", formatTime(e.Time), e.Index); e.Operation {
	case "delete-account":
		x.erased = when
	case "resume-account", "cancel-removal":
		if !x.isSuspendedByDirectory && !x.isSuspendedByHand {
			x.returned = cmp.Or(x.returned, when+", by "+cmp.Or(e.approvers, e.client))
		}
	}
}

// followSuspensions takes a successful change of the leaver's account.
func (x *leaver) followSuspensions(e *event) {
	own, other := &x.isSuspendedByHand, &x.isSuspendedByDirectory
	if strings.Contains(e.Detail, "by the directory") {
		own, other = other, own
	}

	switch e.Operation {
	case "suspend-account":
		*own = true
	case "resume-account":
		*own, *other = false, *other || strings.Contains(e.Detail, audit.DetailStillSuspended)
	}
}

func (l *leavers) addSignIn(e *event) {
	x := l.byPseudonym[e.Account]
	if x == nil && len(l.byPerson) > 0 {
		p := e.names.find(e.Account)
		if p == nil {
			return
		}
		// Until the new account exists, an attempt at the name counts as the leaver's.
		if x = l.byPerson[p.previous]; x != nil && e.Time >= p.existsFrom() {
			if e.hasSucceeded() {
				x.successorSignIns++
			}
			return
		}
	}
	if x == nil {
		return
	}
	if x.returned != "" && e.hasSucceeded() {
		l.AfterReturn++
	}
	x.count(e)
	list := l.Refused
	if e.hasSucceeded() {
		list = l.Accepted
	}
	list.addEvent(e, func() []string {
		o := e.describeOccasion()
		return []string{
			e.nameSubject(), e.result, e.describeProof(), formatTime(x.left), cmp.Or(x.returned, "no"),
			o.Application, o.Country, e.client,
		}
	})
}

func (l *leavers) finish(names *people, end int64) {
	for _, p := range names.byPseudonym {
		if x := l.byPerson[p.previous]; x != nil && p.existsFrom() <= end {
			x.successor = fmt.Sprintf("since %s; accepted sign-ins: %d", formatDay(p.created), x.successorSignIns)
			l.Successors++
		}
	}
	for _, x := range l.all {
		l.RefusedAttempts += x.Refused
		l.Table.addRow(x.entry, formatTime(x.left), x.person, x.how, x.client, cmp.Or(x.erased, "not in the period"), cmp.Or(x.returned, "no"),
			formatNumber(x.LetIn()), formatNumber(x.Refused), x.successor)
	}
}
