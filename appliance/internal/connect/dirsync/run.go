package dirsync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/mail"
)

// Synchroniser keeps one tenant in step with one group.
type Synchroniser struct {
	Cluster   *client.Client // with the key of an enroller
	OwnKey    client.Folder  // of Cluster; empty if this connector must not renew it
	Directory *directory.Directory
	Group     string         // empty: everybody whom the filter finds
	Sender    letters.Sender // of invitations
	Mail      *mail.Server   // nil: nobody is invited
	Rules     Rules
	Log       hclog.Logger
	Now       func() time.Time
}

// Options are those of one run.
type Options struct {
	// AllowDepartures is how many vanished people somebody has confirmed. It counts only for a mass departure.
	AllowDepartures int
	// AllowMatches is how many of Plan.Unconfirmed somebody has confirmed.
	AllowMatches int
	// MailDeadline is the time after which no mail is begun; zero: none.
	MailDeadline time.Time
}

// Report says what a run has planned and done.
type Report struct {
	*Plan
	Done    map[Change]int
	Refused int // steps that the cluster has refused
	Mailed  int
}

// ErrMail marks a run that has made all its changes, and could not send its mails.
var ErrMail = errors.New("sending invitations failed")

// ReadPlan reads the accounts and the people, and changes nothing. The accounts come first. Otherwise an account that another run
// has just created for a newcomer would look like a leaver's.
func (s *Synchroniser) ReadPlan(ctx context.Context) (*Plan, error) {
	all, err := s.readAccounts(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the accounts: %w", err)
	}
	roster, err := s.Directory.ReadMembers(ctx, s.Group)
	if err != nil {
		// Not %w: its causes aren't those of a node.
		return nil, fmt.Errorf("reading the directory failed, so nothing is changed: %v", err)
	}

	rules := s.Rules
	rules.UpgradedAt = all.UpgradedAt
	if roster.Fallback != "" {
		rules.ReplicaLag = maxReplicaLag
	}

	// A failed lookup must not keep the other leavers from being suspended.
	namesakes, lookupErr := s.findNamesakes(ctx, ListNamesToLookUp(roster.People, all.Accounts))
	plan := NewPlan(Listing{roster.People, namesakes}, all.Accounts, rules, s.Now())
	if lookupErr == nil && plan.IsMassDeparture() {
		lookupErr = s.findVanishedLeavers(ctx, plan)
	}
	if lookupErr != nil {
		plan.LookupErr = fmt.Errorf("looking users up outside the group failed, so some leavers may be missed: %v", lookupErr)
	}

	plan.Fallback = roster.Fallback
	plan.warned = listWarnedAccounts(all.Accounts)
	return plan, nil
}

// findNamesakes returns the people who have each name. After an error, it returns those that it has found so far.
func (s *Synchroniser) findNamesakes(ctx context.Context, names []string) (map[string][]directory.Person, error) {
	namesakes, progress := map[string][]directory.Person{}, s.newProgress("looking up unlinked accounts", len(names))
	for _, name := range names {
		people, err := s.Directory.FindPeopleNamed(ctx, name)
		if err != nil {
			return namesakes, err
		}
		namesakes[name] = people
		progress.advance()
	}
	return namesakes, nil
}

// Probe reads the group and signs in to the mail server, and lists what fails. It doesn't ask the cluster.
func (s *Synchroniser) Probe(ctx context.Context) (failures []error) {
	if _, err := s.Directory.Members(ctx, s.Group); err != nil {
		failures = append(failures, fmt.Errorf("group: its members can't be listed, so no run will change anything: %w",
			err))
	}
	if s.Mail != nil {
		if err := s.Mail.CheckRelay(ctx); err != nil {
			failures = append(failures, fmt.Errorf("smtp: nobody will be invited: %w", err))
		}
	}
	return failures
}

// accountsPerPage is the API's maximum.
const accountsPerPage = 2000

// readAccounts returns all pages as one.
func (s *Synchroniser) readAccounts(ctx context.Context) (*wire.Accounts, error) {
	var accounts []wire.AccountRow
	for query := (wire.AccountQuery{Limit: accountsPerPage}); ; {
		page, err := s.Cluster.ListAccounts(ctx, query)
		if err != nil {
			return nil, err
		}

		accounts = append(accounts, page.Accounts...)
		if page.Next == "" {
			page.Accounts = accounts
			return page, nil
		}
		query.After = page.Next
	}
}

