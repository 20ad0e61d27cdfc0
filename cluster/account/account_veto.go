package account

import (
	"bytes"
	"slices"
)

func (q *Veto) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{outcome: Wrong, macs: q.MACs}
	if q.MACs > 0 {
		result.clusterKey = PepperKey
	}
	links := prev.VetoLinks(next.Time)
	live := slices.ContainsFunc(links, func(link []byte) bool { return bytes.Equal(link, q.Link) })
	switch {
	case !live && len(links) > 0:
		return staleDecision
	case !live || !q.Matched:
		return saveAndRemember(next, cmd, result)
	}

	result.outcome = Done
	if bytes.Equal(q.Link, prev.resetVetoLink(next.Time)) {
		return prev.cancelReset(policy, cmd, result)
	}
	if bytes.Equal(q.Link, prev.passVetoLink(next.Time)) {
		return prev.cancelPass(cmd, result)
	}
	if prev.isPasskeyVetoLink(q.Link, next.Time) {
		return prev.vetoPasskeys(policy, cmd, result)
	}

	if !bytes.Equal(q.Link, prev.removalVetoLink()) {
		decision := saveAndRemember(next, cmd, result)
		decision.cancelRecovery(policy, cmd, "", "by a link")
		return decision
	}
	if next.hasFactor() {
		decision := saveAndRemember(next, cmd, result)
		decision.cancelRemoval(cmd, "by a link")
		return decision
	}

	// an account without a factor has to stay closed: see startWaitIfNoFactor
	next.Removable = next.Time + policy.removalWait()
	decision := saveAndRemember(next, cmd, result)
	decision.notifyOfRemovalWait(cmd, prev)
	return decision
}

// cancelReset ends the invitation of a reset. The credentials that the reset has ended don't come back.
func (s *State) cancelReset(policy Policy, cmd *Command, result verdict) Decision {
	next := nextState(s, cmd)
	next.removeInvitedSeed(policy)
	next.Invitation = Invitation{}
	decision := saveAndRemember(next, cmd, result)
	kind := NoticeResetCancelled
	decision.Entry.Detail = "of a reset"
	if s.Invitation.Additional {
		kind, decision.Entry.Detail = NoticeInvitationCancelled, "of an invitation"
	}
	decision.addNotices(cmd, Notice{Kind: kind, Devices: next.devicesToNotify(&SignIn{})})
	return decision
}

// vetoPasskeys carries out the owner's objection to new passkeys: it suspends all that are in their waiting period, and
// invalidates earlier sign-ins. It removes none, because a single node can claim a veto, and keys-only mode would end
// with the last passkey.
func (s *State) vetoPasskeys(policy Policy, cmd *Command, result verdict) Decision {
	next := nextState(s, cmd)
	var notices []Notice
	result.detail = "passkeys suspended:"
	for _, passkey := range s.listPasskeysToVeto(next.Time) {
		next.setSuspension(passkey.ID, true)
		result.detail += " " + passkey.ID
		notices = append(notices, next.suspensionNotice(NoticeSuspended, passkey.ID))
	}
	decision := saveAndRemember(next, cmd, result)
	decision.addNotices(cmd, notices...)
	decision.endAllProofs(policy, cmd, s, "")
	decision.endTrustInBrowsers(policy, everyBrowser)
	return decision
}
