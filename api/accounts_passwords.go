package api

import (
	"context"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// changePassword ends what stood for the old password. A grant is redeemed first; the device that asked for it is then
// the one that the person uses.
func (a *API) changePassword(ctx context.Context, c *call, r *wire.PasswordChange) (*wire.Answer, error) {
	if r.Device != "" && !validID(r.Device) {
		return nil, invalid("device", idRule)
	}
	q := &account.ChangePassword{Security: r.Security, Device: r.Device, SignIn: c.StepUp}
	if !r.Grant.IsZero() {
		result, err := a.redeem(ctx, c, r.Grant, account.RedeemGrant{Purpose: account.GrantReset}, nil)
		if err != nil || !r.Security {
			return done(result), err
		}
		c.also("security")
		if q.Device == "" && !strings.Contains(result.Credential, "/") { // not the channel of a phone
			q.Device = result.Credential
		}
	}
	_, result, err := a.proposeAndRead(ctx, c, account.Command{ChangePassword: q})
	return done(result), err
}

// grantReset gives a grant for a new password. Either the device of the sign-in has signed for it, or a code has just
// finished the sign-in.
func (a *API) grantReset(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	if err := a.node.Usable(); err != nil {
		return nil, err
	}
	q := &account.ResetPassword{SignIn: r.SignIn}
	if s := r.Signed; s == nil {
		c.also("grant")
	} else {
		if err := checkSigned(s); err != nil {
			return nil, err
		}
		q.Device, q.Present, q.Time, q.Signature = s.By, s.LocalPresence == "present", account.Time(s.TimeMS), s.Signature
	}
	var err error
	if q.Random, err = a.node.Draw(account.GrantSize); err != nil {
		return nil, err
	}
	answer, result, err := a.proposeAndAnswer(ctx, c, account.Command{ResetPassword: q})
	if err != nil || answer.Outcome != wire.Done {
		return answer, err
	}
	answer.Issued, err = a.issuedGrant(ctx, c, account.GrantReset, result.Credential)
	return answer, err
}

// checkSigned checks the signature of a device over something with a time.
func checkSigned(s *wire.Signed) error {
	switch {
	case !validID(s.By):
		return invalid("signed.by", idRule)
	case s.TimeMS == 0:
		return invalid("signed.time_ms", "is required")
	case len(s.Signature) == 0:
		return invalid("signed.signature", "is required")
	}
	return nil
}

// issuedGrant is the grant that a command gave. A repeated request gets it again, until it is used or replaced.
func (a *API) issuedGrant(
	ctx context.Context, c *call, purpose account.GrantPurpose, handle string,
) (*wire.Issued, error) {
	state, err := a.account(ctx, c)
	if err != nil {
		return nil, err
	}
	g := state.Grant(purpose, a.node.Time())
	if g == nil || g.Handle() != handle {
		return nil, node.ErrGrant
	}
	token, err := a.node.GrantToken(ctx, c.Tenant, c.Account, g)
	if err != nil {
		return nil, err
	}
	return &wire.Issued{Grant: revealed(token), ExpiresAt: node.Moment(g.Expires)}, nil
}

// redeem uses a grant up. right, if there is one, is called when the token is right, and completes the command.
func (a *API) redeem(
	ctx context.Context, c *call, typed wire.Secret, q account.RedeemGrant, right func(*account.RedeemGrant) error,
) (account.Result, error) {
	macs := uint32(0)
	result, err := a.attempt(ctx, c, typed.Reveal(), func(state *account.State, cmd *account.Command) error {
		try := q
		try.MACs = macs
		cmd.RedeemGrant = &try
		g := state.Grant(q.Purpose, cmd.Time)
		if g == nil || state.Answered(cmd.Request, cmd.Time) {
			return nil
		}
		token, err := a.node.GrantToken(ctx, c.Tenant, c.Account, g)
		if err != nil {
			return err
		}
		defer token.Destroy()
		macs++
		try.MACs, try.Random, try.Matched = macs, g.Random, equalToken(token, typed)
		if try.Matched && right != nil && g.By == q.Recovery {
			return right(&try)
		}
		return nil
	})
	switch {
	case err != nil:
		return result, err
	case result.Outcome == account.Wrong || result.Outcome == account.Expired:
		return result, node.ErrGrant
	}
	return result, node.Refusal(result.Outcome)
}
