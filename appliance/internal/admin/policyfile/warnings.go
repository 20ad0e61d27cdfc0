package policyfile

import "strongroom.internal/api/wire"

// Warnings lists the safeguards of resets that a policy turns off without saying so.
func Warnings(policy wire.Policy) (warnings []string) {
	if policy.ResetByCode {
		warnings = append(warnings, "reset_by_code skips the limits of allow_web_reset: a code from a new or "+
			"unlocked app resets a password, even an officer's. Turn it off unless your own front-end needs it")
	}
	return warnings
}
