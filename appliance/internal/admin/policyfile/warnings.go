package policyfile

import "strongroom.internal/api/wire"

// Warnings lists the safeguards of resets that a policy turns off without saying so.
func Warnings(policy wire.Policy) (warnings []string) {
	if policy.ResetByCode {
		warnings = append(warnings, "reset_by_code skips the limits of allow_web_reset: a code from a new or "+
			"unlocked app resets a password, even an officer's. Turn it off unless your own front-end needs it")
	}
	if policy.Managed && len(policy.Officers) > 0 && policy.ResetWaitMinutes == 0 {
		warnings = append(warnings, "users have no time to stop a reset that they didn't ask for. "+
			"Set reset_wait_minutes in the policy, for example to 15")
	}
	return warnings
}
