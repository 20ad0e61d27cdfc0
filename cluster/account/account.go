package account

import "encoding/binary"

// Create makes an account. If the account exists, nothing changes and the outcome is Exists.
type Create struct {
	Class string `cbor:"1,keyasint,omitempty"` // the account's class, for policy: see Enrolment
	// Person links a new account to a person in the directory. If another account has that person's id, no account is
	// created.
	Person *SetPerson `cbor:"2,keyasint,omitempty"`
}

func (*Create) operationName() string { return "create-account" }

func (q *Create) validate(v *validation) {
	v.check(isValidClass(q.Class), "class", "must consist of lower-case letters, digits and hyphens")
	if q.Person != nil {
		q.Person.validate(v)
	}
}

func (q *Create) fingerprint() (kind uint8, about uint64) {
	if q.Person != nil {
		return requestCreate, digest(q.Class, q.Person.ID, q.Person.Login)
	}
	if q.Class == "" {
		return requestCreate, 0
	}
	return requestCreate, digest(q.Class)
}

func (*Create) decidesAnyName() {}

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

// createAndEnrol creates an account and enrols its first credential in one step, with the log entries of both. A
// refusal leaves no account.
func createAndEnrol(policy Policy, prev *State, cmd *Command) Decision {
	create := *cmd
	create.Enrol, create.Create, create.Request, create.CodeMAC = nil, &Create{}, RequestID{}, nil
	first := Apply(policy, prev, &create)
	if first.Next == nil {
		return first
	}

	decision := Apply(policy, first.Next, cmd)
	switch {
	case decision.Entry == nil: // stale, or the answer that a phantom remembers
		return decision
	case decision.Result.Outcome != Done:
		return logOnly(prev, cmd, verdict{outcome: decision.Result.Outcome, macs: cmd.macCount()})
	}
	decision.creationEntry, first.Entry.Request = first.Entry, decision.Entry.Request
	return decision
}

// initialKeysValue derives a new account's first State.Keys, the version number of its credentials, from its salt.
// It is never 0, which stands for "no account", and it differs from the values that an earlier account of the same name
// had.
func initialKeysValue(salt []byte) uint64 {
	var b [8]byte
	copy(b[2:], salt)
	return binary.BigEndian.Uint64(b[:]) + 1
}

// Delete removes an account, its credentials and the salt of its pseudonym. The log keeps its entries, but nobody can
// link them to the person any more. An account that has a factor is deleted after a wait, or with a proof of its owner.
type Delete struct {
	SignIn string `cbor:"1,keyasint,omitempty"` // for a change, and verified recently
	// Leaver marks the cluster's own, scheduled erasure of the account of somebody who has left. It has no effect on
	// other accounts.
	Leaver bool `cbor:"2,keyasint,omitempty"`
	// Directory says that the account is deleted because of its DirectorySuspension. It does nothing without one.
	Directory bool `cbor:"3,keyasint,omitempty"`
}

func (*Delete) operationName() string { return "delete-account" }

func (q *Delete) validate(v *validation) { v.checkText("sign-in", q.SignIn, 0, MaxID) }

func (q *Delete) fingerprint() (kind uint8, about uint64) {
	if q.Directory {
		return requestDelete, 1
	}
	return requestDelete, 0
}

func (q *Delete) decide(policy Policy, prev *State, cmd *Command) Decision {
	decision := q.eraseOrWait(policy, prev, cmd)
	if decision.Next != nil {
		decision.Next.noteDeletion(q, prev)
	}
	return decision
}

func (q *Delete) eraseOrWait(policy Policy, prev *State, cmd *Command) Decision {
	if policy.Managed && policy.Level >= levelManagedDeletionsWait {
		policy.OpenEnrolment = false // otherwise, a mistaken deletion during an import couldn't be undone
	}

	switch leaver := prev.Management.Erase != 0; {
	case q.Leaver && !leaver, q.Directory && prev.Person.Suspension.Since == 0:
		return logOnly(prev, cmd, verdict{outcome: Ended})
	case prev.isLeaverDeletion(policy, cmd, q.SignIn):
		return prev.scheduleLeaverErasure(policy, cmd)
	case !leaver && prev.mustWaitToRemove(policy, cmd, q.SignIn):
		return prev.deferRemoval(policy, cmd, verdict{})
	}
	decision := logOnly(prev, cmd, verdict{outcome: Done})
	decision.Entry.Coalesced = prev.Refused.Count
	decision.Entry.MACs += prev.Refused.MACs
	decision.Erase = true
	return decision
}

// Classify sets the account's class, a label by which the policy decides who is eligible for two-factor protection. An
// empty class removes it.
type Classify struct {
	Class string `cbor:"1,keyasint,omitempty"`
}

func (*Classify) operationName() string { return "set-account-class" }

func (q *Classify) validate(v *validation) {
	v.check(isValidClass(q.Class), "class", "must consist of lower-case letters, digits and hyphens")
}

func (q *Classify) fingerprint() (kind uint8, about uint64) { return requestClassify, digest(q.Class) }

func (q *Classify) decide(_ Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	next.Enrolment.Class = q.Class
	decision := saveAndRemember(next, cmd, verdict{outcome: Done})
	if decision.Entry != nil {
		decision.Entry.Detail = q.Class
	}
	return decision
}
