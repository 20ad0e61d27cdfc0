package account

import (
	"fmt"
	"slices"
	"strings"
)

func (q *Reset) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	switch {
	case !prev.ManagedAt(policy, next.Time):
		return logOnly(prev, cmd, verdict{outcome: NotManaged})
	case prev.Management.Erase != 0:
		return logOnly(prev, cmd, verdict{outcome: Suspended})
	}

	if q.Unlock {
		next.Attempts = Attempts{} // a code that a VPN client has saved stays remembered, and free
		return saveState(next, cmd, verdict{outcome: Done})
	}

	next.resetFailures()
	cancelled := next.cancelSignIns(prev)
	next.removeVerifiedSignIns("") // a thief's sign-in would let them add a credential
	next.revokeGrant(GrantReset)
	ended := q.withAdditionsSinceTheft(prev).removeCredentials(policy, next)
	next.Management.AwaitsOwner, next.Management.Theft = policy.Level >= levelResetAwaitsOwner, 0
	next.Management.WasReset = policy.Level >= levelAccessRules && !prev.Management.HadFactor
	from := next.Time + policy.resetWait()

	decision := saveState(next, cmd, verdict{outcome: Done})
	decision.addNotices(cmd, cancelled...)
	decision.endPendingWaysIn(policy, cmd, prev, "", "by a reset")
	if policy.Level >= levelResetLogsAllRemovals {
		ended = next.listRemovedSince(prev)
	}
	decision.Entry.Detail = "credentials removed: " + strings.Join(ended, " ")

	next.Invitation = newResetInvitation(policy, q.Invitation, next.Time, from)
	decision.notifyDevicesAndPhones(cmd, decision.stateToWarn(policy, prev),
		Notice{Kind: NoticeReset, Ready: from, Link: next.resetVetoLink(next.Time)}, next.Invitation.Expires)
	return decision
}

// withAdditionsSinceTheft returns the reset, extended to the credentials that were added since a theft was reported.
// The thief may have added them while the officers decided.
func (q *Reset) withAdditionsSinceTheft(prev *State) *Reset {
	if len(q.Credentials) == 0 || prev.Management.Theft == 0 {
		return q
	}
	wider := &Reset{Credentials: slices.Clone(q.Credentials)}
	for _, added := range prev.listAdditions() {
		if added.at >= prev.Management.Theft {
			wider.Credentials = append(wider.Credentials, added.id)
		}
	}
	return wider
}

// removeCredentials removes the credentials that the reset covers from the new state, along with unused seeds and
// unconfirmed phones. It returns the ids of the covered credentials and of the removed browsers.
func (q *Reset) removeCredentials(policy Policy, next *State) (ended []string) {
	named := func(id string) bool { return len(q.Credentials) == 0 || slices.Contains(q.Credentials, id) }
	ends := func(id string) bool {
		if named(id) {
			ended = append(ended, id)
		}
		return named(id)
	}
	for _, credential := range slices.Clone(next.Credentials) {
		if ends(credential.ID) || credential.Unused {
			next.removeCredential(policy, next.credentialIndex(credential.ID))
		}
	}

	next.removePasskeys(ends)
	next.removeBrowsers(func(b *Browser) bool { return ends(b.ID) })
	if policy.Level >= levelProofsEndForGood { // a thief may have trusted theirs with a credential that ends
		ended = append(ended, next.removeBrowsers(everyBrowser)...)
	}
	next.AppPasswords.List = copyWithout(next.AppPasswords.List, func(x AppPassword) bool { return ends(x.ID) })
	if next.BackupCodes.Added != 0 && ends(BackupCodesID) {
		next.removeBackupCodes()
	}
	next.removePendingPhones()

	next.Phones = copyWithout(next.Phones, func(x Phone) bool { return ends(x.ID) })
	// protection needs a phone
	if enrolment := &next.Enrolment; enrolment.Mode == TwoFactor && next.VerifiedPhones() == 0 {
		if enrolment.Mode, enrolment.Since, enrolment.Link, enrolment.Until = Unprotected, 0, nil, 0; enrolment.Born {
			enrolment.Mode = Pending
		}
	}
	if slices.ContainsFunc(next.TwoStep.Phones, func(x StepPhone) bool { return ends(x.ID) }) {
		next.turnOffTwoStep()
	}
	return ended
}

