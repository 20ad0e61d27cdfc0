package account

import (
	"crypto/ed25519"
	"slices"
)

// lacksProofToAdd reports whether a change must be refused for lack of a recent second-factor proof. It applies to
// adding a credential, and to adding or removing a phone. Without this rule, anyone with a front-end's certificate
// could add a device and then allow any sign-in with it, or add a phone whose codes let them add a device.
//
// An account without a factor may add its first one without a proof. The exception is the waiting period after its last
// factor was removed: see startWaitIfNoFactor. The code of a first phone is a proof for the device that comes with it:
// see hasPhoneAsProof.
func (s *State) lacksProofToAdd(policy Policy, cmd *Command, signInID string) bool {
	if covered := s.hasPasskeyApproval(policy, cmd, signInID); covered || s.Passkeys.Only {
		return !covered
	}
	at, within := committedTime(s, cmd), policy.maxProofAge()
	owned := s.Enrolment.Mode == TwoFactor || s.Enrolment.Mode == TwoStep ||
		slices.ContainsFunc(s.Credentials, func(k Credential) bool { return k.Kind == Device })
	if !owned && cmd.Strict {
		needsSignature := policy.SignedStepUps && policy.Level < LevelPermits
		owned = s.hasFactorOrRemovalWait(at) && (needsSignature || !s.hasPhoneAsProof(policy, cmd, at-within))
	}
	return (owned || s.needsOfficerReset(policy, at)) && !policy.OpenEnrolment && !s.hasFreshProof(signInID, within, at)
}

// lacksProofUnderStepUpMinutes reports whether a change must be refused because the policy requires a recent
// second-factor proof, and signInID doesn't provide one. It is false for an account that has no factor besides two-step
// verification.
func (s *State) lacksProofUnderStepUpMinutes(policy Policy, signInID string, now Time) bool {
	if policy.StepUpMinutes == 0 || !s.hasFactorBesidesTwoStep() {
		return false
	}
	return !s.hasFreshProof(signInID, Time(policy.StepUpMinutes)*60*1000, now)
}

// requiresPasskeyStepUp reports whether the policy requires passkeys, and the account has one. A suspended one counts.
// Otherwise, anybody who can suspend it could make codes work again.
func (s *State) requiresPasskeyStepUp(policy Policy) bool {
	isAllowed := func(passkey Passkey) bool { return policy.Takes(&passkey) }
	return policy.PasskeyRequired && s.Enrolment.Mode != TwoStep && slices.ContainsFunc(s.Passkeys.List, isAllowed)
}

// isStepUpBorrowed reports whether a command cites, as its step-up, a verified sign-in that the sender isn't entitled
// to use for it. Each client of the tenant can read the ids of sign-ins, and could otherwise add a factor whenever the
// owner signs in at the portal, or at a VPN.
func (s *State) isStepUpBorrowed(policy Policy, cmd *Command) bool {
	switch stepUp := s.SignIn(cmd.FindStepUp()); {
	case policy.Level < levelSessions || stepUp == nil || stepUp.End != Verified:
		return false
	case cmd.Suspend != nil && !policy.EnforcesStepUps(): // it needs no step-up then
		return false
	case stepUp.Session != nil:
		return !ed25519.Verify(stepUp.Session.Key, StepUpMessage(stepUp.ID), cmd.StepUpSignature)
	case policy.Level >= LevelPermits:
		return !s.isSendersSignIn(policy, cmd, stepUp)
	case policy.SignedStepUps && cmd.ResetPassword == nil:
		// ResetPassword is exempt, because its sign-in has no session key.
		return stepUp.Purpose == ForLegacy || !s.hasPasskeyApproval(policy, cmd, stepUp.ID)
	default:
		return stepUp.Purpose == ForLegacy
	}
}

// isSendersSignIn reports whether a command shows that a verified sign-in without a session's key is its sender's own.
func (s *State) isSendersSignIn(policy Policy, cmd *Command, signIn *SignIn) bool {
	switch {
	case signIn.Purpose == ForLegacy, signIn.IsFinishedElsewhere:
		return false
	case cmd.ResetPassword != nil: // the same request has finished the sign-in
		return true
	case cmd.Permit != nil: // a retry has the permit that its first try has ended
		return cmd.Permit.SignIn == signIn.ID && (s.IsPermitValid(policy, *cmd.Permit, cmd.Time) || s.Repeats(cmd))
	}
	return cmd.HasStepUpSecret || signIn.Client == digest(cmd.Actor) || s.hasPasskeyApproval(policy, cmd, signIn.ID)
}

// mustWaitToRemove reports whether the removal of the account, or of its last factor, has to be delayed: nobody has
// proved to be the owner, and the waiting period isn't over. An account whose last factor is gone has to wait too.
// Otherwise, removing the factor first would bypass the wait.
func (s *State) mustWaitToRemove(policy Policy, cmd *Command, signInID string) bool {
	at := committedTime(s, cmd)
	return (cmd.Strict && !policy.OpenEnrolment || s.Passkeys.Only) &&
		s.hasFactorOrRemovalWait(at) && !s.isRemovalWaitOver(at) &&
		!s.hasDeliberateProof(policy, cmd, signInID)
}

// isRemovalWaitOver reports whether the account can be removed without a proof now. That lasts for RemovalOpen; after it, the
// next request begins another wait.
func (s *State) isRemovalWaitOver(now Time) bool {
	return s.Removable != 0 && now >= s.Removable && now < s.Removable+RemovalOpen
}

// isTooLateToConfirm reports whether the time to confirm a pending phone is over. That time is as long as the proof for
// adding it is valid. Without this limit, somebody could add a number today, and let themselves in with it next year.
func (p Policy) isTooLateToConfirm(cmd *Command, added, now Time) bool {
	return cmd.Strict && now-added >= p.maxProofAge()
}
