package client

import (
	"context"

	"strongroom.internal/api/wire"
)

// ReadVerdict says what to do with a user whose password is right. It returns one of the wire.Verdict constants, and
// wire.VerdictRefuse with each error. A sign-in with a mark decides this itself, and needs no such call. A verdict says
// nothing about a session: [Client.CheckPermit] does.
//
// isEnrolled is your own record that the user has set up a second factor. The password is never enough for such a user,
// even if a restore has lost their account. If this client doesn't know a node's verdict, a second factor is needed.
func (c *Client) ReadVerdict(ctx context.Context, account string, isEnrolled bool) (string, error) {
	found, err := c.GetAccount(ctx, account)
	switch wire.ProblemName(err) {
	case "not-found":
		found, err = &wire.Account{Verdict: wire.VerdictPasswordIsEnough}, nil
	case "enrolment-needed", "name-differs-by-case":
		return wire.VerdictRefuse, nil
	}

	switch {
	case err != nil:
		return wire.VerdictRefuse, err
	case found.Verdict == wire.VerdictPasswordIsEnough && !isEnrolled:
		return wire.VerdictPasswordIsEnough, nil
	case found.Verdict == wire.VerdictPasswordIsEnough, found.Verdict == wire.VerdictRefuse:
		return wire.VerdictRefuse, nil
	}
	return wire.VerdictSecondFactorNeeded, nil
}
