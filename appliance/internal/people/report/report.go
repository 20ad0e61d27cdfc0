// Package report makes the report for a head of security: who is enrolled and with what, who hasn't signed in, and the failures, locks
// and resets of a week. The help desk's page and `strongroom account report` both show it.
//
// It needs only the list of accounts. Names come from its rows. The week is counts, which the nodes take from the log.
package report

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

const (
	// Days is how many days a report has, today included.
	Days = 7
	// DefaultUnusedDays and MaxUnusedDays are for Options.UnusedDays.
	DefaultUnusedDays = 30
	MaxUnusedDays     = 3650

	accountsPerPage = 2000
)

// Report is one tenant at one time.
type Report struct {
	ReadAt     time.Time `json:"read_at"`
	TimeZone   string    `json:"time_zone"` // of the days
	UnusedDays int       `json:"unused_days"`
	Counts     []Count   `json:"counts"` // of Groups
	Days       []Day     `json:"days"`   // the oldest first
	People     []Person  `json:"people,omitzero"`
}

// Day is what happened on one day.
type Day struct {
	Date       string `json:"date"` // such as 2026-07-01
	Failures   int64  `json:"failures"`
	Locks      int64  `json:"locks"`
	Resets     int64  `json:"resets"`
	Incomplete bool   `json:"incomplete,omitzero"` // the true numbers may be higher
}

// Person is one account.
type Person struct {
	Account     string    `json:"account"`
	Login       string    `json:"login,omitzero"`
	Factors     []string  `json:"factors,omitzero"`
	UsedAt      time.Time `json:"used_at,omitzero"`
	NotSignedIn bool      `json:"not_signed_in"` // within Report.UnusedDays
	Locked      bool      `json:"locked"`
	Suspended   bool      `json:"suspended"`
	HasLeft     bool      `json:"left"`            // the synchronisation has suspended the account, or it is deleted
	IsWaived    bool      `json:"waived,omitzero"` // they rely on enrol_until, and UsedAt is their last sign-in by it

	Exposed []string `json:"exposed,omitzero"` // ids of the credentials that were on a stolen node
}

// Options say how a report is read.
type Options struct {
	Now        time.Time // days begin at midnight in its time zone
	UnusedDays int       // after so many days without a right proof, a person counts as not signed in
	// OnProgress is called after each request. It may be nil.
	OnProgress func(Progress)
}

// Progress is how much of a report has been read.
type Progress struct {
	Days, Accounts int
}

// Read makes a report, with the key of a help desk or an officer. The accounts aren't all of one moment.
func Read(ctx context.Context, cluster *client.Client, o Options) (*Report, error) {
	r := &Report{ReadAt: o.Now.Truncate(time.Second), TimeZone: o.Now.Format("MST"), UnusedDays: o.UnusedDays}
	showProgress := func() {
		if o.OnProgress != nil {
			o.OnProgress(Progress{Days: len(r.Days), Accounts: len(r.People)})
		}
	}
	for daysAgo := Days - 1; daysAgo >= 0; daysAgo-- {
		day, err := readDay(ctx, cluster, startOfDay(o.Now, -daysAgo), startOfDay(o.Now, 1-daysAgo))
		if err != nil {
			return nil, err
		}
		r.Days = append(r.Days, day)
		showProgress()
	}
	unusedSince := o.Now.AddDate(0, 0, -o.UnusedDays)
	for query := (wire.AccountQuery{Limit: accountsPerPage}); ; {
		page, err := cluster.ListAccounts(ctx, query)
		if err != nil {
			return nil, fmt.Errorf("listing the accounts: %w", err)
		}
		for i := range page.Accounts {
			r.People = append(r.People, newPerson(&page.Accounts[i], unusedSince))
		}
		showProgress()
		if query.After = page.Next; query.After == "" {
			r.Counts = countGroups(r.People)
			return r, nil
		}
	}
}

// SumDays adds up the days. The sum has no date.
func (r *Report) SumDays() (sum Day) {
	for _, d := range r.Days {
		sum.Failures += d.Failures
		sum.Locks += d.Locks
		sum.Resets += d.Resets
		sum.Incomplete = sum.Incomplete || d.Incomplete
	}
	return sum
}

// startOfDay is the midnight that begins the day so many days after that of t.
func startOfDay(t time.Time, days int) time.Time {
	year, month, day := t.Date()
	midnight := time.Date(year, month, day+days, 0, 0, 0, 0, t.Location())
	if midnight.Hour() == 23 { // the clocks went forward at midnight, so this day begins at one
		return midnight.Add(time.Hour)
	}
	return midnight
}

func readDay(ctx context.Context, cluster *client.Client, from, to time.Time) (Day, error) {
	page, err := cluster.ListAccounts(ctx, wire.AccountQuery{Limit: 1, ActivityFrom: from.UTC(), ActivityTo: to.UTC()})
	if err != nil {
		return Day{}, fmt.Errorf("counting failures, locks and resets: %w", err)
	}

	a := page.Activity
	if a == nil {
		return Day{}, errors.New("counting failures, locks and resets: the node's answer has no counts")
	}
	return Day{Date: from.Format(time.DateOnly), Failures: a.Failures, Locks: a.Locks, Resets: a.Resets, Incomplete: a.Incomplete}, nil
}

func newPerson(a *wire.AccountRow, unusedSince time.Time) Person {
	p := Person{
		Account: a.Account, Factors: a.Factors, UsedAt: a.UsedAt, NotSignedIn: a.UsedAt.Before(unusedSince),
		Locked: a.Locked, Suspended: a.Suspended, Exposed: a.Exposed,
		HasLeft: !a.ErasedAt.IsZero() || a.Directory != nil && !a.Directory.SuspendedAt.IsZero(),
	}
	if a.Waiver != nil {
		p.IsWaived, p.UsedAt, p.NotSignedIn = true, a.Waiver.UsedAt, a.Waiver.UsedAt.Before(unusedSince)
	}
	if a.Person != nil {
		p.Login = a.Person.Login
	}
	return p
}