// Officers open an account in three ways that end no credential: IssuePass, InviteToAdd and Resume. Like Reset, these have no encoding, so
// no node can propose them. The state machine makes them from a proposal that officers have signed.

func (q *IssuePass) decide(policy Policy, prev *State, cmd *Command) Decision {
	switch refusal := prev.checkNewActOfOfficers(policy, cmd); {
	case refusal != Done:
		return logOnly(prev, cmd, verdict{outcome: refusal})
	case prev.Passkeys.Only:
		return logOnly(prev, cmd, verdict{outcome: KeysOnly})
	case policy.PasskeyRequired:
		return logOnly(prev, cmd, verdict{outcome: RefusedByPolicy})
	case prev.Enrolment.Mode == TwoStep:
		return logOnly(prev, cmd, verdict{outcome: TwoStepOn})
	}

	next := nextState(prev, cmd)
	next.liftSuspensions(func(id string) bool { return id == PassID })
	next.endProofsOf(PassID, "") // the new pass has the id of the old one
	from := next.Time + policy.resetWait()
	next.Pass = Pass{Left: q.Codes, Added: next.Time, From: from, Expires: from + Time(q.Hours)*60*60*1000}
	decision := saveState(next, cmd, verdict{
		outcome: Done, subject: PassID, detail: fmt.Sprintf("%d codes for %d hours", len(q.Codes), q.Hours),
	})
	issued := Notice{
		Kind: NoticePassIssued, Ready: from, Expires: next.Pass.Expires, Link: next.passVetoLink(next.Time),
	}
	decision.notifyDevicesAndPhones(cmd, next, issued, next.Pass.Expires)
	return decision
}

func (q *InviteToAdd) decide(policy Policy, prev *State, cmd *Command) Decision {
	if refusal := prev.checkNewActOfOfficers(policy, cmd); refusal != Done {
		return logOnly(prev, cmd, verdict{outcome: refusal})
	}
	next := nextState(prev, cmd)
	next.removeInvitedSeed(policy)
	from := next.Time + policy.resetWait()
	next.Invitation = newResetInvitation(policy, q.Invitation, next.Time, from)
	next.Invitation.Additional = true
	decision := saveState(next, cmd, verdict{outcome: Done})
	decision.notifyDevicesAndPhones(cmd, next,
		Notice{Kind: NoticeInvited, Ready: from, Link: next.resetVetoLink(next.Time)}, next.Invitation.Expires)
	return decision
}

func (q *Resume) decide(policy Policy, prev *State, cmd *Command) Decision {
	refusal := prev.checkActOfOfficersOrOperators(policy, cmd)
	if policy.Level >= LevelSafeDefaults && prev.IsSuspendedByStaff(q.Credentials...) {
		refusal = Done // nobody else can lift it, even if the account is deleted or not managed yet
	}
	if refusal == Done && len(q.Credentials) == 0 && prev.Person.Suspension.Alone {
		refusal = Suspended // otherwise the log would say that the account was resumed
	}
	if refusal != Done {
		return logOnly(prev, cmd, verdict{outcome: refusal})
	}
	return q.lift().decide(policy, prev, cmd)
}

func (q *RemoveFactors) decide(policy Policy, prev *State, cmd *Command) Decision {
	refusal := prev.checkActOfOfficersOrOperators(policy, cmd)
	if refusal == Done {
		refusal = q.Check(policy, prev)
	}
	if refusal != Done {
		return logOnly(prev, cmd, verdict{outcome: refusal})
	}

	next := nextState(prev, cmd)
	var notices []Notice
	for _, id := range q.Credentials {
		notices = append(notices, next.removeFactor(policy, prev, id)...)
	}
	isWaitStarted := next.startWaitIfNoFactor(policy, prev, cmd, "")

	decision := saveState(next, cmd, verdict{outcome: Done, subject: q.Credentials[0]})
	for _, id := range q.Credentials[1:] {
		decision.logRevocation(q.operationName(), id, nil)
	}
	decision.addNotices(cmd, notices...)
	if isWaitStarted {
		decision.notifyOfRemovalWait(cmd, prev)
	}
	return decision
}

