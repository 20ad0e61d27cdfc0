package account

import "crypto/sha256"

// Officers open an account in three ways that end no credential: IssuePass, InviteToAdd and Resume. Like Reset, these have no encoding, so
// no node can propose them. The state machine makes them from a proposal that officers have signed.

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

// InviteToAdd is the officers' command to create an invitation that adds a credential, and keeps the existing ones.
// Like the invitation of a reset, it works only after a waiting period in which the owner can veto it. It replaces an
// earlier invitation.
type InviteToAdd struct {
	Invitation [sha256.Size]byte // the SHA-256 of its token
}

func (*InviteToAdd) operationName() string { return "invite-to-add" }

func (*InviteToAdd) validate(*validation) {}

func (*InviteToAdd) fingerprint() (kind uint8, about uint64) { return requestInviteToAdd, 0 }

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

// Resume is the officers' command to lift the suspension of an account or of some credentials. It has the same effect
// as when a client with the role enroller lifts it. It doesn't lift a suspension for having left the directory (see
// DirectorySuspension).
type Resume struct {
	Credentials []string // empty: the account
}

func (q *Resume) lift() *Suspend { return &Suspend{Credentials: q.Credentials, Lift: true} }

func (q *Resume) operationName() string { return q.lift().operationName() }

func (q *Resume) validate(v *validation) { q.lift().validate(v) }

func (*Resume) fingerprint() (kind uint8, about uint64) { return requestResume, 0 }

func (q *Resume) decide(policy Policy, prev *State, cmd *Command) Decision {
	refusal := prev.checkNewActOfOfficers(policy, cmd)
	if refusal == Done && len(q.Credentials) == 0 && prev.Person.Suspension.Alone {
		refusal = Suspended // otherwise the log would say that the account was resumed
	}
	if refusal != Done {
		return logOnly(prev, cmd, verdict{outcome: refusal})
	}
	return q.lift().decide(policy, prev, cmd)
}