// Run makes a plan and carries it out. The report is nil if there is no plan.
func (s *Synchroniser) Run(ctx context.Context, o Options) (*Report, error) {
	plan, err := s.ReadPlan(ctx)
	if err != nil {
		return nil, err
	}
	s.logFallback(plan)

	failures := []error{plan.LookupErr}
	if plan.IsMassDeparture() && plan.Vanished > o.AllowDepartures {
		plan.holdDepartures()
		failures = append(failures, MassDepartureError{plan.Vanished, plan.Open})
	}
	if len(plan.Unconfirmed) > o.AllowMatches {
		plan.Steps = slices.DeleteFunc(plan.Steps, func(step Step) bool { return step.NeedsConfirmation })
	} else {
		plan.Unconfirmed = nil
	}

	report := &Report{Plan: plan, Done: map[Change]int{}}
	if err := s.takeSteps(ctx, report); err != nil {
		return report, errors.Join(append(failures, err)...)
	}
	for _, a := range plan.warned {
		s.reportPasswordChange(ctx, a.Account, a.Person.ID)
	}

	if report.Refused > 0 {
		failures = append(failures, fmt.Errorf("the cluster has refused changes to %d accounts, which the log names", report.Refused))
	}
	if err := s.sendLetters(ctx, report, o.MailDeadline); err != nil {
		failures = append(failures, fmt.Errorf("%w: %v", ErrMail, err))
	}
	return report, errors.Join(failures...)
}

// stepsAtOnce lets the cluster commit several changes with one write, and leaves it room for sign-ins.
const stepsAtOnce = 8

// takeSteps carries out the plan's steps in parallel, starting with users who have left.
// It continues after a step that the cluster rejects, and stops at any other failure.
func (s *Synchroniser) takeSteps(ctx context.Context, report *Report) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	queue, progress := make(chan Step), s.newProgress("changing accounts", len(report.Steps))
	var workers sync.WaitGroup
	var mu sync.Mutex // guards report
	for range stepsAtOnce {
		workers.Go(func() {
			for step := range queue {
				done, err := s.takeStep(ctx, step)
				progress.advance()
				mu.Lock()
				for _, change := range done {
					report.Done[change]++
				}
				if client.IsRejection(err) {
					report.Refused++
					s.Log.Warn("the cluster refuses a change", "error", err)
				} else if err != nil {
					stop(err)
				}
				mu.Unlock()
			}
		})
	}
	for _, leavers := range []bool{true, false} {
		for _, step := range report.Steps {
			if (step.Reason != "") == leavers && ctx.Err() == nil {
				queue <- step
			}
		}
	}
	close(queue)
	workers.Wait()
	return context.Cause(ctx)
}

// takeStep makes an account's changes in order, and returns those that are made.
func (s *Synchroniser) takeStep(ctx context.Context, step Step) (done []Change, err error) {
	for _, change := range step.Changes {
		if change == Resume && step.Owner.ID != "" {
			s.reportPasswordChange(ctx, step.Account, step.Owner.ID)
		}

		if change == Create || change == Update {
			_, err = s.Cluster.PutAccount(ctx, step.Account, wire.NewAccount{Person: &step.Owner})
		} else {
			suspension := wire.AccountSuspension{Directory: true, Suspended: change != Resume, Delete: change == Delete}
			_, err = s.Cluster.PutSuspension(ctx, step.Account, suspension)
		}
		if problem, is := errors.AsType[*wire.Problem](err); is && problem.Named("not-found") { // somebody has just erased it
			return done, nil
		} else if err != nil {
			return done, fmt.Errorf("applying the change %s to the account %q: %w", change, step.Account, err)
		}
		done = append(done, change)
		fields := []any{"account", step.Account, "login", step.Owner.Login}
		if step.Reason != "" {
			fields = append(fields, "reason", step.Reason)
		}
		s.Log.Info(string(change), fields...)
	}
	return done, nil
}

// listWarnedAccounts returns the linked accounts with a recent warning that no known password change has followed.
func listWarnedAccounts(accounts []wire.AccountRow) (warned []wire.AccountRow) {
	for _, a := range accounts {
		if a.Person != nil && a.Warning != nil && a.Warning.IsOpen() {
			warned = append(warned, a)
		}
	}
	return warned
}

// reportPasswordChange tells the cluster if a warned or returning user has a new password. Otherwise, an intruder
// would keep app passwords and sessions in applications. After a failure, the user's next sign-in makes the report.
func (s *Synchroniser) reportPasswordChange(ctx context.Context, account, personID string) {
	a, err := s.Cluster.GetAccount(ctx, account)
	if err == nil && a.PasswordWatch != nil {
		var person directory.Person
		if person, err = s.Directory.Recheck(ctx, personID, directory.WithoutGroups); err == nil {
			_, err = person.ReportChanges(ctx, s.Cluster, a)
		}
	}
	if err != nil && !directory.RefusalOf(err).MeansLeaver() {
		s.Log.Warn("checking a user for a new password", "account", account, "error", err)
	}
}

// progress logs how far long work has come. It is safe for concurrent use.
type progress struct {
	log   hclog.Logger
	what  string
	total int
	done  atomic.Int64
}

func (s *Synchroniser) newProgress(what string, total int) *progress {
	return &progress{log: s.Log, what: what, total: total}
}

func (p *progress) advance() {
	const every = 100
	if done := p.done.Add(1); done%every == 0 {
		p.log.Info(p.what, "done", done, "of", p.total)
	}
}