// Check returns Done if the factors can be removed from the account, and otherwise the refusal. A protection that the
// owner has turned on, passkeys only or two-factor protection, never ends this way.
func (q *RemoveFactors) Check(policy Policy, state *State) Outcome {
	isNoFactor := func(id string) bool { return !state.isFactor(id) }
	isPhoneThatStays := func(phone Phone) bool { return phone.isFactor() && !slices.Contains(q.Credentials, phone.ID) }
	distinct := slices.Compact(slices.Sorted(slices.Values(q.Credentials)))

	switch {
	case policy.Level < LevelPermits:
		return RefusedByPolicy
	case state.Passkeys.Only:
		return KeysOnly
	case state.Enrolment.Mode == TwoStep:
		return TwoStepOn
	case slices.ContainsFunc(q.Credentials, isNoFactor), len(distinct) < len(q.Credentials):
		return NotFound
	case state.Enrolment.Mode == TwoFactor && !slices.ContainsFunc(state.Phones, isPhoneThatStays):
		return LastPhone
	case policy.NoticesFull: // the owner wouldn't be told
		return Full
	}
	return Done
}

// removeFactor removes one of prev's factors, and returns the notices that tell its owner. s is the new state.
func (s *State) removeFactor(policy Policy, prev *State, id string) []Notice {
	switch seed, passkey, phone := prev.Find(id), prev.Passkey(id), prev.Phone(id); {
	case seed != nil:
		s.removeCredential(policy, s.credentialIndex(id))
		return []Notice{credentialRemovedNotice(prev, seed)}
	case passkey != nil:
		s.removePasskeys(func(other string) bool { return other == id })
		return []Notice{prev.passkeyNotice(NoticeDeviceRemoved, passkey)}
	case phone != nil:
		s.Phones = copyWithout(s.Phones, func(other Phone) bool { return other.ID == id })
		s.revokeChannelCodes(PhoneChannel(id))
		return prev.listPhoneRemovedNotices(policy, phone, s.Time)
	}

	s.removeBackupCodes()
	return []Notice{prev.backupCodesNotice(NoticeDeviceRemoved)}
}

// checkActOfOfficersOrOperators is checkNewActOfOfficers for the acts that the operators approve if the tenant isn't
// managed.
func (s *State) checkActOfOfficersOrOperators(policy Policy, cmd *Command) Outcome {
	isForOperators := policy.Level >= LevelPermits && !policy.Managed
	if isForOperators && s.Management.Erase == 0 {
		return Done
	}
	return s.checkNewActOfOfficers(policy, cmd)
}

// checkNewActOfOfficers returns Done if officers may give the account a temporary pass or an invitation, or lift its
// suspension, and otherwise the reason why not.
func (s *State) checkNewActOfOfficers(policy Policy, cmd *Command) Outcome {
	switch {
	case policy.Level < LevelHelpDesk:
		return RefusedByPolicy
	case !s.ManagedAt(policy, cmd.Time):
		return NotManaged
	case s.Management.Erase != 0:
		return Suspended
	}
	return Done
}

func (*Manage) decide(policy Policy, prev *State, cmd *Command) Decision {
	if !policy.Managed || prev.Management.From != 0 {
		return logOnly(prev, cmd, verdict{outcome: RefusedByPolicy})
	}
	next := nextState(prev, cmd)
	next.Management.From = next.Time
	if prev.hasFactorOrRemovalWait(next.Time) {
		next.Management.From += policy.removalWait()
	}
	decision := saveState(next, cmd, verdict{outcome: Done})
	if next.Management.From > next.Time {
		decision.notifyDevicesAndPhones(cmd, next,
			Notice{Kind: NoticeManaged, Ready: next.Management.From}, next.Management.From)
	}
	return decision
}
