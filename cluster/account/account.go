package account

import (
	"cmp"
	"encoding/binary"
)

// decide creates the account. If the name has a placeholder record from earlier guesses (see State.Phantom), their
// failed attempts still count.
func (q *Create) decide(policy Policy, prev *State, cmd *Command) Decision {
	switch {
	case prev == nil && len(cmd.Salt) != SaltSize:
		return staleDecision
	case policy.Twin:
		return logOnly(prev, cmd, verdict{outcome: Conflict})
	case prev == nil:
		prev = &State{Version: stateVersion, Salt: cmd.Salt}
	case !prev.Phantom:
		return saveAndRemember(nextState(prev, cmd), cmd, verdict{outcome: Exists})
	}

	next := nextState(prev, cmd)
	if q.Person != nil {
		if outcome := q.Person.checkID(policy, nil, cmd); outcome != Done {
			return logOnly(prev, cmd, verdict{outcome: outcome})
		}
		q.Person.copyTo(&next.Person)
	}

	next.Phantom = false
	next.SignIns = nil // nobody could have completed them
	next.TwoStep = prev.TwoStep.countersOnly()
	next.Created = next.Time
	next.Keys = initialKeysValue(next.Salt)
	next.Access = Access{} // the same goes for a recovery
	next.Enrolment = Enrolment{Class: q.Class}
	if policy.BornProtected && !policy.excludesClass(next.Enrolment.Class) {
		next.Enrolment.Born, next.Enrolment.Mode = true, Pending
	}
	return saveAndRemember(next, cmd, verdict{outcome: Done})
}

// initialKeysValue derives a new account's first State.Keys, the version number of its credentials, from its salt.
// It is never 0, which stands for "no account", and it differs from the values that an earlier account of the same name
// had.
func initialKeysValue(salt []byte) uint64 {
	var b [8]byte
	copy(b[2:], salt)
	return binary.BigEndian.Uint64(b[:]) + 1
}

func (q *Delete) decide(policy Policy, prev *State, cmd *Command) Decision {
	if policy.Managed && policy.Level >= levelManagedDeletionsWait {
		policy.OpenEnrolment = false // otherwise, a mistaken deletion during an import couldn't be undone
	}
	if refusal := q.checkIntent(policy, prev, cmd); refusal != Done {
		return logOnly(prev, cmd, verdict{outcome: refusal})
	}

	decision := q.eraseOrWait(policy, prev, cmd)
	if decision.Next != nil {
		decision.Next.noteDeletion(q, prev)
	}
	return decision
}

// checkIntent returns Done if the sender has said what the deletion would do without the owner, and otherwise the
// refusal. Otherwise, a stolen session could ask twice, a wait apart, and a deletion would lift a suspension unnoticed.
func (q *Delete) checkIntent(policy Policy, prev *State, cmd *Command) Outcome {
	if policy.Level < LevelPermits || q.Leaver || q.Directory {
		return Done
	}

	isOwnersDecision := !prev.HadFactor(policy, cmd.Time) || prev.hasDeliberateProof(policy, cmd, q.SignIn)
	isOpenForImport := policy.OpenEnrolment && !prev.Passkeys.Only
	switch {
	case !isOwnersDecision && !q.WithoutOwner && !isOpenForImport:
		return StepUp
	case prev.Suspended != 0 && prev.Management.Erase == 0 && !q.EvenIfSuspended:
		return Suspended
	}
	return Done
}

func (q *Delete) eraseOrWait(policy Policy, prev *State, cmd *Command) Decision {
	switch leaver := prev.Management.Erase != 0; {
	case q.Leaver && !leaver, q.Directory && prev.Person.Suspension.Since == 0:
		return logOnly(prev, cmd, verdict{outcome: Ended})
	case q.Directory && prev.Person.ID == "": // only its name says that it is the leaver's
		return logOnly(prev, cmd, verdict{outcome: RefusedByPolicy})
	case prev.isLeaverDeletion(policy, cmd, q.SignIn):
		return prev.scheduleLeaverErasure(policy, cmd)
	case !leaver && prev.mustWaitToDelete(policy, cmd, q.SignIn):
		return prev.deferRemoval(policy, cmd, verdict{})
	}
	decision := logOnly(prev, cmd, verdict{outcome: Done})
	decision.Entry.Coalesced = prev.Refused.Count
	decision.Entry.MACs += prev.Refused.MACs
	decision.Erase = true
	return decision
}

