package account

import (
	"crypto/sha256"
	"slices"
	"strings"
)

// Reset is the officers' command to reset an account, as after a lost phone: it removes credentials, unlocks the
// account, and creates an invitation for the owner. It has no encoding, so no node can propose it. The state machine
// makes it from a proposal that officers have signed.
type Reset struct {
	// Credentials lists the ids of the credentials to remove. If it is empty, all credentials of all kinds are removed.
	Credentials []string
	// Invitation is the SHA-256 of the invitation's token.
	Invitation [sha256.Size]byte
	// Unlock is true if the account is only to be unlocked, and not reset.
	Unlock bool
}

func (q *Reset) operationName() string {
	if q.Unlock {
		return "unlock-account"
	}
	return "reset-account"
}

func (*Reset) validate(*validation) {}

func (*Reset) fingerprint() (kind uint8, about uint64) { return requestReset, 0 }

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

// levelResetLogsAllRemovals is the feature level from which a reset's entry also lists what the officers didn't name,
// such as unused seeds and unconfirmed phones.
const levelResetLogsAllRemovals = 7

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

// IsAwaitingOwner reports whether officers have reset the account, and its owner has neither redeemed an invitation nor
// proved a factor since.
func (s *State) IsAwaitingOwner(policy Policy) bool {
	return policy.Managed && s.Management.AwaitsOwner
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

// stateToWarn is the state whose devices and phones are told of a command that may have removed some of them. It is the
// former one: otherwise a false reset would keep the news from the owner. d.Next must be set.
func (d *Decision) stateToWarn(policy Policy, prev *State) *State {
	if policy.Level < levelResetWarnsFormerOwner {
		return d.Next
	}
	return prev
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

// copyWithout is a copy of a list without some elements; nil if none is left.
func copyWithout[T any](list []T, gone func(T) bool) (left []T) {
	for _, x := range list {
		if !gone(x) {
			left = append(left, x)
		}
	}
	return left
}
