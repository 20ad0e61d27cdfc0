package account

// Assurance is the strength of an accepted authentication: password only, two-step or two-factor.
type Assurance uint8

// Levels of assurance, the lowest first.
const (
	InvalidAssurance Assurance = iota
	PasswordLevel
	TwoStepLevel
	TwoFactorLevel
)

var assuranceNames = [...]string{"invalid", "password", "two_step", "two_factor"}

// String is the level's name on the wire and in log entries.
func (a Assurance) String() string {
	if int(a) >= len(assuranceNames) {
		return assuranceNames[0]
	}
	return assuranceNames[a]
}

// Assurance returns the highest strength of authentication that the account's sign-ins can reach, such as two-factor.
func (s *State) Assurance() Assurance {
	switch {
	case s != nil && (s.Enrolment.Mode == TwoFactor || s.Passkeys.Only):
		return TwoFactorLevel
	case s != nil && s.Enrolment.Mode == TwoStep:
		return TwoStepLevel
	}
	return PasswordLevel
}

// assuranceOf returns the strength of authentication that an accepted command proves, together with the password that
// the front-end checks. by is the credential or channel of the proof.
//
// If two-factor protection or passkeys-only mode is on, these count as two factors: a code of a device, an
// authenticator or a phone, a backup code, a passkey, or a trusted browser or device. If the older two-step
// verification is on, these count as two-step: a code that was sent to one of its phones, or its recovery key. Nothing
// else counts, and neither scheme accepts the other's proofs: see isProofOfOtherScheme.
//
// A web app's proof counts as two factors even while protection is off, because its front-end, the portal, never lets
// anybody in with a password alone.
func (s *State) assuranceOf(policy Policy, cmd *Command, by string) Assurance {
	switch {
	case cmd.Verify != nil, cmd.Enter != nil, cmd.CheckBrowser != nil, cmd.CheckDevice != nil,
		cmd.VerifyBackupCode != nil, cmd.VerifyPasskey != nil:
		isWebApp := policy.Level >= levelWebApps && s.Find(credentialOfChannel(by)).IsWebApp()
		if s.Assurance() == TwoFactorLevel || isWebApp {
			return TwoFactorLevel
		}
		return PasswordLevel
	case cmd.VerifyTwoStep != nil && s.Enrolment.Mode == TwoStep:
		return TwoStepLevel
	}
	return InvalidAssurance
}

// isProofOfOtherScheme reports whether the account uses the older scheme of 4-digit codes by phone (two-step
// verification), and the command offers a factor of the newer one, such as a TOTP code or a trusted browser. That is
// never accepted: it may come from a device that somebody had before, and would bypass the code that is sent.
func (s *State) isProofOfOtherScheme(cmd *Command) bool {
	return s != nil && s.Enrolment.Mode == TwoStep &&
		(cmd.Verify != nil || cmd.Enter != nil || cmd.CheckBrowser != nil || cmd.CheckDevice != nil ||
			cmd.VerifyBackupCode != nil)
}

// refuseOtherScheme refuses a factor such as a TOTP code or a trusted browser, because the account uses the older
// scheme of 4-digit codes by phone (two-step verification). The attempt doesn't count towards the lockout, because the
// answer is the same whether it was right or wrong.
func refuseOtherScheme(prev *State, cmd *Command) Decision {
	result := verdict{outcome: TwoStepOn, key: prev.lastUsedCredential(""), macs: cmd.macCount()}
	if retryAt, locked := prev.LockedAt(cmd.Time); locked {
		result.outcome, result.retryAt = Locked, retryAt
		return refuseLocked(prev, cmd, result)
	}
	return saveAndRemember(nextState(prev, cmd), cmd, result)
}
