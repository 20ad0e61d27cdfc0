package account

// DirectorySuspension records that an account is suspended because its person has left the directory. An account can
// also be suspended by hand, and is usable again only when both suspensions are lifted. Either one sets
// State.Suspended, which is the only field that blocks the account. The zero value means that the directory hasn't
// suspended it.
type DirectorySuspension struct {
	Since Time `cbor:"1,keyasint,omitempty"`
	// Alone says that nobody else has suspended or deleted the account.
	Alone bool `cbor:"2,keyasint,omitempty"`
	// Deleted is true if the account's pending deletion was requested by the directory.
	Deleted bool `cbor:"3,keyasint,omitempty"`
}

func (s *State) validateDirectorySuspension(v *validation) {
	suspension := s.Person.Suspension
	v.check(suspension == DirectorySuspension{} ||
		suspension.Since > 0 && suspension.Since <= MaxTime && s.Suspended != 0,
		"directory's suspension", "requires a valid time and a suspended account")
}

// IsSuspendedByHand reports whether the account is suspended for another reason than the directory.
func (s *State) IsSuspendedByHand() bool { return s.Suspended != 0 && !s.Person.Suspension.Alone }

// sharesSuspension reports whether the command involves the directory's suspension: it comes from the directory, or is
// about a whole account that the directory has suspended.
func (q *Suspend) sharesSuspension(prev *State) bool {
	return q.Directory || q.Credential == "" && prev.Person.Suspension.Since != 0
}

// decideShared sets or lifts one of an account's two suspensions: the manual one or the directory's. The account is
// suspended while either is set.
func (q *Suspend) decideShared(policy Policy, prev *State, cmd *Command) Decision {
	if policy.Level < levelPeople || prev.Person.ID == "" {
		return saveAndRemember(nextState(prev, cmd), cmd, verdict{outcome: RefusedByPolicy})
	}

	next := nextState(prev, cmd)
	was := prev.Person.Suspension
	switch {
	case !q.Directory:
		next.Person.Suspension.Alone = q.Lift
		if q.Lift && !was.Deleted {
			next.Management.Erase = 0
		}
	case !q.Lift && was.Since == 0:
		next.Person.Suspension = DirectorySuspension{Since: next.Time, Alone: prev.Suspended == 0}
		return q.decideAlone(policy, next, cmd)
	case q.Lift && was.Since != 0:
		return q.liftForDirectory(policy, prev, cmd)
	}
	return saveAndRemember(next, cmd, verdict{outcome: Done})
}

// liftForDirectory lifts the suspension of a person who is back in the directory, and cancels the account's deletion if
// the directory requested it. If no invitation is open, it resets the count of invitation mails, so that a person
// without a factor is invited again.
func (q *Suspend) liftForDirectory(policy Policy, prev *State, cmd *Command) (decision Decision) {
	next := nextState(prev, cmd)
	was := prev.Person.Suspension
	next.Person.Suspension = DirectorySuspension{}
	if !next.Invitation.Open(next.Time) {
		next.Person.Mails = InvitationMails{}
	}
	if was.Deleted {
		next.Management.Erase = 0
	}

	if was.Alone {
		decision = q.decideAlone(policy, next, cmd)
	} else {
		decision = saveAndRemember(next, cmd, verdict{outcome: Done})
	}
	if was.Deleted {
		decision.cancelRemoval(cmd, "by the directory")
	}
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
