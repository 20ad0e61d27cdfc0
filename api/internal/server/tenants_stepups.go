package server

import (
	"context"
	"errors"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
)

// This file has what is left of the settings enforce_step_ups and signed_step_ups, which release 1.11 can send.

// stepUpSettings tells false from absent, which wire.Policy can't.
type stepUpSettings struct {
	Enforce *bool `json:"enforce_step_ups"`
	Signed  *bool `json:"signed_step_ups"`
}

// CheckStepUpSetting refuses the attempt to turn a safeguard of step-ups off. It takes any setting of a policy.
func CheckStepUpSetting(name string, isOff bool) error {
	if isOff && IsStepUpSetting(name) {
		return invalidField(name, "can't be false, because the cluster checks the step-ups of every tenant. "+
			"Remove the setting")
	}
	return nil
}

// IsStepUpSetting reports whether a setting of a policy is one of the two that only release 1.11 needs.
func IsStepUpSetting(name string) bool {
	return name == "enforce_step_ups" || name == "signed_step_ups"
}

func (s stepUpSettings) check() error {
	if err := CheckStepUpSetting("enforce_step_ups", s.Enforce != nil && !*s.Enforce); err != nil {
		return err
	}
	return CheckStepUpSetting("signed_step_ups", s.Signed != nil && !*s.Signed)
}

// keepStepUpsOn refuses a request that turns a step-up setting off, and gives policy those that the tenant has. From
// account.LevelPermits on, the state machine keeps them too.
func (a *API) keepStepUpsOn(ctx context.Context, tenant string, policy *account.Policy) error {
	body := exchangeFromContext(ctx).body
	var alone stepUpSettings
	var bundle struct {
		Setup struct {
			Policy stepUpSettings `json:"policy"`
		} `json:"setup"`
	}
	if errors.Join(wire.Unmarshal(body, &alone), wire.Unmarshal(body, &bundle)) != nil {
		return errMalformed
	}
	for _, settings := range []stepUpSettings{alone, bundle.Setup.Policy} {
		if err := settings.check(); err != nil {
			return err
		}
	}

	if err := a.node.Sync(ctx); err != nil {
		return err
	}
	stored, err := a.node.Policy(tenant)
	policy.EnforceStepUps = policy.EnforceStepUps || stored.EnforceStepUps
	policy.SignedStepUps = policy.SignedStepUps || stored.SignedStepUps
	return err
}
