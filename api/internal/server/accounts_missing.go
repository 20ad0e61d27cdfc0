package server

import (
	"errors"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// To a front-end, a name without an account is a user who hasn't enrolled. To a tool whose user has typed the name, it
// is a typo.

var errOtherCase = errors.New("the name differs from another account's only by case")

// takesMissingAccountAsEmpty reports whether the caller is a front-end, for which a name needs no account.
func (a *API) takesMissingAccountAsEmpty(c *call, policy account.Policy) (bool, error) {
	isFrontEnd := rolesOf[c.Role]&(verifier|enroller) != 0
	if !isFrontEnd || c.hasIntent(wire.KnownAccountsOnlyHeader) || policy.Level < account.LevelPermits {
		return false, nil
	}

	isOld, err := a.isOfLastRelease(c)
	return !isOld, err
}

// shouldCreateAccount reports whether the call's command is to create its account, if that is missing.
func (a *API) shouldCreateAccount(c *call) (bool, error) {
	policy, err := a.node.PolicyWithLevel(c.Tenant)
	if err != nil {
		return false, err
	}
	isEmpty, err := a.takesMissingAccountAsEmpty(c, policy)
	if err != nil {
		return false, err
	}
	if !isEmpty || rolesOf[c.Role]&enroller == 0 {
		return false, nil
	}
	return true, a.checkSpelling(c)
}

// checkSpelling returns errOtherCase if the call's name has no account, and another spelling of it has. Otherwise, a
// user could get around their second factor or their suspension by typing their name in capitals.
func (a *API) checkSpelling(c *call) error {
	policy, err := a.node.PolicyWithLevel(c.Tenant)
	if err != nil {
		return err
	}
	if policy.FoldNames || policy.CaseSensitiveNames || policy.Level < account.LevelPermits {
		return nil
	}

	state, err := a.node.Account(c.Tenant, c.Account)
	if err != nil {
		return err
	}
	if state != nil && !state.Phantom {
		return nil
	}

	hasOther, err := node.View(a.node, func(s machine.State) (bool, error) {
		return s.HasAccountInOtherCase(c.Tenant, c.Account)
	})
	if hasOther {
		return errOtherCase
	}
	return err
}

// explainMissingAccount returns the error for reading a name without an account. A front-end takes ErrNotFound for "the
// password is enough", so it gets that only if it is true.
func (a *API) explainMissingAccount(c *call) error {
	policy, err := a.node.PolicyWithLevel(c.Tenant)
	if err != nil {
		return err
	}
	isEmpty, err := a.takesMissingAccountAsEmpty(c, policy)
	if err != nil {
		return err
	}
	if !isEmpty {
		return node.ErrNotFound
	}

	verdict, err := a.decideSignInVerdict(c, nil, policy, account.Mark{})
	if err != nil {
		return err
	}
	if refusal := verdictErrors[verdict]; refusal != nil {
		return refusal
	}
	return node.ErrNotFound
}
