package account

import "slices"

// recordUse updates the time of last use of the device, phone or recovery key that a command has accepted. That is done
// here because many kinds of command accept these three. Each other kind of credential is accepted in only one place,
// which records the use itself. d.Next must be set.
func (d *Decision) recordUse(policy Policy, prev *State, cmd *Command) {
	if cmd.Decide != nil && !cmd.Decide.Allow && policy.Level >= levelDenialIsNoUse {
		return
	}

	next, id := d.Next, d.findUsedCredential(prev, cmd)
	if id == RecoveryKeyID {
		next.TwoStep.KeyUsed = next.Time
	}
	if i := next.credentialIndex(id); i >= 0 && next.Credentials[i].LastUsed != next.Time {
		next.cloneCredentials()
		next.Credentials[i].LastUsed = next.Time
	}
	if i := next.phoneIndex(id); i >= 0 {
		next.Phones = slices.Clone(next.Phones)
		next.Phones[i].LastUsed = next.Time
	}
	if i := slices.IndexFunc(next.TwoStep.Phones, func(p StepPhone) bool { return p.ID == id }); i >= 0 {
		next.TwoStep.Phones = slices.Clone(next.TwoStep.Phones)
		next.TwoStep.Phones[i].LastUsed = next.Time
	}
}

// findUsedCredential returns the id of the credential whose code or signature the command has taken, or "".
func (d *Decision) findUsedCredential(prev *State, cmd *Command) string {
	switch outcome := d.Result.Outcome; {
	case outcome == Accepted && cmd.RecoveryAct != nil:
		return prev.Access.Recovery.Phone
	case outcome == Accepted && cmd.VerifyTwoStep != nil && cmd.VerifyTwoStep.Recovery:
		return RecoveryKeyID
	case outcome == Accepted:
		return credentialOfChannel(d.findProver(cmd))
	case outcome != Done || d.Entry == nil:
		return ""
	case cmd.Decide != nil && cmd.Decide.Allow && prev.hasOnlyUntriedFactor(d.Next.Time):
		return "" // the code that follows must still count as the enrolment's first proof
	case cmd.Decide != nil, cmd.ResetPassword != nil, cmd.RecoveryAct != nil:
		return d.Entry.Key // the device that has signed, if one has
	}
	return ""
}

// updateManagement brings Management and the invitation up to date after any command. s is the new state; prev is nil
// for a new record.
func (s *State) updateManagement(policy Policy, prev *State) {
	if s.Phantom {
		return
	}
	if policy.Managed && (prev == nil || prev.Phantom) {
		s.Management.From = s.Time
	}
	if policy.Managed && (s.hasFactor() || prev != nil && prev.hasFactor()) {
		s.Management.HadFactor = true
	}
	if s.Suspended == 0 { // an enroller has taken the deletion back
		s.Management.Erase = 0
	}
	s.endUsedInvitation()
}

// endUsedInvitation clears the invitation once its credential has become a factor. An invitation from an enroller is
// also cleared once the account has any factor. s is the new state.
func (s *State) endUsedInvitation() {
	invitation := &s.Invitation
	if invitation.Expires == 0 {
		return
	}
	if credential := s.Find(invitation.Credential); credential != nil && credential.isFactor() ||
		!invitation.Reset && s.hasFactor() {
		*invitation = Invitation{}
	}
}

// isOwnerBack reports whether the command shows that the owner has access again: they have proved a second factor, or
// added one with an invitation. d.Next must be set.
func (d *Decision) isOwnerBack(cmd *Command) bool {
	switch result := d.Result; {
	case result.Outcome == Accepted:
		return result.Assurance != InvalidAssurance && result.Credential != PassID
	case result.Outcome != Done:
		return false
	case cmd.Enrol != nil:
		return cmd.Enrol.Invitation != "" && cmd.Enrol.Door != RevealedDoor
	}
	return cmd.AddPasskey != nil && cmd.AddPasskey.Invitation != ""
}

// updateSuspenders records who has made the new suspensions, and forgets the lifted ones. s is the new state.
func (s *State) updateSuspenders(prev *State, by Requester) {
	isLifted := func(x Suspender) bool {
		if x.Credential == "" {
			return !s.IsSuspendedByHand()
		}
		return s.SuspendedAt(x.Credential) == 0
	}
	if slices.ContainsFunc(s.Suspenders, isLifted) {
		s.Suspenders = copyWithout(s.Suspenders, isLifted)
	}
	if by == (Requester{}) {
		return
	}

	if s.IsSuspendedByHand() && !prev.IsSuspendedByHand() {
		s.Suspenders = append(slices.Clip(s.Suspenders), Suspender{By: by})
	}
	for _, suspension := range s.Suspensions {
		if prev.SuspendedAt(suspension.Credential) == 0 && len(s.Suspenders) < MaxSuspenders {
			s.Suspenders = append(slices.Clip(s.Suspenders), Suspender{suspension.Credential, by})
		}
	}
}

// recordSuspensionByStaff makes staff the author of a suspension even if a client has made it first. Otherwise, that
// client could lift it. s is the new state.
func (s *State) recordSuspensionByStaff(suspend *Suspend, by Requester) {
	if suspend.Lift || suspend.Directory || !by.IsStaff() {
		return
	}

	targets := suspend.listCredentials()
	if len(targets) == 0 {
		targets = []string{""}
	}
	for _, id := range targets {
		isSuspended := id == "" || s.SuspendedAt(id) != 0 // a theft report removes some credentials instead
		if isSuspended && !s.SuspendedBy(id).IsStaff() {
			others := copyWithout(s.Suspenders, func(x Suspender) bool { return x.Credential == id })
			if len(others) >= MaxSuspenders && id != "" {
				by = Requester{Client: by.role()}
			}
			s.Suspenders = append(slices.Clip(others), Suspender{id, by})
		}
	}
}

// updateRisk starts to watch for password changes, and forgets a theft that is over. Apply calls it after every
// command. s is the new state.
func (s *State) updateRisk() {
	if s.Risk.Settled == 0 && (s.hasPausableAccess() || s.WarnedSince() != 0) {
		s.Risk.Settled = s.Time
	}
	if s.Management.Theft == 0 {
		s.Risk.Stolen = nil
	}
}
