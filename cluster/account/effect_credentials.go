package account

import "slices"

// removeCredential removes the credential at index i, and revokes the sign-in codes that were sent to it. s is the new
// state.
func (s *State) removeCredential(policy Policy, i int) {
	id := s.Credentials[i].ID
	s.cloneCredentials()
	s.Credentials = slices.Delete(s.Credentials, i, i+1)
	s.Keys++
	if len(s.Credentials) == 0 {
		s.Credentials = nil
		// otherwise there would be new guesses at a phone's code
		if policy.Level < levelRemovalKeepsAttempts || !s.hasFactor() {
			// NIST SP 800-63B, Section 5.2.2: an account that is locked for good has to bind a new credential.
			s.resetFailures()
		}
	}
	s.revokeChannelCodes(DeviceChannel(id))
}

// removeSeeds removes some devices and authenticators, and returns them. s is the new state.
func (s *State) removeSeeds(policy Policy, isEnded func(Credential) bool) (ended []Credential) {
	for {
		i := slices.IndexFunc(s.Credentials, isEnded)
		if i < 0 {
			return ended
		}
		ended = append(ended, s.Credentials[i])
		s.removeCredential(policy, i)
	}
}

// removeUnusedSeeds removes and returns the seeds that were enrolled but never confirmed with a code. It removes none
// if the policy lets anybody add a credential without a proof, because removing them would then protect nothing. s is
// the new state.
func (s *State) removeUnusedSeeds(policy Policy) (ended []Credential) {
	if policy.OpenEnrolment {
		return nil
	}
	return s.removeSeeds(policy, func(k Credential) bool { return k.Unused })
}

// removeInvitedSeed removes the seed that was enrolled with the invitation and not yet confirmed with a code, if there
// is one. s is the new state.
func (s *State) removeInvitedSeed(policy Policy) {
	if i := s.credentialIndex(s.Invitation.Credential); i >= 0 {
		s.removeCredential(policy, i)
	}
	s.Invitation.Credential = ""
}

// reportRemovedSeeds adds an entry and a notice for each seed that was removed unused. d.Next must be set.
func (d *Decision) reportRemovedSeeds(cmd *Command, ended []Credential) {
	if d.Entry == nil {
		return
	}
	for i := range ended {
		seed := &ended[i]
		d.addEntry((*Remove).operationName(nil), seed.ID, "")
		entry := d.Also[len(d.Also)-1]
		entry.KeyVersion, entry.MACs, entry.Outcome, entry.Detail = seed.KeyVersion, 0, Done.String(), "never used"
		d.addNotices(cmd, credentialRemovedNotice(d.Next, seed))
	}
}

// removePendingPhones removes the phones that nobody has confirmed. s is the new state.
func (s *State) removePendingPhones() {
	s.Phones = slices.DeleteFunc(slices.Clone(s.Phones), func(p Phone) bool { return p.Verified == 0 })
	if len(s.Phones) == 0 {
		s.Phones = nil
	}
	if s.Enrolment.Mode != TwoStep && len(s.TwoStep.Phones) > 0 {
		s.turnOffTwoStep()
	}
}

// endAppPasswords revokes all app passwords, and tells their owner.
func (d *Decision) endAppPasswords(policy Policy, cmd *Command) {
	d.notifyOfRevokedAppPasswords(policy, cmd, d.Next.AppPasswords.List)

	isInOwnEntry := cmd.ChangePassword != nil || cmd.RedeemGrant != nil
	if revoked := d.Next.revokeAppPasswords(); len(revoked) > 0 && !isInOwnEntry {
		d.logRevocation(new(RevokeAppPassword).operationName(), "", revoked)
	}
}

// endTrustInBrowsers revokes the trusted browsers for which isEnded is true, and logs that. Whatever promises to end
// all sessions must call it. Otherwise, the password alone would open a new session in a trusted browser. d.Next must
// be set.
func (d *Decision) endTrustInBrowsers(policy Policy, isEnded func(*Browser) bool) {
	if policy.Level < levelBrowsersEndWithSessions || d.Entry == nil {
		return
	}

	if ended := d.Next.removeBrowsers(isEnded); len(ended) > 0 {
		d.logRevocation(new(EndTrust).operationName(), "", ended)
	}
}

// cancelPass ends the pass, for a veto or a removal.
func (s *State) cancelPass(cmd *Command, result verdict) Decision {
	next := nextState(s, cmd)
	next.Pass = Pass{}
	result.subject = PassID
	decision := saveAndRemember(next, cmd, result)
	decision.addNotices(cmd, Notice{Kind: NoticePassCancelled, Devices: next.devicesToNotify(&SignIn{})})
	return decision
}
