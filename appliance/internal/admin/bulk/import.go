package bulk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/hsm/otp"
)

// Bounds on what is done at once. A node takes 256 requests on one connection.
const (
	DefaultConcurrency = 8
	MaxConcurrency     = 64
)

const (
	// resendWithin is how long after it was sent a request is repeated with its key. The cluster remembers keys for ten
	// minutes (account.RequestLife); the difference is for requests that were long under way.
	resendWithin = 8 * time.Minute
	// clockSlack is by how much this machine's clock may differ from the cluster's.
	clockSlack = 5 * time.Minute
)

// Import is one run of an import.
type Import struct {
	Cluster *client.Client
	// Timeout bounds each request, with its repetitions on other nodes.
	Timeout time.Duration
	// File and Target name the import; see FileID and Target.
	File, Target string
	// Journal is what earlier runs did; for Check alone, one of ReadJournal will do.
	Journal *Journal
	// Beside adds a token to an account that has an authenticator of the same parameters, which this import didn't add.
	// Without it such a token is Refused by Check: it may be the same one, of an import whose file was edited since, or
	// that ran elsewhere.
	Beside bool
	// TwoStep imports phones for two-step verification, instead of as ordinary ones.
	TwoStep bool
	// Proofs need Check, which gives each invitation to a row.
	Proofs Proofs
	// Create makes accounts that aren't there.
	Create bool
	// NamesAsWritten also makes those whose names are in Doubt.
	NamesAsWritten bool
	// Concurrency is how many accounts are served at once; 0: DefaultConcurrency.
	Concurrency int
	// Now is the clock; nil: time.Now.
	Now func() time.Time

	owners  map[string]Owner // by account; only of a file with logins
	handled atomic.Int64
	waiting atomic.Int64 // rows that busy TPMs have refused, and that are being repeated
}

// Handled is how many rows are settled so far. It may be called while Check or Run is under way.
func (im *Import) Handled() int { return int(im.handled.Load()) }

func (im *Import) now() time.Time {
	if im.Now == nil {
		return time.Now()
	}
	return im.Now()
}

// newRequestContext returns the context of one request. It outlives an interruption, so that the outcome of what was sent is learnt.
func (im *Import) newRequestContext(ctx context.Context, key string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), im.Timeout)
	if key != "" {
		ctx = client.WithIdempotencyKey(ctx, key)
	}
	return client.WithStepUp(ctx, im.Proofs.StepUp), cancel
}

// Run imports what isn't settled. It ends early, with the reason as its error, when going on makes no sense: the
// context has ended, the journal can't be written, the cluster can't be reached, or policy forbids it. Run waits for
// rows that were sent by then. The others aren't settled.
func (im *Import) Run(ctx context.Context, rows []*Row) error {
	im.handled.Store(0)
	return im.forEachAccount(ctx, rows, func(ctx context.Context, name string, rows []*Row) error {
		hasPhones := slices.ContainsFunc(rows, func(r *Row) bool { return r.phones != nil })
		if im.Create && (hasPhones || im.owners[name].CreateAccount != nil) { // otherwise, a token creates it itself
			err := im.createAccount(ctx, name)
			if wire.ProblemName(err) == "name-differs-by-case" {
				Settle(rows, Refused, otherCaseReason)
				return nil
			}
			if err != nil {
				return err
			}
		}
		for _, r := range rows {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err := im.importRow(ctx, r); err != nil {
				return err
			}
		}
		return nil
	})
}

func (im *Import) createAccount(ctx context.Context, name string) error {
	request, cancel := im.newRequestContext(ctx, "")
	defer cancel()
	var err error
	if createWithID := im.owners[name].CreateAccount; createWithID != nil {
		err = createWithID(request)
	} else {
		_, err = im.Cluster.PutAccount(request, name, wire.NewAccount{})
	}
	if err != nil {
		return fmt.Errorf("making account %s: %w", name, err)
	}
	return nil
}

// forEachAccount calls act for each account that has rows which aren't settled, several at once, until the first error or the end
// of the context.
func (im *Import) forEachAccount(
	ctx context.Context, rows []*Row, act func(ctx context.Context, account string, rows []*Row) error,
) error {
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(cmp.Or(im.Concurrency, DefaultConcurrency))
	for _, rows := range groupUnsettledByAccount(rows) {
		workers.Go(func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			defer im.handled.Add(int64(len(rows)))
			return act(ctx, rows[0].Account, rows)
		})
	}
	return workers.Wait()
}

// groupUnsettledByAccount keeps the file's order.
func groupUnsettledByAccount(rows []*Row) (groups [][]*Row) {
	at := make(map[string]int)
	for _, r := range rows {
		if r.isSettled() {
			continue
		}
		i, ok := at[r.Account]
		if !ok {
			i = len(groups)
			at[r.Account], groups = i, append(groups, nil)
		}
		groups[i] = append(groups[i], r)
	}
	return groups
}

