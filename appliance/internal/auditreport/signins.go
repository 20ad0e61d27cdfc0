package auditreport

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"strongroom.internal/cluster/audit"
)

// signIns answers who has signed in, and from where.
type signIns struct {
	tally
	Attempts, Months *table
	WithoutMonth     int64 // attempts that are in no row of Months
	WithCountry      int64
	days             []day
	months           map[personMonth]*monthTotal
}

type personMonth struct {
	pseudonym, month string
	isAccount        bool
}

type monthTotal struct {
	tally
	person, month       string
	services, countries []string // of accepted sign-ins
}

const (
	maxPersonMonths = 20_000
	maxValuesInCell = 8
)

func newSignIns() *signIns {
	return &signIns{
		months: map[personMonth]*monthTotal{},
		Months: &table{
			ID: "months", Title: "Totals for each person and month", room: roomForMonths,
			Columns: []string{"Person", "Month", "Accepted", "Refused", "Accepted for", "Accepted from", "First entry", "Last entry"},
		},
		Attempts: newEventTable(table{
			ID: "sign-ins", Title: "Each attempt", room: roomForSignIns,
			Columns: []string{"Person", "Result", "Proof", "Service", "Country", "Purpose", "Client", "Sign-in id"},
		}),
	}
}

// describeSignIn says of a sign-in's missing facts that they aren't recorded.
func (e *event) describeSignIn() signIn {
	if e.kind != audit.KindSignIn {
		return e.signIn
	}
	return signIn{
		cmp.Or(e.signInID, notRecorded), cmp.Or(e.service, notRecorded), cmp.Or(e.country, notRecorded), cmp.Or(e.purpose, notRecorded),
	}
}

func (s *signIns) add(e *event) {
	s.count(e)
	if e.country != "" {
		s.WithCountry++
	}
	if number := e.Time / dayLength; len(s.days) == 0 || s.days[len(s.days)-1].number != number {
		s.days = append(s.days, day{number: number, month: formatDay(e.Time)[:len("2006-01")]})
	}
	today := &s.days[len(s.days)-1]
	today.count(e)
	s.countForMonth(e, today.month)
	s.Attempts.addEvent(e, func() []string {
		in, proof := e.describeSignIn(), e.what
		if e.hasSucceeded() && e.Key != "" {
			proof += ", key " + e.Key
		}
		return []string{e.person(), e.result, proof, in.service, in.country, in.purpose, e.client, in.signInID}
	})
}

func (s *signIns) countForMonth(e *event, month string) {
	key := personMonth{pseudonym: e.Account, month: month, isAccount: true}
	if !e.hasSucceeded() && slices.Contains(e.names.Tenants, e.Tenant) {
		if p := e.names.find(e.Account); p != nil {
			key.isAccount = e.Time >= p.existsFrom()
		} else if s.months[key] == nil { // otherwise guessed names would fill the table
			key.pseudonym = ""
		}
	}
	total := s.months[key]
	if total == nil {
		if len(s.months) == maxPersonMonths {
			s.WithoutMonth++
			return
		}
		key.pseudonym = strings.Clone(key.pseudonym)
		total = &monthTotal{person: cmp.Or(e.names.label(key.pseudonym, e.Time), "no account (mistyped, guessed or erased names)"), month: month}
		s.months[key] = total
	}
	if total.count(e); e.hasSucceeded() {
		total.services = addDistinct(total.services, cmp.Or(e.service, notRecorded))
		total.countries = addDistinct(total.countries, cmp.Or(e.country, notRecorded))
	}
}

func addDistinct(values []string, value string) []string {
	switch {
	case len(values) > maxValuesInCell || slices.Contains(values, value):
		return values
	case len(values) == maxValuesInCell:
		return append(values, "and others")
	}
	return append(values, strings.Clone(value))
}

func (s *signIns) finish() {
	byPerson := func(a, b *monthTotal) int {
		return cmp.Or(strings.Compare(a.person, b.person), cmp.Compare(a.first, b.first))
	}
	for _, m := range slices.SortedFunc(maps.Values(s.months), byPerson) {
		s.Months.addRow(m.person, m.month, formatNumber(m.Succeeded), formatNumber(m.Failed), strings.Join(m.services, ", "),
			strings.Join(m.countries, ", "), formatNumber(m.first), formatNumber(m.last))
	}
}
