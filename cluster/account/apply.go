package account

import (
	"slices"
	"strings"
)

// Apply decides one command on an account's state; nil is the state of a name without a record. It changes neither
// argument. The command must be valid, as every decoded command is. Apply adds to the decision what is the same for all
// kinds: the assurance of an accepted answer, and the end of a recovery or a removal when the owner has signed in.
func Apply(policy Policy, prev *State, cmd *Command) Decision {
	if (prev == nil || prev.Phantom) && cmd.CreatesAccount(policy) {
		return createAndApply(policy, prev, cmd)
	}

	if policy.Level >= levelDriftFollowsTrend {
		prev = prev.withWidenedWindows()
	}
	if policy.Level >= levelUnusedSeedsExpire {
		prev = prev.withSeedExpiries(cmd.Time)
	}
	if prev.isStepUpBorrowed(policy, cmd) {
		return refuseIgnoringProof(policy, prev, cmd, StepUp)
	}

	decision := enforceRules(policy, prev, cmd, dispatch(policy, prev, cmd))
	if decision.Next != nil {
		decision.Next.trimRequests(policy)
	}
	if decision.Result.Outcome == Accepted {
		decision.Result.Renamed = prev != nil && prev.Person.Renamed
	}

	if decision.Result.Outcome == Accepted && !decision.Result.Replayed {
		decision.Result.Assurance = prev.assuranceOf(policy, cmd, decision.Result.Credential)
		if decision.addedRequest {
			decision.Next.Requests[len(decision.Next.Requests)-1].Assurance = decision.Result.Assurance
		}
		if decision.Entry != nil && decision.Result.Assurance > PasswordLevel {
			decision.Entry.Detail = strings.TrimSuffix(
				"assurance "+decision.Result.Assurance.String()+", "+decision.Entry.Detail, ", ")
		}
		if decision.Result.Assurance != InvalidAssurance && decision.Result.Credential != PassID {
			decision.cancelRecoveryAndRemoval(policy, cmd, decision.Result.Credential)
		}
	}

	if decision.Result.Outcome == Done && decision.Next != nil && prev != nil {
		decision.spendPasskeyApproval(policy, prev, cmd)
	}
	if cmd.Decide != nil && decision.Result.Outcome == Done && decision.Next != nil { // signed by a trusted device
		decision.cancelRemoval(cmd, "by a device")
	}

	if policy.Level >= levelFirstFactorEndsWaits && prev != nil && !prev.hasFactor() &&
		decision.Next != nil && decision.Next.hasFactor() {
		decision.endUnprovedAccess(policy, prev, cmd)
	}

	if decision.Next != nil && policy.Level >= levelUnusedSeedsExpire {
		decision.expireUnusedSeeds(policy, cmd)
	}
	if decision.Next != nil && prev != nil && policy.Level >= levelDependants {
		decision.updateDependants(policy, prev, cmd)
	}
	if decision.Next != nil && prev != nil && policy.Level >= levelProofsEndForGood {
		decision.Next.endProofsOfClosedCredentials(policy, prev, cmd)
	}
	if decision.Next != nil && prev != nil && policy.Level >= levelInheritedMethods {
		decision.updateInheritedMethods(policy, prev, cmd)
	}
	if decision.Next != nil && prev != nil && policy.Level >= levelEachUseCounts {
		decision.recordUse(policy, prev, cmd)
	}

	if decision.Next != nil {
		decision.Next.liftSuspensions(func(id string) bool { return !decision.Next.hasCredential(id) })
		decision.Next.updateManagement(policy, prev)
		decision.Next.Management.AwaitsOwner = decision.Next.Management.AwaitsOwner && !decision.isOwnerBack(cmd)
		decision.notifyOfKeysOnlyChange(policy, cmd, prev)
		decision.addNoticeDetails(policy, prev, cmd)
	}

	if decision.Next != nil && prev != nil && policy.Level >= LevelPermits {
		decision.updateStanding(prev, cmd)
		decision.markSparedSignIns(prev)
		decision.recordConfirmation(policy, prev, cmd)
		decision.recordFirstClick(cmd)
	}
	decision.updateSessions(policy, prev, cmd)
	decision.recordHistory(policy, prev, cmd)
	if decision.Next != nil && policy.Level >= LevelContainment {
		decision.Next.updateRisk()
	}

	decision.setLanguageOfCodes(cmd.Language)
	if cmd.Claims != (Claims{}) {
		cmd.Claims.AddTo(decision.Entries())
	}
	return decision
}

// Readable returns the decision, or a Conflict if its new state is invalid. DecodeState would reject such a state, so
// each later command about the account would stop all nodes. The check is separate from Apply, so that tests of the
// rules still see the invalid state.
func Readable(decision Decision, prev *State, cmd *Command) Decision {
	if decision.Next == nil || decision.Next.validate() == nil {
		return decision
	}
	return logOnly(prev, cmd, verdict{outcome: Conflict, macs: cmd.macCount()})
}

// createAndApply creates an account and applies a command to it in one step, with the log entries of both. A refusal
// leaves no account.
func createAndApply(policy Policy, prev *State, cmd *Command) Decision {
	create := Command{
		Time: cmd.Time, Tenant: cmd.Tenant, Account: cmd.Account, Actor: cmd.Actor, Salt: cmd.Salt, Node: cmd.Node,
		Module: cmd.Module, Strict: cmd.Strict, Claims: cmd.Claims, Create: &Create{},
	}
	first := Apply(policy, prev, &create)
	if first.Next == nil {
		return first
	}

	if cmd.AddPasskey != nil && prev != nil { // its challenge is in a sign-in that was begun without an account
		first.Next.SignIns = copyWithout(prev.SignIns, func(x SignIn) bool { return x.ID != cmd.AddPasskey.Challenge })
	}

	decision := Apply(policy, first.Next, cmd)
	switch {
	case decision.Entry == nil: // stale, or the answer that a phantom remembers
		return decision
	case decision.Result.Outcome != Done:
		return logOnly(prev, cmd, verdict{outcome: decision.Result.Outcome, macs: cmd.macCount()})
	}
	decision.creationEntry, first.Entry.Request = first.Entry, decision.Entry.Request
	return decision
}

// spendPasskeyApproval marks a passkey's approval of a change as used. Otherwise a node could repeat the change after
// the owner has undone it. d is the decision that made the change to prev.
func (d *Decision) spendPasskeyApproval(policy Policy, prev *State, cmd *Command) {
	_, _, signInID := cmd.changeToSign(prev)
	if i := d.Next.signInIndex(signInID); i >= 0 && prev.hasPasskeyApproval(policy, cmd, signInID) {
		d.Next.cloneChallenge(i).Change = nil
	}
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

// trimRequests drops one remembered answer if there are more than MaxRequests. It drops the oldest whose outcome isn't
// Accepted, or else the oldest of all. Strangers can cause refusals without a password, and those must not push out the
// answer that the owner's retry needs. The newer half of the list always stays.
func (s *State) trimRequests(policy Policy) {
	if len(s.Requests) <= MaxRequests {
		return
	}
	old := s.Requests[:MaxRequests/2]
	if policy.Level < levelKeepsNewerAnswers {
		old = s.Requests[:MaxRequests]
	}
	i := max(0, slices.IndexFunc(old, func(r Request) bool { return r.Outcome != Accepted }))
	s.Requests = slices.Delete(s.Requests, i, i+1)
}
