package account

import "slices"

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

// refusesRecovery reports whether the account can't be recovered: the policy allows no recoveries, or only officers may
// restore access to it. A front-end's word is enough evidence for a recovery. So without the second rule, a front-end
// could use a recovery to bypass the invitation that officers issue with a reset.
func (s *State) refusesRecovery(policy Policy, at Time) bool {
	return !policy.Recovery.Allow || s.IsAwaitingOwner(policy) ||
		policy.Level >= levelPendingWaysEnd && s.needsOfficerReset(policy, at)
}
