package account

import "slices"

// endAllProofs permanently invalidates all earlier proofs, except that of the sign-in spared. Open sign-ins end too,
// because they began with a password that somebody else may have. d.Next must be set.
func (d *Decision) endAllProofs(policy Policy, cmd *Command, prev *State, spared string) {
	if policy.Level < levelProofsEndForGood {
		return
	}
	d.Next.endFinishedProofs(spared)
	d.addNotices(cmd, d.Next.cancelSignIns(prev)...)
}

// endFinishedProofs is endAllProofs, but leaves the open sign-ins. s is the new state.
func (s *State) endFinishedProofs(spared string) {
	s.EndedProofs.All++
	s.removeVerifiedSignIns(spared)
	s.TwoStep.Proved = 0
	s.revokeGrant(GrantReset)
	s.revokeGrant(GrantRecovery) // the recovery goes on, and can be asked for another grant
}

// endProofsOf permanently invalidates the proofs that were made with one credential, except that of the sign-in spared.
// s is the new state.
func (s *State) endProofsOf(credential, spared string) {
	s.SignIns = copyWithout(s.SignIns, func(signIn SignIn) bool {
		return signIn.End == Verified && signIn.Prover() == credential && signIn.ID != spared
	})
	if grant := s.Access.findGrant(GrantReset); grant != nil && credentialOfChannel(grant.By) == credential {
		s.revokeGrant(GrantReset)
	}
	count := s.EndedProofs.countOf(credential) + 1
	others := copyWithout(s.EndedProofs.Credentials, func(e EndedCredentialProofs) bool { return e.Credential == credential })
	s.EndedProofs.Credentials = append(others, EndedCredentialProofs{credential, count})
}

// cancelSignIns cancels the open sign-ins, which began with the old password. The notices go to the devices of the
// former state. s is the new state.
func (s *State) cancelSignIns(prev *State) (notices []Notice) {
	for i := range s.SignIns {
		if s.SignIns[i].Open(s.Time) {
			notice := signInNotice(NoticeCancelled, s.endSignIn(i, Cancelled, ""))
			notice.Devices = prev.devicesToNotify(&s.SignIns[i])
			notices = append(notices, notice)
		}
	}
	return notices
}

// removeVerifiedSignIns removes the verified sign-ins, except one if it is named. So somebody who signed in with the old
// password has no proof of a second factor left. s is the new state.
func (s *State) removeVerifiedSignIns(but string) {
	s.SignIns = slices.DeleteFunc(slices.Clone(s.SignIns), func(x SignIn) bool { return x.End == Verified && x.ID != but })
	if len(s.SignIns) == 0 {
		s.SignIns = nil
	}
}

// endPendingWaysIn revokes everything, other than a factor, that could still give access to the account: earlier
// second-factor proofs, open sign-ins and grants, the invitation, a temporary pass, a running recovery, unused seeds
// and unconfirmed phones. It is called for a reset, a completed recovery, the switch to passkeys only, and the deletion
// of a former employee's account. So a new means of access has to be added here and nowhere else. spared is a sign-in
// that stays valid. cause is for the log, such as "by a reset". d.Next must be set.
func (d *Decision) endPendingWaysIn(policy Policy, cmd *Command, prev *State, spared, cause string) {
	if policy.Level < levelPendingWaysEnd {
		return
	}
	next := d.Next
	d.endAllProofs(policy, cmd, prev, spared)
	d.reportRemovedSeeds(cmd, next.removeSeeds(policy, func(k Credential) bool { return k.Unused }))
	next.removePendingPhones()
	next.Invitation, next.Pass = Invitation{}, Pass{}
	if next.Access.Recovery.Running(next.Time) {
		d.cancelRecovery(policy, cmd, "", cause)
	}
}

// editSessions returns the decision's editable list of sessions, which it copies from the former state on the first
// call.
func (d *Decision) editSessions(prev *State) *Sessions {
	if d.Sessions == nil {
		d.Sessions = &Sessions{List: slices.Clone(prev.Sessions.List), Replaced: prev.Sessions.Replaced}
		d.FormerSessionErasure = prev.Sessions.ErasureTime()
	}
	return d.Sessions
}
