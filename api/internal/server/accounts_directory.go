package server

import (
	"context"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

var reportDirectoryOperation = newOperation("POST /v1/accounts/{account}/directory-reports", verifier|enroller,
	"report-directory", "Report a disabled user, or a password change in the directory", `
Send it when you find that a user is disabled, and before a sign-in if the account's password_watch asks for it.
A disabled user loses their sessions and a pending recovery. A password change after a warning, a suspension or a
disabling also revokes trusted browsers and app passwords. Any other change revokes nothing: end its sessions by their
password_mark.

A report without news isn't logged, and its answer has no entry.`, (*API).reportDirectory)

func (a *API) reportDirectory(ctx context.Context, c *call, r *wire.DirectoryReport) (*wire.Answer, error) {
	state, err := a.node.Current(ctx, c.Tenant, c.Account)
	if err != nil {
		return nil, err
	}
	if state == nil || state.Phantom {
		return nil, node.ErrNotFound
	}

	changed := min(max(account.Time(r.PasswordChangedAt.UnixMilli()), 0), account.MaxTime)
	report := &account.ReportDirectory{Disabled: r.Disabled, PasswordChanged: changed}
	if !report.HasNews(state, a.node.Time()) {
		return &wire.Answer{Outcome: wire.Done}, nil
	}

	answer, _, err := a.commitAndAnswer(ctx, c, account.Command{ReportDirectory: report})
	return answer, err
}

// wirePasswordWatch returns nil for an account that has never had anything that a password change could end.
func wirePasswordWatch(state *account.State) *wire.PasswordWatch {
	if state.Risk.Settled == 0 {
		return nil
	}
	if state.Risk.AwaitsPasswordDate {
		return &wire.PasswordWatch{ChangedAfter: node.Moment(1), AtRisk: true} // which asks for any date
	}
	return &wire.PasswordWatch{ChangedAfter: node.Moment(state.Risk.Settled), AtRisk: state.AtRiskSince() != 0}
}
