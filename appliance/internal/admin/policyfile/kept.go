package policyfile

import (
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
)

// keepsSettings reports whether the cluster itself keeps the settings that a new policy leaves out. It shows no
// second_factor below account.LevelPermits, or for a new tenant.
func keepsSettings(present wire.Policy) bool { return present.SecondFactor != "" }

// WithoutIdleSettings returns a tenant's present policy without the settings that decide nothing in its cluster.
func WithoutIdleSettings(present wire.Policy) wire.Policy {
	if keepsSettings(present) {
		present.EnforceStepUps, present.SignedStepUps = false, false
	}
	return present
}

// KeepUnnamed adds to a wanted policy the present settings that don't return to a default when they are left out. The
// two policies then differ only in what would change.
func KeepUnnamed(present, wanted wire.Policy) wire.Policy {
	if wanted.RuleExemptions == nil {
		wanted.RuleExemptions = present.RuleExemptions
	}
	if !keepsSettings(present) {
		wanted.EnforceStepUps = wanted.EnforceStepUps || present.EnforceStepUps
		wanted.SignedStepUps = wanted.SignedStepUps || present.SignedStepUps
		return wanted
	}

	wanted.EnforceStepUps, wanted.SignedStepUps = present.EnforceStepUps, present.SignedStepUps
	switch {
	case wanted.SecondFactor != "":
	case wanted.EnrolUntil.IsZero():
		wanted.SecondFactor = present.SecondFactor
	default:
		wanted.SecondFactor = account.SecondFactorRequired
	}
	return wanted
}

// WarnOfChange lists the effects of a new policy on users without a second factor that its settings don't show.
func WarnOfChange(present, wanted wire.Policy) []string {
	endsGracePeriod := !present.EnrolUntil.IsZero() && wanted.EnrolUntil.IsZero()
	switch {
	case endsGracePeriod && !keepsSettings(present):
		return []string{"until all nodes are upgraded, a tenant without enrol_until tells your own front-ends to let " +
			"users without a second factor in. To prevent that, set enrol_until to a past day instead"}
	case present.SecondFactor == account.SecondFactorOptional && wanted.SecondFactor == account.SecondFactorRequired:
		return []string{"second_factor becomes required, so your own front-ends will refuse users who have none"}
	}
	return nil
}
