package api

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

func (a *API) listAccounts(ctx context.Context, c *call, r *wire.AccountQuery) (*wire.Accounts, error) {
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}
	policy, err := a.node.Policy(c.Tenant)
	if err != nil {
		return nil, err
	}
	w, now := &wire.Accounts{Accounts: []wire.AccountRow{}, Counts: a.accountCounts(c.Tenant), Caller: c.Identity}, a.node.Time()
	if !r.ActivityFrom.IsZero() || !r.ActivityTo.IsZero() {
		if w.Activity, err = a.countActivity(ctx, c, r); err != nil {
			return nil, err
		}
	}
	return node.View(a.node, func(s machine.State) (_ *wire.Accounts, err error) {
		w.Next, err = s.Accounts(c.Tenant, r.After, func(x machine.Listed) bool {
			if row := wireAccountRow(policy, x, now); !x.State.Phantom && matchesAccountQuery(r, &row) {
				if r.Labels {
					row.Labels = listAuthenticatorLabels(x.State)
				}
				w.Accounts = append(w.Accounts, row)
			}
			return len(w.Accounts) < cmp.Or(r.Limit, 100)
		})
		return w, err
	})
}

func wireAccountRow(p account.Policy, a machine.Listed, now account.Time) wire.AccountRow {
	x := a.State.Summary(now)
	row := wire.AccountRow{
		Account: a.Name, Class: a.State.Enrolment.Class, CreatedAt: node.Moment(a.State.Created), Factor: x.Factor,
		UsedAt: node.Moment(x.Used), Locked: x.Locked, Suspended: x.Suspended, ErasedAt: node.Moment(a.State.Management.Erase),
		RemovableAt: node.Moment(a.State.Removable), HadFactor: !a.State.Invitable(p, now), Factors: listFactorKinds(a.State.FactorKinds()),
	}
	row.Person, row.Directory = wirePerson(a.State)
	if i := &a.State.Invitation; i.Open(now) {
		row.InvitedUntil = node.Moment(i.Expires)
	}
	return row
}

func listFactorKinds(has account.FactorKinds) (kinds []string) {
	add := func(isThere bool, kind string) {
		if isThere {
			kinds = append(kinds, kind)
		}
	}
	add(has.Passkey, wire.KindPasskey)
	add(has.Device, wire.KindDevice)
	add(has.Authenticator, wire.KindAuthenticator)
	add(has.Phone, wire.KindPhone)
	add(has.BackupCodes, wire.KindBackupCodes)
	return kinds
}

func listAuthenticatorLabels(state *account.State) (labels []string) {
	for i := range state.Credentials {
		if label := state.Credentials[i].Label; label != "" {
			labels = append(labels, label)
		}
	}
	return labels
}

func matchesAccountQuery(q *wire.AccountQuery, row *wire.AccountRow) bool {
	if !q.UnusedSince.IsZero() && !row.UsedAt.Before(q.UnusedSince) {
		return false
	}
	hasLogin := strings.EqualFold(row.Account, q.Login) || row.Person != nil && strings.EqualFold(row.Person.Login, q.Login)
	if q.Login != "" && !hasLogin {
		return false
	}
	switch q.Only {
	case wire.OnlyNoFactor:
		return !row.Factor
	case wire.OnlyNeverUsed:
		return row.UsedAt.IsZero()
	case wire.OnlyLocked:
		return row.Locked
	case wire.OnlySuspended:
		return row.Suspended
	case wire.OnlyLeaving:
		return !row.ErasedAt.IsZero()
	}
	return true
}

func (a *API) accountCounts(tenant string) *wire.AccountCounts {
	c, found := a.node.Counts(tenant)
	if !found {
		return nil
	}
	return &wire.AccountCounts{
		CountedAt: c.At, Total: c.Total, NoFactor: c.NoFactor, NeverUsed: c.NeverUsed, Locked: c.Locked, Suspended: c.Suspended,
	}
}

// The help desk sees so many attempts, from so many of the account's log entries.
const (
	shownAttempts   = 10
	searchedEntries = 100
)

// readLastAttempts reads an account's last attempts from the log, the newest first. The account is worth showing without them.
func (a *API) readLastAttempts(ctx context.Context, c *call) (attempts []wire.Attempt) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	page, err := a.node.SearchLog(ctx, node.LogQuery{Query: index.Query{Tenant: c.Tenant}, Name: c.Account, Limit: searchedEntries})
	if err != nil {
		a.log.Warn("an account is shown without its last attempts", "error", err)
	}
	var entries []*audit.Entry
	for _, found := range page.Found {
		if e, err := audit.ParseEntry(found.Entry); err == nil {
			entries = append(entries, e)
		}
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Operation, "-ticket") { // which is about a front-end, and proves nothing
			continue
		}
		if e.Outcome == account.Done.String() || e.Outcome == account.Exists.String() || len(attempts) == shownAttempts {
			continue
		}
		_, client, _ := strings.Cut(e.Actor, "/tenant/"+c.Tenant+"/")
		attempts = append(attempts, wire.Attempt{
			At: node.Moment(account.Time(e.Time)), Operation: e.Operation, Outcome: e.Outcome, Client: cmp.Or(client, e.Actor), Entry: e.Index,
			Service: findServiceOfAttempt(e, entries), Pass: slices.Contains(strings.Split(e.Detail, ", "), account.PassDetail),
		})
		if strings.HasSuffix(e.Operation, "-passkey") && e.Outcome != account.Accepted.String() {
			attempts[len(attempts)-1].Reason = e.Detail
		}
	}
	return attempts
}

// findServiceOfAttempt reads the service from the beginning of the attempt's sign-in, or else from the attempt's own entry.
func findServiceOfAttempt(attempt *audit.Entry, entries []*audit.Entry) string {
	for _, e := range entries {
		if service := e.Service(); service != "" && e.Operation == "begin-sign-in" && e.Subject == attempt.Subject {
			return service
		}
	}
	return attempt.Service()
}
