package server

import (
	"context"
	"errors"

	"strongroom.internal/api/internal/permit"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

var deleteAccountOperation = newOperation("DELETE /v1/accounts/{account}", enroller, "delete-account", "Delete an account", `
The log keeps its entries, and nobody can link them to the user any more.

An account that has had a factor is deleted at once only if its owner agrees: finish a sign-in with the purpose change, and
send its permit as Step-Up. Your support sends the header Without-Owner instead. Then the outcome is too_soon, and every
device and phone is notified. The account keeps working. Delete it again at the time in retry_at, within 14 days. The owner
stops the deletion with a sign-in, with a trusted device that allows or denies any sign-in, or with a veto.

A managed account is suspended at once instead, and is erased at the time in retry_at with no second call. Its owner can't
stop that. An enroller can, by lifting the suspension.

A suspension ends with its account, so a suspended account needs the header Even-If-Suspended.

Only the outcome done means that the account is gone. Its Idempotency-Keys are deleted with it, so a repeated request gets
not-found.`, (*API).deleteAccount)

var turnOffOperation = newOperation("DELETE /v1/accounts/{account}/two-factor", enroller, "turn-off-two-factor",
	"Turn two-factor off", `
It removes every credential, and ends all other sessions. The account stays, with its history and its suspension. The
password is then enough. Send the permit of a sign-in with the purpose change as Step-Up: the answer has the next one.
Owners can't do this in a tenant that requires a second factor.

For a user who has lost every factor, your support sends the header Without-Owner instead. If the outcome is too_soon, the
owner is notified and can stop it, as for a deletion. Ask again at the time in retry_at. A managed account needs its
officers' reset instead.`, (*API).turnOffTwoFactor)

func (a *API) deleteAccount(ctx context.Context, c *call, _ *none) (*wire.Answer, error) {
	hasLevel, err := a.hasPermitLevel(ctx)
	if err != nil {
		return nil, err
	}

	q := &account.Delete{SignIn: c.StepUp}
	if hasLevel {
		q.WithoutOwner, q.EvenIfSuspended = c.hasIntent(wire.WithoutOwnerHeader), c.hasIntent(wire.EvenIfSuspendedHeader)
	}

	answer, err := a.commitRemoval(ctx, c, account.Command{Delete: q})
	switch {
	case errors.Is(err, node.ErrAccountSuspended):
		return nil, detailedError{errUserSuspended, "its deletion would end the suspension. If you mean that, send " +
			"the header Even-If-Suspended: true"}
	case err != nil:
		return nil, explainRefusedRemoval(err)
	case c.Permit != nil && answer.Outcome == wire.Done: // the old mark has let this user in
		answer.Mark = permit.WriteMark(account.Mark{})
	}
	return answer, nil
}

func (a *API) turnOffTwoFactor(ctx context.Context, c *call, _ *none) (*wire.Answer, error) {
	if err := a.node.NeedLevel(ctx, account.LevelPermits); err != nil {
		return nil, err
	}
	shouldCreate, err := a.shouldCreateAccount(c)
	if err != nil {
		return nil, err
	}

	q := &account.TurnOff{SignIn: c.StepUp, WithoutOwner: c.hasIntent(wire.WithoutOwnerHeader)}
	cmd := account.Command{TurnOff: q, CreateAccount: shouldCreate}
	answer, err := a.commitRemoval(ctx, c, cmd)
	switch {
	case errors.Is(err, node.ErrPolicy) && q.WithoutOwner:
		return nil, detailedError{err, "the account is managed, so its officers have to reset it: see strongroom account reset"}
	case errors.Is(err, node.ErrPolicy):
		return nil, detailedError{err, "the tenant requires a second factor (second_factor)"}
	case err != nil:
		return nil, explainRefusedRemoval(err)
	case answer.Outcome != wire.Done:
		return answer, nil
	}

	// Support's answer has no mark, because the front-end's may have a suspension that a restore has lost.
	return answer, a.addNextPermit(ctx, c, cmd, answer)
}

// explainRefusedRemoval adds to ErrStepUp the two ways to remove an account or all its factors.
func explainRefusedRemoval(err error) error {
	if !errors.Is(err, node.ErrStepUp) {
		return err
	}
	return detailedError{err, "have the owner finish a sign-in with the purpose change, and send its permit as " +
		"Step-Up. Your support sends the header Without-Owner: true instead, which begins a wait"}
}
