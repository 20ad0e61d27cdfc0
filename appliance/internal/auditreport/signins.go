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
	signInTally
	Attempts, Months *table
	WithoutMonth     int64 // attempts that are in no row of Months
	WithCountry      int64
	Locked, NotMe    int64 // among the refusals
	days             []day
	months           map[personMonth]*monthTotal
}

// signInTally counts the attempts that rows stand for.
type signInTally struct {
	Accepted, Waived, Refused int64
	first, last               int64 // entries
}

func (t *signInTally) count(e *event) {
	if t.total() == 0 {
		t.first = e.Index
	}
	t.last = e.Index

	switch e.row.Result {
	case audit.SignInAdmitted:
		t.Accepted++
	case audit.SignInWaived:
		t.Waived++
	default:
		t.Refused += e.row.Attempts
	}
}

// LetIn counts the admissions with and without a second factor.
func (t signInTally) LetIn() int64 { return t.Accepted + t.Waived }

func (t signInTally) total() int64 { return t.LetIn() + t.Refused }

type personMonth struct {
	pseudonym, month string
	isAccount        bool
}

type monthTotal struct {
	signInTally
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
			Columns: []string{
				"Person", "Month", "Accepted", "Without a second factor", "Refused", "Accepted for", "Accepted from",
				"First entry", "Last entry",
			},
		},
		Attempts: newEventTable(table{
			ID: "sign-ins", Title: "Each admission and refusal", room: roomForSignIns,
			Columns: []string{
				"Person", "Result", "Proof", "Credential", "Service", "Country", "Purpose", "Client", "Sign-in id",
			},
		}),
	}
}

var purposes = map[string]string{
	"device": "sign in on a device", "browser": "sign in with a browser", "legacy": "sign in at a code prompt, as of a VPN",
	"password-reset": "reset the password", "change": "confirm a change of the account",
}

// describeOccasion says of a sign-in's missing facts that they aren't recorded.
func (e *event) describeOccasion() audit.SignInOccasion {
	o := e.row.SignInOccasion
	if o.Purpose = cmp.Or(purposes[o.Purpose], o.Purpose); e.kind != audit.KindSignIn {
		return o
	}
	return audit.SignInOccasion{
		SignIn: cmp.Or(o.SignIn, notRecorded), Application: cmp.Or(o.Application, notRecorded),
		Country: cmp.Or(o.Country, notRecorded), Purpose: cmp.Or(o.Purpose, notRecorded),
	}
}

// describeCredential is empty if no credential has a part in the event.
func (e *event) describeCredential() string {
	if e.row.Result == audit.SignInAdmitted {
		return cmp.Or(e.row.Credential, notRecorded)
	}
	return e.row.Credential
}

// describeProof also gives the number of attempts that were only counted.
func (e *event) describeProof() string {
	if e.Operation == audit.OpCountRefusals {
		return e.what + ": " + formatNumber(e.row.Attempts)
	}
	return e.what
}

func (s *signIns) add(e *event) {
	s.count(e)
	if e.row.Country != "" {
		s.WithCountry += e.row.Attempts
	}
	switch e.row.Reason {
	case audit.ReasonLocked:
		s.Locked += e.row.Attempts
	case audit.ReasonNotMe:
		s.NotMe++
	}

	if number := e.Time / dayLength; len(s.days) == 0 || s.days[len(s.days)-1].number != number {
		s.days = append(s.days, day{number: number, month: formatDay(e.Time)[:len("2006-01")]})
	}
	today := &s.days[len(s.days)-1]
	today.count(e)
	s.countForMonth(e, today.month)
	s.Attempts.addEvent(e, func() []string {
		o := e.describeOccasion()
		return []string{
			e.nameSubject(), e.result, e.describeProof(), e.describeCredential(),
			o.Application, o.Country, o.Purpose, e.client, o.SignIn,
		}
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
			s.WithoutMonth += e.row.Attempts
			return
		}
		key.pseudonym = strings.Clone(key.pseudonym)
		total = &monthTotal{person: cmp.Or(e.names.label(key.pseudonym, e.Time), "no account (mistyped, guessed or erased names)"), month: month}
		s.months[key] = total
	}
	if total.count(e); e.hasSucceeded() {
		total.services = addDistinct(total.services, cmp.Or(e.row.Application, notRecorded))
		total.countries = addDistinct(total.countries, cmp.Or(e.row.Country, notRecorded))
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
		s.Months.addRow(m.person, m.month, formatNumber(m.Accepted), formatNumber(m.Waived), formatNumber(m.Refused),
			strings.Join(m.services, ", "), strings.Join(m.countries, ", "), formatNumber(m.first), formatNumber(m.last))
	}
}
