package machine

import (
	"strongroom.internal/cluster/account"
)

// From account.LevelPermits on, a new policy replaces the old one except for three settings. SecondFactor stays unless
// the new policy names it, so that a program or a file that doesn't know it neither opens nor closes a door.
// EnforceStepUps and SignedStepUps decide nothing, and are never turned off, so that no log shows that as a weakening.

// EffectivePolicy returns a tenant's policy as operators read it, and as the text of a proposal describes it. A new
// tenant has the zero policy, because its first policy decides whether it requires a second factor.
func (s State) EffectivePolicy(tenant string) (account.Policy, error) {
	policy, err := s.Policy(tenant)
	if err != nil {
		return policy, err
	}
	keepsSettings, err := s.AtLeast(account.LevelPermits)
	if err != nil || !keepsSettings {
		return policy, err
	}
	isNew, err := s.isNewTenant(tenant)
	if err != nil || isNew {
		return policy, err
	}

	policy.SecondFactor = nameSecondFactor(policy.RequiresSecondFactor())
	policy.EnforceStepUps = true
	return policy, nil
}

// isNewTenant reports whether a tenant has neither a policy nor the record of any account.
func (s State) isNewTenant(tenant string) (bool, error) {
	stored, err := s.Get([]byte(policyPrefix + tenant))
	if err != nil || stored != nil {
		return false, err
	}

	isNew := true
	accounts := accountKey(tenant, "")
	err = s.Scan(accounts, accounts, func(_, _ []byte) bool {
		isNew = false
		return false
	})
	return isNew, err
}

func nameSecondFactor(isRequired bool) string {
	if isRequired {
		return account.SecondFactorRequired
	}
	return account.SecondFactorOptional
}

// resolve returns the tenant's effective policy before and after the act.
func (p *SetPolicy) resolve(state State) (old, next account.Policy, err error) {
	next = p.Policy
	if old, err = state.EffectivePolicy(p.Tenant); err != nil {
		return old, next, err
	}
	keepsSettings, err := state.AtLeast(account.LevelPermits)
	if err != nil || !keepsSettings {
		return old, next, err
	}

	next.EnforceStepUps = next.EnforceStepUps || old.EnforceStepUps
	next.SignedStepUps = next.SignedStepUps || old.SignedStepUps
	if next.SecondFactor == "" {
		isNew := old.SecondFactor == ""
		isRequired := old.RequiresSecondFactor() || next.RequiresSecondFactor() || (isNew && next.Managed)
		next.SecondFactor = nameSecondFactor(isRequired)
	}
	return old, next, nil
}

// NeedsNewestLevel reports whether a policy has a setting that nodes below account.LevelPermits don't know or refuse.
func NeedsNewestLevel(policy *account.Policy) bool {
	hasNewSetting := policy.SecondFactor != "" || policy.CaseSensitiveNames || policy.NoResetWait
	hasNewSetting = hasNewSetting || len(policy.RuleExemptions) > 0
	return hasNewSetting || hasSeveralOfficersWithoutAccount(policy.Officers)
}

// isTooEarly reports whether the policy has a setting that the cluster's feature level lacks.
func (p *SetPolicy) isTooEarly(state State) (bool, error) {
	isKnown, err := state.AtLeast(account.LevelPermits)
	return !isKnown && NeedsNewestLevel(&p.Policy), err
}

// hasOfficersTooEarly reports whether an act has a list of officers that nodes below account.LevelSafeDefaults refuse,
// while the cluster is below that level.
func (c *Command) hasOfficersTooEarly(state State) (bool, error) {
	var officers []string
	switch {
	case c.SetPolicy != nil:
		officers = c.SetPolicy.Policy.Officers
	case c.SetUpTenant != nil && c.SetUpTenant.Policy != nil:
		officers = c.SetUpTenant.Policy.Officers
	}

	isKnown, err := state.AtLeast(account.LevelSafeDefaults)
	return !isKnown && hasSeveralOfficersWithoutAccount(officers), err
}
