package account

import "crypto/sha256"

func (q *Invite) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	switch {
	case policy.Level < levelInvitations:
		return saveAndRemember(next, cmd, verdict{outcome: RefusedByPolicy})
	case !prev.Invitable(policy, cmd.Time):
		return saveAndRemember(next, cmd, verdict{outcome: HadFactor})
	}

	if outcome := q.checkMail(policy, prev); outcome != Done {
		return saveAndRemember(next, cmd, verdict{outcome: outcome})
	}
	isOutlasted := !prev.Invitation.Reset && prev.Invitation.Expires >= q.Expires
	if q.KeepsEarlier && isOutlasted && policy.Level >= LevelSecondTokens {
		next.Invitation.Second = SecondToken{Hash: q.Hash, Expires: q.Expires}
		return saveAndRemember(next, cmd, verdict{outcome: Done, detail: "beside the earlier one"})
	}

	if q.Mail != 0 {
		next.Person.Mails = InvitationMails{Count: q.Mail}
	}
	next.removeInvitedSeed(policy)
	next.Invitation = Invitation{Hash: q.Hash, From: min(next.Time, q.Expires), Expires: q.Expires}
	return saveAndRemember(next, cmd, verdict{outcome: Done})
}

// checkMail checks whether the sender may reserve the invitation mail with the number q.Mail. It returns Done if it
// may, or if no mail is to be sent. Otherwise it returns Exists if that number isn't the next one, as when another
// sender was first; Suspended if the account is suspended; or RefusedByPolicy if the account isn't linked to a person
// or the feature level is too low.
func (q *Invite) checkMail(policy Policy, prev *State) Outcome {
	switch {
	case q.Mail == 0:
		return Done
	case policy.Level < levelPeople || prev.Person.ID == "":
		return RefusedByPolicy
	case prev.Suspended != 0:
		return Suspended
	case q.Mail-1 != prev.Person.Mails.Count:
		return Exists
	}
	return Done
}

func (q *ReturnMail) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	if invitation := &prev.Invitation; prev.Person.Mails.Count != q.Mail || invitation.Reset ||
		invitation.Expires != q.Expires {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound})
	}
	next.Person.Mails = InvitationMails{Count: q.Mail - 1, FailedAt: next.Time}
	next.removeInvitedSeed(policy)
	next.Invitation = Invitation{}
	return saveAndRemember(next, cmd, verdict{outcome: Done})
}

// newResetInvitation returns an invitation that officers approve now, and that works after the policy's wait.
func newResetInvitation(policy Policy, hash [sha256.Size]byte, now, from Time) Invitation {
	invitation := Invitation{Hash: hash, From: from, Expires: from + InvitationLife, Reset: true}
	if policy.Level >= LevelErrorDates {
		invitation.Approved = now
	}
	return invitation
}

// Invited checks the token of an invitation. It returns Done if the token works now, and otherwise the reason.
func (s *State) Invited(policy Policy, token string, at Time) Outcome {
	if s == nil {
		return NotInvited
	}

	invitation, at := &s.Invitation, max(at, s.Time)
	isRight := sha256.Sum256([]byte(token)) == invitation.Hash || invitation.isSecondToken(token, at)
	switch {
	case !invitation.Open(at) || !isRight, !invitation.Reset && !s.Invitable(policy, at):
		return NotInvited
	case s.Suspended != 0:
		return Suspended
	case at < invitation.From:
		return InvitationWaits
	}
	return Done
}
