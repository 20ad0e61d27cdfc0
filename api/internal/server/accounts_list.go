package server

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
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
	if w.UpgradedAt, err = a.readUpgradeTime(c.Tenant); err != nil {
		return nil, err
	}
	if !r.ActivityFrom.IsZero() || !r.ActivityTo.IsZero() {
		if w.Activity, err = a.countActivity(ctx, c, r); err != nil {
			return nil, err
		}
	}

	return node.View(a.node, func(s machine.State) (_ *wire.Accounts, err error) {
		exposedUntil, err := s.ExposedUntil()
		if err != nil {
			return nil, err
		}

		scan := s.Accounts
		if r.Only == wire.OnlyWarned {
			scan = s.WarnedAccounts
		}

		var waived []machine.Listed
		w.Next, err = scan(c.Tenant, r.After, func(x machine.Listed) bool {
			row := wireAccountRow(policy, x, now)
			row.Exposed = x.State.ExposedCredentials(exposedUntil)
			if !x.State.Phantom && matchesAccountQuery(r, &row) {
				if r.Labels {
					row.Labels = listAuthenticatorLabels(x.State)
				}
				if row.Waiver != nil {
					waived = append(waived, x)
				}
				w.Accounts = append(w.Accounts, row)
			}
			return len(w.Accounts) < cmp.Or(r.Limit, 100)
		})
		if err != nil {
			return nil, err
		}

		hasNamesake, err := s.FindEnrolledNamesakes(policy, now, waived...)
		for i := range w.Accounts {
			if row := &w.Accounts[i]; hasNamesake[row.Account] {
				row.Waiver = nil
			}
		}
		if r.Only == wire.OnlyWaived {
			w.Accounts = slices.DeleteFunc(w.Accounts, func(row wire.AccountRow) bool { return row.Waiver == nil })
		}
		return w, err
	})
}

func wireAccountRow(p account.Policy, a machine.Listed, now account.Time) wire.AccountRow {
	x := a.State.Summary(now)
	row := wire.AccountRow{
		Account: a.Name, Class: a.State.Enrolment.Class, CreatedAt: node.Moment(a.State.Created), Factor: x.Factor,
		UsedAt: node.Moment(x.Used), Locked: x.Locked, Suspended: x.Suspended, ErasedAt: node.Moment(a.State.Management.Erase),
		RemovableAt: node.Moment(a.State.Removable), HadFactor: a.State.HadFactor(p, now),
		Factors: listFactorKinds(a.State.FactorKinds()),
	}
	row.Person, row.Directory = wirePerson(a.State)
	row.WaiverID, row.Waiver = a.State.WaiverID(p, now), wireWaiver(p, a.State, now)
	if i := &a.State.Invitation; i.Open(now) {
		row.InvitedUntil = node.Moment(i.Expires)
	}
	if warnings := wireWarnings(a.State, now); len(warnings) > 0 {
		row.Warning = &warnings[0]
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
	case wire.OnlyExposed:
		return len(row.Exposed) > 0
	case wire.OnlyWaived:
		return row.Waiver != nil
	case wire.OnlyWarned:
		return row.Warning != nil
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
