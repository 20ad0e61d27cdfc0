package server

import (
	"context"
	"fmt"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/cluster/node"
)

const (
	// maxActivityPeriod is the longest period for which activity is counted. It covers the longest day of any time
	// zone.
	maxActivityPeriod = 26 * time.Hour
	// maxCountingTime limits the time that one request spends counting log entries, which matters after a flood of
	// guesses.
	maxCountingTime = 5 * time.Second
)

// failureOutcomes lists the outcomes that count as failed attempts: the proof was checked and refused.
var failureOutcomes = []account.Outcome{
	account.Wrong, account.Spent, account.BadSignature, account.Suspended, account.Expired, account.Reused, account.OutOfScope,
}

// countActivity counts a tenant's failures, locks and resets in a period. It reads the log's index, so verifications do
// no extra work for it. A node counts for one request at a time, and so uses one core at most.
func (a *API) countActivity(ctx context.Context, c *call, r *wire.AccountQuery) (*wire.Activity, error) {
	if c.Role != node.Helpdesk && c.Role != node.Officer {
		return nil, fmt.Errorf("the role %v may not read activity counts from the log: %w", c.Role, errForbidden)
	}
	if period := r.ActivityTo.Sub(r.ActivityFrom); r.ActivityFrom.IsZero() || period <= 0 || period > maxActivityPeriod {
		return nil, invalidField("activity_to", "must be after activity_from, by at most 26 hours")
	}

	select {
	case a.activityTurn <- struct{}{}:
		defer func() { <-a.activityTurn }()
	case <-ctx.Done():
		return nil, fmt.Errorf("the request ended while it waited for other activity reports: %w", node.ErrUnavailable)
	}

	counter := activityCounter{
		node:     a.node,
		period:   index.Query{Tenant: c.Tenant, From: r.ActivityFrom, To: r.ActivityTo},
		deadline: time.Now().Add(maxCountingTime),
	}
	if err := counter.countAll(ctx); err != nil {
		return nil, err
	}

	isPruned, err := a.isLogPrunedSince(ctx, r.ActivityFrom)
	counter.counts.Incomplete = counter.counts.Incomplete || isPruned
	return &counter.counts, err
}

// isLogPrunedSince reports whether log entries from this time or later may have been pruned.
func (a *API) isLogPrunedSince(ctx context.Context, since time.Time) (bool, error) {
	beginning, err := a.findLogBeginning(ctx)
	if beginning == nil {
		return false, err
	}
	return beginning.Time.IsZero() || !beginning.Time.Before(since), nil
}

// activityCounter counts a tenant's failed attempts, locks and resets in a period, from the log.
type activityCounter struct {
	node     *node.Node
	period   index.Query
	deadline time.Time
	counts   wire.Activity
}

// countAll counts the resets, the locked accounts and the failed attempts. It begins with what is rare, so that the
// deadline cuts only the failures short.
func (x *activityCounter) countAll(ctx context.Context) error {
	resets := x.period
	resets.Operation, resets.Outcome = "reset-account", account.Done.String()
	if err := x.forEachEntry(ctx, resets, func(*audit.Entry) { x.counts.Resets++ }); err != nil {
		return err
	}

	locks, pseudonyms := x.period, map[string]bool{}
	locks.Outcome = account.Locked.String()
	if err := x.forEachEntry(ctx, locks, func(e *audit.Entry) { pseudonyms[strings.Clone(e.Account)] = true }); err != nil {
		return err
	}
	x.counts.Locks = int64(len(pseudonyms))

	for _, outcome := range failureOutcomes {
		failures := x.period
		failures.Outcome = outcome.String()
		err := x.forEachEntry(ctx, failures, func(e *audit.Entry) {
			if isPersonsAttempt(e.Operation) {
				x.counts.Failures++
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// isPersonsAttempt reports whether a logged operation is an attempt by a person. It leaves out what a browser or a
// device sends by itself, such as an old cookie.
func isPersonsAttempt(operation string) bool {
	if operation == "verify-browser" || operation == "verify-device" {
		return false
	}
	return strings.HasPrefix(operation, "verify") || operation == "resynchronise"
}

func (x *activityCounter) forEachEntry(ctx context.Context, wanted index.Query, fn func(*audit.Entry)) error {
	query := node.LogQuery{Query: wanted, Oldest: true, Limit: node.MaxFound}
	for time.Now().Before(x.deadline) {
		page, err := x.node.SearchLog(ctx, query)
		if err != nil {
			return err
		}
		for _, found := range page.Found {
			e, err := audit.ParseEntry(found.Entry)
			if err != nil {
				return fmt.Errorf("reading entry %d: %w", found.Index, err)
			}
			fn(e)
		}
		if query.Cursor = page.Cursor; query.Cursor == "" {
			return nil
		}
	}

	x.counts.Incomplete = true
	return nil
}
