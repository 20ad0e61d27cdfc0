package account

// A credential, a passkey, a verified phone, backup codes and two-step verification are factors: each can prove who owns the account.
// If anyone with a front-end's certificate could remove them, they could add a device of their own afterwards. So without a proof
// of the owner, removing the account or its last factor takes a wait. The first request begins it, and everybody is
// told. The account goes on working, and its owner stops the removal: by signing in, by deciding about any sign-in on a
// trusted device, or with the link in the notice. The last two work on a locked account too.

// hasFactor reports whether the account has something that can prove who owns it.
func (s *State) hasFactor() bool {
	return s.hasSeedFactor() || s.VerifiedPhones() > 0 || s.Enrolment.Mode == TwoStep || len(s.BackupCodes.Left) > 0 || len(s.Passkeys.List) > 0
}

// mustWaitToRemove reports whether the removal of the account, or of its last factor, has to be delayed: nobody has
// proved to be the owner, and the waiting period isn't over. An account whose last factor is gone has to wait too.
// Otherwise, removing the factor first would bypass the wait.
func (s *State) mustWaitToRemove(policy Policy, cmd *Command, signInID string) bool {
	at := committedTime(s, cmd)
	return (cmd.Strict && !policy.OpenEnrolment || s.Passkeys.Only) &&
		(s.hasFactor() || at < s.Removable) && !s.isRemovalWaitOver(at) &&
		!s.hasFreshProofForChange(policy, signInID, at) && !s.hasPasskeyApproval(policy, cmd, signInID)
}

// isRemovalWaitOver reports whether the account can be removed without a proof now. That lasts for RemovalOpen; after it, the
// next request begins another wait.
func (s *State) isRemovalWaitOver(now Time) bool {
	return s.Removable != 0 && now >= s.Removable && now < s.Removable+RemovalOpen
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

// deferRemoval answers a removal that has to wait, and begins the wait if there is none.
func (s *State) deferRemoval(policy Policy, cmd *Command, result verdict) Decision {
	next := nextState(s, cmd)
	begun := next.startRemovalWait(policy)
	if begun && policy.NoticesFull {
		result.outcome = Full // without the notices, the wait would protect nobody
		return saveAndRemember(nextState(s, cmd), cmd, result)
	}
	result.outcome, result.retryAt = NotYet, next.Removable
	decision := saveAndRemember(next, cmd, result)
	if begun {
		decision.notifyOfRemovalWait(cmd, s)
	}
	return decision
}

// startRemovalWait starts the waiting period before a removal, unless there is one already, and reports whether it did.
// s is the new state.
func (s *State) startRemovalWait(policy Policy) (begun bool) {
	if s.Removable != 0 && s.Time < s.Removable+RemovalOpen {
		return false
	}
	s.Removable = s.Time + policy.removalWait()
	return true
}

// startWaitIfNoFactor starts the waiting period for a removal if the last factor was just taken away without a proof of
// the owner. Such an immediate removal is allowed so that nobody has to go on trusting a stolen device. Until the wait
// is over, nothing can be added without a proof, as if the factor were still there. s is the new state.
func (s *State) startWaitIfNoFactor(policy Policy, prev *State, cmd *Command, signInID string) (begun bool) {
	return !s.hasFactor() && prev.mustWaitToRemove(policy, cmd, signInID) && s.startRemovalWait(policy)
}

// notifyOfRemovalWait tells the devices and phones of the former state that the waiting period for a removal has begun.
func (d *Decision) notifyOfRemovalWait(cmd *Command, prev *State) {
	ready, link := d.Next.Removable, d.Next.removalVetoLink()
	d.addNotices(cmd, Notice{
		Kind: NoticeRemovalStarted, Ready: ready, Link: link, Devices: prev.devicesToNotify(&SignIn{}),
	})
	d.notifyPhones(cmd, prev, Notice{About: NoticeRemovalStarted, Link: link, Ready: ready, Expires: ready})
}

// cancelRemoval cancels the pending removal of the account or its last factor, for example because the owner has signed
// in. how is the detail of the log entry. If the account has no factor left, the waiting period isn't cancelled,
// because anybody could then add a factor without a proof. Such an account may still sign in with a trusted browser,
// but a browser can't authorise an addition. d.Next must be set.
func (d *Decision) cancelRemoval(cmd *Command, how string) {
	next := d.Next
	if next.Removable == 0 || next.Time >= next.Removable+RemovalOpen || !next.hasFactor() {
		return
	}
	next.Removable = 0
	d.addEntry(opCancelRemoval, "", "")
	entry := d.Also[len(d.Also)-1]
	entry.KeyVersion, entry.MACs, entry.Outcome, entry.Detail = 0, 0, Done.String(), how
	d.addNotices(cmd, Notice{Kind: NoticeRemovalCancelled, Devices: next.devicesToNotify(&SignIn{})})
}