// importRow imports one token, or the phones of one account. An error ends the import; what concerns this row alone settles it.
func (im *Import) importRow(ctx context.Context, r *Row) error {
	if r.phones != nil {
		return im.addPhones(ctx, r)
	}
	if err := im.checkEarlierImport(ctx, r); err != nil || r.isSettled() {
		return err
	}
	again, err := im.resolveUnknownOutcome(ctx, r)
	if err != nil || r.isSettled() {
		return err
	}
	if !again {
		now := im.now()
		if err := im.Journal.appendLine(journalLine{Sent: r.Row, Account: r.Account, At: &now}); err != nil {
			return err
		}
	}
	// From here on, a crash leaves a row that was sent.
	sent, _ := im.Journal.findPending(r.Row)
	token := wire.NewCredential{
		Authenticator: &wire.Authenticator{URI: wire.NewSecret(r.record.URI.Format())}, Invitation: r.invitation, CreateAccount: im.Create,
	}
	var a *wire.Answer
	key := idempotencyKey(im.File, im.Target, r.Row, r.Account, sent.try)
	send := func(request context.Context) (err error) {
		a, err = im.Cluster.AddCredential(request, r.Account, token)
		return err
	}
	err = im.sendDespiteOverload(ctx, key, send)
	switch {
	case err == nil && a.Issued.Credential == "": // the answer to an invitation doesn't name a credential that was there
		r.settle(Refused, "its account has this token already")
		return im.Journal.appendLine(journalLine{Free: r.Row})
	case err == nil:
		r.Credential, r.Entry = a.Issued.Credential, a.Entry
		r.settle(Imported, "")
		return im.Journal.appendLine(journalLine{Done: r.Row, Account: r.Account, Credential: r.Credential})
	case errors.Is(err, client.ErrUnknownOutcome):
		r.settle(Unknown, "it may have been imported; run the import again within minutes to find out")
		return err
	}
	// Nothing was done.
	if err := im.Journal.appendLine(journalLine{Free: r.Row}); err != nil {
		return err
	}
	return r.settleIfRefused(err)
}

// settleIfRefused settles a row that a node refuses. The error stays if every other row would be refused too.
func (r *Row) settleIfRefused(err error) error {
	var problem *client.Problem
	if !errors.As(err, &problem) || errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrUnknownOutcome) {
		return err
	}
	for _, all := range []string{"policy", "forbidden", "certificate-required"} {
		if problem.Named(all) {
			return err
		}
	}
	r.settle(Refused, describeRefusal(problem))
	return nil
}

// resolveUnknownOutcome decides what becomes of a token that an earlier run sent without learning the outcome: again means to send it
// with the key that it had.
func (im *Import) resolveUnknownOutcome(ctx context.Context, r *Row) (again bool, err error) {
	sent, pending := im.Journal.findPending(r.Row)
	if !pending {
		return false, nil
	}
	since := im.now().Sub(sent.at)
	if sent.identity == im.Journal.identity && since >= 0 && since < resendWithin {
		return true, nil
	}
	request, cancel := im.newRequestContext(ctx, "")
	defer cancel()
	a, err := im.Cluster.GetAccount(request, r.Account)
	if err != nil && wire.ProblemName(err) != "not-found" {
		return false, err
	}
	if a == nil {
		return false, nil
	}
	if found := im.findSimilarAuthenticators(a, r, sent.at.Add(-clockSlack)); len(found) > 0 {
		r.settle(Unknown, fmt.Sprintf("an earlier run may have imported it as authenticator %s; remove that one and "+
			"run the import again",
			found[0]))
	}
	return false, nil
}

// findSimilarAuthenticators finds the authenticators of the token's parameters, added at a time or after it, which aren't known to be
// other tokens of this import.
func (im *Import) findSimilarAuthenticators(a *wire.Account, r *Row, after time.Time) (ids []string) {
	for _, c := range a.Credentials {
		if c.Authenticator == nil || c.AddedAt.Before(after) || im.Journal.hasImported(r.Account, c.ID) {
			continue
		}
		known := *c.Authenticator
		known.Issuer = "" // two files can write it differently
		if known == toWireAuthenticator(r.record.URI.Params) {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

func toWireAuthenticator(p otp.Params) wire.Authenticator {
	return wire.Authenticator{
		Type: p.Mode.String(), Algorithm: p.Hash.String(), Digits: int(p.Digits), Period: int(p.Period),
	}
}

const otherCaseReason = "its account is not created, because another one has this name in other case: " +
	"use that spelling, or set case_sensitive_names in the policy"

// describeRefusal puts a node's decision into words, without the request's id.
func describeRefusal(p *client.Problem) string {
	switch {
	case p.Named("not-found"):
		return "its account does not exist"
	case p.Named("limit"):
		return "its account has as many devices and authenticators as it may have"
	case p.Named("name-differs-by-case"):
		return otherCaseReason
	case p.Named("step-up"):
		return "its account has a factor, or had one: give the --step-up of a sign-in that has just proved one, or --invitations"
	case len(p.Errors) > 0:
		return p.Errors[0].Field + ": " + p.Errors[0].Reason
	}
	return p.Title
}
