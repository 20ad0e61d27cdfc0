package account

import "slices"

// These are the rules for changes. They hold for every tenant from LevelPermits on: see Policy.EnforcesStepUps. A stolen
// session or a temporary pass then takes no factor away and opens no new way in. A request that shuts an intruder out
// needs no step-up: a report of a loss or of a plain password change, a suspension, a veto, a device's sign-out, and
// the removal of a browser or an app password. Acts of officers, invitations and recoveries aren't affected either.

// decideUnderChangeRules decides a command about an existing account.
func (s *State) decideUnderChangeRules(policy Policy, cmd *Command) Decision {
	switch {
	case s.liftsSuspensionByStaff(policy, cmd):
		return s.refuseChange(policy, cmd, RefusedByPolicy)
	case s.isForbiddenToPass(cmd), s.isGuardedChange(policy, cmd) && !s.hasProofForChangeRules(policy, cmd):
		return s.refuseChange(policy, cmd, StepUp)
	case s.removesLastWorkingFactor(policy, cmd):
		return s.refuseChange(policy, cmd, LastFactor)
	case s.losesGuardedPasskey(policy, cmd) && !s.hasProofForChangeRules(policy, cmd):
		// If the passkey were removed, a phished code could add a "first" one, and a stolen session could lock
		// the owner out for good.
		theft := Suspend{Credentials: []string{cmd.Lose.Device}, Stolen: true}
		return theft.decide(policy, s, cmd)
	}
	return cmd.kind().decide(policy, s, cmd)
}

func (s *State) refuseChange(policy Policy, cmd *Command, outcome Outcome) Decision {
	if cmd.hasComparedCode() {
		return refuseIgnoringProof(policy, s, cmd, outcome)
	}
	refused := verdict{outcome: outcome, subject: cmd.findRemovedCredential(), macs: cmd.macCount()}
	return saveAndRemember(nextState(s, cmd), cmd, refused)
}

// liftsSuspensionByStaff reports whether a client asks to lift a suspension that only a Resume may lift.
func (s *State) liftsSuspensionByStaff(policy Policy, cmd *Command) bool {
	q := cmd.Suspend
	if policy.Level < LevelSafeDefaults || q == nil || !q.Lift || q.Directory {
		return false
	}
	return s.IsSuspendedByStaff(q.listCredentials()...)
}

// isGuardedChange reports whether the command needs a step-up. Additions have their own rule, in
// lacksProofToAdd, so they are listed only where a passkey must be the proof.
func (s *State) isGuardedChange(policy Policy, cmd *Command) bool {
	switch {
	case cmd.findRemovedCredential() != "":
		return s.isFactor(cmd.findRemovedCredential())
	case cmd.Suspend != nil:
		return cmd.Suspend.resumesCredential(s) && s.HadFactor(policy, cmd.Time)
	case cmd.CreateAppPassword != nil:
		return policy.AllowAppPasswords && s.HadFactor(policy, cmd.Time)
	case cmd.ChangePassword != nil:
		return cmd.ChangePassword.Security && !cmd.ChangePassword.FollowsReset && s.hasFactor()
	case !s.requiresPasskeyStepUp(policy):
		return false
	case cmd.MakeBackupCodes != nil, cmd.DismissWarnings != nil:
		return true
	case cmd.Delete != nil, cmd.TurnOff != nil: // without a sign-in, they wait or are refused
		return s.SignIn(cmd.FindStepUp()) != nil
	}
	return cmd.addsFactorWithoutInvitation() && !policy.OpenEnrolment
}

// losesGuardedPasskey reports whether the command reports the loss of a passkey that only a step-up removes. Below
// LevelPermits, that is one that the policy requires. A keys-only account has its own rule.
func (s *State) losesGuardedPasskey(policy Policy, cmd *Command) bool {
	if cmd.Lose == nil || s.Passkeys.Only {
		return false
	}

	passkey := s.Passkey(cmd.Lose.Device)
	if passkey == nil {
		return false
	}
	return policy.Level >= LevelPermits || (s.requiresPasskeyStepUp(policy) && policy.Takes(passkey))
}

// isForbiddenToPass reports whether the command names a sign-in with the temporary pass as its step-up, and does more
// than a pass allows. Otherwise, anybody who has tricked the help desk could suspend the owner's factors.
func (s *State) isForbiddenToPass(cmd *Command) bool {
	signInID := cmd.FindStepUp()
	if cmd.Suspend != nil {
		signInID = cmd.Suspend.SignIn
	}

	switch {
	case !s.IsSignInByPass(signInID) || !s.hasFactor():
		return false
	case cmd.Suspend != nil:
		return cmd.Suspend.Lift || !slices.Equal(cmd.Suspend.listCredentials(), []string{PassID})
	case cmd.Remove != nil:
		return cmd.Remove.Credential != PassID
	case cmd.ChangePassword != nil:
		return cmd.ChangePassword.Security && !cmd.ChangePassword.FollowsReset
	}
	return !cmd.addsWithoutOwnersProof()
}

// removesLastWorkingFactor reports whether the command removes a factor, and leaves none that works. Backup codes run
// out, so they don't replace a factor that works. But they let the owner clear away one that doesn't.
func (s *State) removesLastWorkingFactor(policy Policy, cmd *Command) bool {
	removed := cmd.findRemovedCredential()
	if !s.isFactor(removed) || s.Enrolment.Mode == TwoStep {
		return false
	}

	areCodesEnough := !s.isWorkingFactor(policy, removed)
	return !slices.ContainsFunc(s.listAdditions(), func(other addition) bool {
		isReplacement := other.id != removed && (other.id != BackupCodesID || areCodesEnough)
		return isReplacement && s.isWorkingFactor(policy, other.id)
	})
}

// resumesCredential reports whether the command lifts the suspension of at least one credential.
func (q *Suspend) resumesCredential(state *State) bool {
	isSuspended := func(id string) bool { return state.SuspendedAt(id) != 0 }
	return q.Lift && slices.ContainsFunc(q.listCredentials(), isSuspended)
}
