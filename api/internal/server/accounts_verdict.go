package server

import (
	"errors"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
)

// The reasons for which a user with the right password is refused.
var (
	errUserSuspended   = errors.New("the user is suspended")
	errEnrolmentNeeded = errors.New("the tenant requires a second factor, and the user has none")
	errNoWorkingFactor = errors.New("the user had a second factor, and none works")
	errBehindMark      = errors.New("the mark has a factor or a suspension that the cluster doesn't know")
	errRenamed         = errors.New("the name no longer belongs to the account's owner")
)

// enrolmentOffer is errEnrolmentNeeded with the step-up that adds the user's first factor.
type enrolmentOffer struct{ stepUp wire.Secret }

func (enrolmentOffer) Error() string { return errEnrolmentNeeded.Error() }

func (enrolmentOffer) Unwrap() error { return errEnrolmentNeeded }

var verdictErrors = map[account.SignInVerdict]error{
	account.RefusedAsSuspended:   errUserSuspended,
	account.RefusedUntilEnrolled: errEnrolmentNeeded,
	account.RefusedWithoutFactor: errNoWorkingFactor,
	account.RefusedByMark:        errBehindMark,
}

// decideSignInVerdict collects the facts for account.State.DecideSignIn, and asks it. state is nil if the name has no
// account.
func (a *API) decideSignInVerdict(
	c *call, state *account.State, policy account.Policy, mark account.Mark,
) (account.SignInVerdict, error) {
	if state == nil {
		if err := a.checkSpelling(c); err != nil {
			return account.InvalidVerdict, err
		}
	}

	hasNamesake, err := a.isWaiverEndedByNamesake(c, policy, state)
	if err != nil {
		return account.InvalidVerdict, err
	}

	now := a.node.Time()
	isExempt := state.IsWaived(policy, now) && !hasNamesake
	return state.DecideSignIn(policy, mark, isExempt, now), nil
}

func wireVerdict(verdict account.SignInVerdict) string {
	switch verdict {
	case account.PasswordIsEnough:
		return wire.VerdictPasswordIsEnough
	case account.SecondFactorNeeded:
		return wire.VerdictSecondFactorNeeded
	}
	return wire.VerdictRefuse
}
