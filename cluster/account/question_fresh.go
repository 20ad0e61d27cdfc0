package account

import "slices"

// A proof is fresh while it can authorise a change. The first four questions are about one source of proofs each. The
// others combine them. question_stepup.go says which change needs which.

// Fresh reports whether somebody proved a second factor in this sign-in less than within ago, so that the sign-in can
// authorise a change. Three proofs don't count. One is a device's signature for a password reset on that same device: a
// stolen device must not vouch for itself. The others are a passkey's signature for one specific change (see
// hasPasskeyApproval), and a temporary pass.
func (s *State) Fresh(signInID string, within, now Time) bool {
	signIn := s.SignIn(signInID)
	if signIn != nil && signIn.Challenge != nil && signIn.Challenge.Signed && signIn.Challenge.Action != "" {
		return false
	}
	return signIn != nil && signIn.End == Verified && signIn.By != PassID &&
		(signIn.Own == "" || signIn.By != signIn.Own) && now-signIn.Ended < within && !s.isBarredByAccount(signIn.By)
}

// StepFresh reports whether somebody gave a right code or recovery key of two-step verification, the older scheme,
// within StepFreshFor. Every command that turns the scheme off or changes its credentials requires that. Neither an
// open session nor a front-end's certificate is enough.
func (s *State) StepFresh(at Time) bool {
	return s.TwoStep.Proved > 0 && max(at, s.Time)-s.TwoStep.Proved < StepFreshFor && s.Suspended == 0
}

// hasFreshPasskeyProof reports whether a passkey has finished this sign-in recently, and can still be trusted.
// Unlike Fresh, it holds on a keys-only account, and for a signature that names one change.
func (s *State) hasFreshPasskeyProof(signInID string, within, now Time) bool {
	signIn := s.SignIn(signInID)
	return signIn != nil && signIn.Challenge != nil && signIn.Challenge.Signed && now-signIn.Ended < within &&
		s.Passkey(signIn.By) != nil && !s.isSuspended(signIn.By)
}

// hasPhoneAsProof reports whether the confirmation of a phone counts as the command's second-factor proof. Adding the
// phone needed such a proof too, unless the account had no factor. From LevelPermits on, only the command that has the
// phone's code counts. Before, any command did if a usable phone was confirmed after the given time.
func (s *State) hasPhoneAsProof(policy Policy, cmd *Command, since Time) bool {
	if policy.Level >= LevelPermits {
		return cmd.VerifyPhone != nil
	}
	return slices.ContainsFunc(s.Phones, func(p Phone) bool { return p.Verified > since && !s.isBarredByAccount(p.ID) })
}

// hasFreshProof reports whether the owner proved a second factor recently: in this sign-in or, if the account uses the
// older two-step scheme, in that scheme.
func (s *State) hasFreshProof(signInID string, within, now Time) bool {
	if s.Enrolment.Mode == TwoStep {
		return s.StepFresh(now)
	}
	return s.Fresh(signInID, within, now)
}

// hasFreshProofForChange reports whether the owner proved a second factor recently, in a sign-in whose purpose is to
// change the account (ForChange). An ordinary sign-in isn't enough: the person who approved it didn't expect anything
// to be removed.
func (s *State) hasFreshProofForChange(policy Policy, signInID string, now Time) bool {
	if signIn := s.SignIn(signInID); s.Enrolment.Mode != TwoStep && (signIn == nil || signIn.Purpose != ForChange) {
		return false
	}
	return s.hasFreshProof(signInID, policy.maxProofAge(), now)
}

// hasPasskeyApproval reports whether the owner's passkey has signed for this very command in the sign-in.
func (s *State) hasPasskeyApproval(policy Policy, cmd *Command, signInID string) bool {
	if !s.hasFreshPasskeyProof(signInID, policy.maxProofAge(), committedTime(s, cmd)) {
		return false
	}
	action, subject, _ := cmd.changeToSign(s)
	return slices.Equal(s.SignIn(signInID).Challenge.Change, hashChange(action, subject))
}

// hasDeliberateProof reports whether the owner gave a fresh proof in order to change the account: in a sign-in for a
// change, or with a passkey's approval of this command.
func (s *State) hasDeliberateProof(policy Policy, cmd *Command, signInID string) bool {
	return s.hasFreshProofForChange(policy, signInID, committedTime(s, cmd)) ||
		s.hasPasskeyApproval(policy, cmd, signInID)
}

// hasProofForChangeRules reports whether the command names the fresh proof that dispatch_change_rules.go demands. A
// sign-in of any purpose will do, but it must be a passkey's if the account has one that the policy requires.
func (s *State) hasProofForChangeRules(policy Policy, cmd *Command) bool {
	signInID, within, now := cmd.FindStepUp(), policy.maxProofAge(), committedTime(s, cmd)
	isByPasskey := s.hasFreshPasskeyProof(signInID, within, now) && s.SignIn(signInID).Challenge.Action == ""
	if isByPasskey || s.hasPasskeyApproval(policy, cmd, signInID) {
		return true
	}
	return !s.requiresPasskeyStepUp(policy) && s.hasFreshProof(signInID, within, now)
}

// findStepUpOfRemoval returns the recent sign-in with which the owner authorises a credential's removal, or nil. That
// sign-in stays valid even if its own factor is removed, so that the owner can go on to add a new one, or remove the
// rest. The result is nil for the report of a lost device, whose finder may have signed in.
func (s *State) findStepUpOfRemoval(policy Policy, cmd *Command) *SignIn {
	isRemoval := cmd.Remove != nil || cmd.EditPhone != nil && cmd.EditPhone.Remove
	if policy.Level < levelStepUpOutlivesRemoval || !isRemoval {
		return nil
	}

	stepUp := s.SignIn(cmd.FindStepUp())
	if stepUp == nil || stepUp.Purpose != ForChange ||
		!s.Fresh(stepUp.ID, policy.maxProofAge(), committedTime(s, cmd)) {
		return nil
	}
	return stepUp
}
