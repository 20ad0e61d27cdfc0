package server

import (
	"context"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// changePassword records a password change, which revokes what depended on the old password. If the request has a grant
// (a single-use permission to reset the password), that is redeemed first. The device that asked for the grant, or
// showed the code for it, then counts as the device that the person is using.
func (a *API) changePassword(ctx context.Context, c *call, r *wire.PasswordChange) (*wire.Answer, error) {
	if r.Device != "" && !isValidID(r.Device) {
		return nil, invalidField("device", idRule)
	}
	if r.PasswordMark != "" {
		if c.StepUp == "" || !r.Grant.IsZero() {
			return nil, invalidField("password_mark", "needs the header Step-Up, and can't go with a grant")
		}
		if err := validateTexts("password_mark", r.PasswordMark); err != nil {
			return nil, err
		}
	}

	q := &account.ChangePassword{Security: r.Security, Device: r.Device, SignIn: c.StepUp, PasswordMark: r.PasswordMark}
	if !r.Grant.IsZero() {
		result, err := a.redeemGrant(ctx, c, r.Grant, account.RedeemGrant{Purpose: account.GrantReset}, nil)
		if err != nil || !r.Security {
			return doneAnswer(result), err
		}
		c.extendIdempotencyKey("security")
		q.FollowsReset = true
		if q.Device == "" && account.CodeMethod(result.Credential) != wire.MethodPhone {
			q.Device = strings.TrimPrefix(result.Credential, account.DeviceChannel(""))
		}
	}

	shouldCreate, err := a.shouldCreateAccount(c) // a user without an account can have permits too
	if err != nil {
		return nil, err
	}
	cmd := account.Command{ChangePassword: q, CreateAccount: shouldCreate}
	_, result, err := a.commitAndReadAccount(ctx, c, cmd)
	if err != nil {
		return nil, err
	}

	answer := doneAnswer(result)
	return answer, a.addNextPermit(ctx, c, cmd, answer)
}

// grantPasswordReset issues a grant: a single-use permission to set a new password. It needs either a signature by the
// sign-in's device, or a sign-in that a code has just finished.
func (a *API) grantPasswordReset(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	if err := a.node.Usable(); err != nil {
		return nil, err
	}

	q := &account.ResetPassword{SignIn: r.SignIn}
	if s := r.Signed; s == nil {
		c.extendIdempotencyKey("grant")
	} else {
		if err := validateSignedFields(s); err != nil {
			return nil, err
		}
		q.Device, q.Present, q.Time, q.Signature = s.By, s.LocalPresence == "present", account.Time(s.TimeMS), s.Signature
	}

	var err error
	if q.Random, err = a.node.Draw(account.GrantSize); err != nil {
		return nil, err
	}

	answer, result, err := a.commitAndAnswer(ctx, c, account.Command{ResetPassword: q})
	if err != nil || answer.Outcome != wire.Done {
		return answer, err
	}
	if answer.Issued, err = a.issueGrantToken(ctx, c, account.GrantReset, result.Credential); err != nil {
		return nil, err
	}
	return a.markIfRenamed(ctx, c, answer)
}

// validateSignedFields checks that a device's signature comes with its id and a time. It doesn't verify the signature.
func validateSignedFields(s *wire.Signed) error {
	switch {
	case !isValidID(s.By):
		return invalidField("signed.by", idRule)
	case s.TimeMS == 0:
		return invalidField("signed.time_ms", "is required")
	case len(s.Signature) == 0:
		return invalidField("signed.signature", "is required")
	}
	return nil
}

// issueGrantToken returns the token for the grant (a single-use permission, such as to reset a password) that a command
// has just created. A repeated request gets the same token, until the grant is used or replaced.
func (a *API) issueGrantToken(
	ctx context.Context, c *call, purpose account.GrantPurpose, handle string,
) (*wire.Issued, error) {
	state, err := a.readAccount(ctx, c)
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
	return &wire.Issued{Grant: moveToWireSecret(token), ExpiresAt: node.Moment(g.Expires)}, nil
}

// redeemGrant checks the token of a grant (a single-use permission, such as to reset a password), and uses the grant
// up. The last parameter is an optional callback, which completes the command if the token matches.
func (a *API) redeemGrant(
	ctx context.Context, c *call, typed wire.Secret, q account.RedeemGrant, right func(*account.RedeemGrant) error,
) (account.Result, error) {
	macs := uint32(0)
	result, err := a.runTypedAttempt(ctx, c, typed.Reveal(), func(state *account.State, cmd *account.Command) error {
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
		try.MACs, try.Random, try.Matched = macs, g.Random, isSameToken(token, typed)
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