// isLeaverDeletion reports whether a deletion is treated as that of an employee who has left: the account is managed,
// and its owner hasn't agreed.
func (s *State) isLeaverDeletion(policy Policy, cmd *Command, signInID string) bool {
	at := committedTime(s, cmd)
	if s.Management.Erase != 0 {
		return at < s.Management.Erase
	}
	return s.ManagedAt(policy, at) &&
		(s.mustWaitToDelete(policy, cmd, signInID) ||
			s.needsOfficerReset(policy, at) && !policy.OpenEnrolment && !s.isRemovalWaitOver(at))
}

// mustWaitToDelete is mustWaitToRemove for the whole account. One that staff have suspended waits even without a
// factor. Otherwise, a client could end that suspension by deleting the account.
func (s *State) mustWaitToDelete(policy Policy, cmd *Command, signInID string) bool {
	if policy.Level >= LevelSafeDefaults && s.IsSuspendedByStaff() {
		return !s.isRemovalWaitOver(committedTime(s, cmd))
	}
	return s.mustWaitToRemove(policy, cmd, signInID)
}

// scheduleLeaverErasure suspends the account of an employee who has left, and schedules its erasure. The account is
// erased only after a waiting period, so that somebody with a stolen front-end key can't delete it and create it again
// at once. The owner can't veto the erasure.
func (s *State) scheduleLeaverErasure(policy Policy, cmd *Command) Decision {
	next := nextState(s, cmd)
	if s.Management.Erase != 0 {
		return saveAndRemember(next, cmd, verdict{outcome: NotYet, retryAt: s.Management.Erase})
	}
	next.Management.Erase, next.Suspended = next.Time+policy.removalWait(), cmp.Or(next.Suspended, next.Time)
	next.removeInvitedSeed(policy)
	next.Invitation = Invitation{}
	cancelled := next.cancelSignIns(s)
	next.removeVerifiedSignIns("")
	decision := saveAndRemember(next, cmd, verdict{outcome: NotYet, retryAt: next.Management.Erase})
	decision.addNotices(cmd, cancelled...)
	decision.endPendingWaysIn(policy, cmd, s, "", "by a deletion")
	decision.notifyDevicesAndPhones(cmd, next, Notice{Kind: NoticeLeft, Ready: next.Management.Erase},
		next.Management.Erase)
	return decision
}

// noteDeletion records whether the pending deletion is the directory's, so that the directory can cancel only its own.
// It runs after every Delete that doesn't erase the account. s is the new state.
func (s *State) noteDeletion(deletion *Delete, prev *State) {
	suspension := &s.Person.Suspension
	switch {
	case suspension.Since == 0:
	case !deletion.Directory:
		suspension.Deleted = false
		suspension.Alone = suspension.Alone && s.Management.Erase == 0
	case s.Management.Erase != prev.Management.Erase || s.Removable != prev.Removable:
		suspension.Deleted = true
	}
}

func (q *Classify) decide(_ Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	next.Enrolment.Class = q.Class
	decision := saveAndRemember(next, cmd, verdict{outcome: Done})
	if decision.Entry != nil {
		decision.Entry.Detail = q.Class
	}
	return decision
}

func (q *SetPerson) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	outcome := q.checkID(policy, prev, cmd)
	if outcome == Done {
		q.copyTo(&next.Person)
	}
	return saveAndRemember(next, cmd, verdict{outcome: outcome})
}

// checkID returns Done if the account is linked to this person's id already, or may be. prev is nil if the command
// creates the account.
func (q *SetPerson) checkID(policy Policy, prev *State, cmd *Command) Outcome {
	exists := prev != nil
	switch {
	case policy.Level < levelPeople:
		return RefusedByPolicy
	case exists && prev.Person.ID == q.ID:
		return Done
	case exists && (prev.Person.ID != "" || !prev.Invitable(policy, cmd.Time)):
		return PersonFixed
	case policy.PersonTaken:
		return PersonTaken
	}
	return Done
}

func (q *SetPerson) copyTo(person *Person) {
	person.ID, person.Login, person.Renamed = q.ID, q.Login, q.Renamed
}

// decide sets the account's person id. It keeps Renamed and the directory's suspension: both only restrict access, and
// the directory synchronisation clears them if they no longer apply.
func (q *LinkPerson) decide(_ Policy, prev *State, cmd *Command) Decision {
	switch {
	case prev.Person.ID == q.ID:
		return logOnly(prev, cmd, verdict{outcome: Exists})
	case prev.Person.ID != q.Replaces:
		return logOnly(prev, cmd, verdict{outcome: Conflict})
	case q.Taken:
		return logOnly(prev, cmd, verdict{outcome: PersonTaken})
	}
	next := nextState(prev, cmd)
	next.Person.ID, next.Person.Login, next.Person.Mails = q.ID, "", InvitationMails{}
	return saveState(next, cmd, verdict{outcome: Done})
}
