package server

import (
	"context"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
)

var dismissWarningsOperation = newOperation("POST /v1/accounts/{account}/warning-dismissals", enroller,
	"dismiss-warnings", "Dismiss the warnings that the owner has caused", `
Show the owner all open warnings, and warned_since. If they were all the owner's doing, finish a new sign-in with the
purpose change, and name it in Step-Up. Its factor must be older than warned_since. In a keys-only account, a passkey
has to sign the action dismiss_warnings.

The warnings then no longer make a password change revoke trusted browsers and app passwords. A suspension or a
disabling still does. If no warning is open, nothing changes.`, (*API).dismissWarnings)

func (a *API) dismissWarnings(ctx context.Context, c *call, r *wire.WarningDismissal) (*wire.Answer, error) {
	dismissal := &account.DismissWarnings{Version: r.WarningsVersion, SignIn: c.StepUp}
	answer, _, err := a.commitAndAnswer(ctx, c, account.Command{DismissWarnings: dismissal})
	return answer, err
}
