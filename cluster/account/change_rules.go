package account

import "slices"

// With Policy.EnforceStepUps, the cluster applies the rules for changes that are otherwise left to front-ends. A stolen
// session or a temporary pass then takes no factor away and opens no new way in. A request that shuts an intruder out
// needs no step-up: a report of a loss or of a plain password change, a suspension, a veto, a device's sign-out, and
// the removal of a browser or an app password. Acts of officers, invitations and recoveries aren't affected either.

// levelEnforcedStepUps is the feature level from which a node may set Policy.EnforceStepUps, Suspend.SignIn and
// ChangePassword.FollowsReset, and from which Pass.SignIns is recorded.
const levelEnforcedStepUps = 9

func (p Policy) enforcesStepUps() bool { return p.EnforceStepUps && p.Level >= levelEnforcedStepUps }

// decideUnderChangeRules decides a command about an existing account whose tenant has EnforceStepUps.
func (s *State) decideUnderChangeRules(policy Policy, cmd *Command) Decision {
	switch {
	case s.isForbiddenToPass(cmd), s.isGuardedChange(policy, cmd) && !s.hasStepUpFor(policy, cmd):
		return s.refuseChange(policy, cmd, StepUp)
	case s.removesLastWorkingFactor(policy, cmd):
		return s.refuseChange(policy, cmd, LastFactor)
	case s.losesRequiredPasskey(policy, cmd) && !s.hasStepUpFor(policy, cmd):
		// If the passkey were removed, a phished code could add a "first" one.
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

// isGuardedChange reports whether EnforceStepUps demands a step-up for the command. Additions have their own rule, in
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
	case cmd.Delete != nil: // without a sign-in, the deletion waits
		return s.SignIn(cmd.Delete.SignIn) != nil
	}
	return cmd.addsFactorWithoutInvitation() && !policy.OpenEnrolment
}

// hasStepUpFor reports whether the command names a fresh proof of the owner.
func (s *State) hasStepUpFor(policy Policy, cmd *Command) bool {
	signInID, within, now := cmd.FindStepUp(), policy.maxProofAge(), committedTime(s, cmd)
	isByPasskey := s.hasFreshPasskeyProof(signInID, within, now) && s.SignIn(signInID).Challenge.Action == ""
	if isByPasskey || s.hasPasskeyApproval(policy, cmd, signInID) {
		return true
	}
	return !s.requiresPasskeyStepUp(policy) && s.hasFreshProof(signInID, within, now)
}

// requiresPasskeyStepUp reports whether the policy requires passkeys, and the account has one. A suspended one counts.
// Otherwise, anybody who can suspend it could make codes work again.
func (s *State) requiresPasskeyStepUp(policy Policy) bool {
	isAllowed := func(passkey Passkey) bool { return policy.Takes(&passkey) }
	return policy.PasskeyRequired && s.Enrolment.Mode != TwoStep && slices.ContainsFunc(s.Passkeys.List, isAllowed)
}

// losesRequiredPasskey reports whether the command reports the loss of a passkey that the policy requires. A keys-only
// account has its own rule for that.
func (s *State) losesRequiredPasskey(policy Policy, cmd *Command) bool {
	if cmd.Lose == nil || s.Passkeys.Only || !s.requiresPasskeyStepUp(policy) {
		return false
	}
	passkey := s.Passkey(cmd.Lose.Device)
	return passkey != nil && policy.Takes(passkey)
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

// isFactor reports whether a credential is one of those that hasFactor counts, apart from two-step verification.
func (s *State) isFactor(id string) bool {
	switch seed, phone := s.Find(id), s.Phone(id); {
	case seed != nil:
		return !seed.Unused
	case phone != nil:
		return phone.Verified != 0
	case id == BackupCodesID:
		return len(s.BackupCodes.Left) > 0
	}
	return s.Passkey(id) != nil
}

// isWorkingFactor is isFactor, but false for one that is suspended, or that the policy refuses.
func (s *State) isWorkingFactor(policy Policy, id string) bool {
	if !s.isFactor(id) || !s.canProve(id) {
		return false
	}

	switch seed, passkey := s.Find(id), s.Passkey(id); {
	case passkey != nil:
		return policy.Takes(passkey)
	case seed != nil && seed.Kind == Device:
		return policy.ShowsCodes(seed)
	}
	return true
}

// findRemovedCredential returns the id of the credential that the command asks to remove, or "" for any other command,
// such as the report of a loss.
func (c *Command) findRemovedCredential() string {
	switch {
	case c.Remove != nil:
		return c.Remove.Credential
	case c.EditPhone != nil && c.EditPhone.Remove:
		return c.EditPhone.Phone
	}
	return ""
}

// addsFactorWithoutInvitation reports whether the command begins a new factor, or turns protection on. The enrolment
// that is a part of another command, such as a recovery, isn't Guarded and doesn't count.
func (c *Command) addsFactorWithoutInvitation() bool {
	switch {
	case c.Enrol != nil:
		return c.Enrol.Guarded && c.Enrol.Invitation == ""
	case c.AddPasskey != nil:
		return c.AddPasskey.Invitation == ""
	case c.Enter != nil:
		return c.Enter.Register
	}
	return c.AddPhone != nil || c.EnrolTwoStep != nil || c.Protecting() != nil
}
