package account

// A credential, a passkey, a verified phone, backup codes and two-step verification are factors: each can prove who owns the account.
// If anyone with a front-end's certificate could remove them, they could add a device of their own afterwards. So without a proof
// of the owner, removing the account or its last factor takes a wait. The first request begins it, and everybody is
// told. The account goes on working, and its owner stops the removal: by signing in, by deciding about any sign-in on a
// trusted device, or with the link in the notice. The last two work on a locked account too.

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

// cancelRecovery cancels the recovery, which must be running. by is the device, channel or credential of the owner.
// d.Next must be set.
func (d *Decision) cancelRecovery(policy Policy, cmd *Command, by, how string) {
	next := d.Next
	next.endRecovery(RecoveryEndCancelled, by)
	d.addEntry(opCancelRecovery, "", next.Access.Recovery.ID)
	entry := d.Also[len(d.Also)-1]
	entry.KeyVersion, entry.MACs, entry.Outcome, entry.Detail = 0, 0, Done.String(), how
	d.notifyOfRecovery(policy, cmd, next, NoticeRecoveryCancelled, next.devicesToNotify(&SignIn{}))
}

// cancelRecoveryAndRemoval cancels a running account recovery, and a pending removal of the account or its last factor,
// because the owner has just signed in. by is the credential or channel that they used. d.Next must be set.
//
// A trusted browser can't add a factor. So its user may still need the recovery, and can keep it by naming it.
func (d *Decision) cancelRecoveryAndRemoval(policy Policy, cmd *Command, by string) {
	next := d.Next
	if next == nil || d.Entry == nil || next.Phantom {
		return
	}
	d.cancelRemoval(cmd, "by a sign-in")

	recovery := &next.Access.Recovery
	isKept := policy.Level >= LevelRecoveryChoices && cmd.findKeptRecovery() == recovery.ID
	if recovery.Running(next.Time) && !isKept {
		d.cancelRecovery(policy, cmd, by, "by a sign-in")
	}
}
