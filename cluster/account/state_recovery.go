package account

import (
	"slices"
	"strconv"
)

// Access holds an account's recovery state: the latest recovery, and the grants that a front-end can redeem. See
// ENROLMENT.md.
type Access struct {
	Recovery Recovery `cbor:"1,keyasint,omitzero"`  // the latest one; the zero value: there was none
	Grants   []Grant  `cbor:"2,keyasint,omitempty"` // at most one for each purpose
	Next     Time     `cbor:"3,keyasint,omitempty"` // earliest start of the next recovery
}

// Recovery is one recovery, from its start to its end. The time when it is ready isn't stored. It follows from the
// start, the terms and the evidence, so that no command can change it.
type Recovery struct {
	ID       string      `cbor:"1,keyasint"`
	Nonce    []byte      `cbor:"2,keyasint"` // a part of what devices sign
	Started  Time        `cbor:"3,keyasint"`
	Terms    Terms       `cbor:"4,keyasint"`
	Evidence []Evidence  `cbor:"5,keyasint,omitempty"` // at most one of each kind
	Granted  Time        `cbor:"6,keyasint,omitempty"` // first time that it was granted; 0: not yet
	End      RecoveryEnd `cbor:"7,keyasint,omitempty"`
	Ended    Time        `cbor:"8,keyasint,omitempty"`
	By       string      `cbor:"9,keyasint,omitempty"` // the device, channel or credential that cancelled it
	// Phone is where the newest code was sent, Code its number and CodeAt the time when it was made; 0: there is none.
	Phone  string `cbor:"10,keyasint,omitempty"`
	Code   uint32 `cbor:"11,keyasint,omitempty"`
	CodeAt Time   `cbor:"12,keyasint,omitempty"`
	// Tries are the wrong attempts to cancel the recovery with this code. Only these are free, up to RecoveryTries.
	Tries uint8 `cbor:"13,keyasint,omitempty"`
}

// Terms are the waiting times of an account recovery, in milliseconds, as the tenant's policy set them when it started.
type Terms struct {
	Wait    Time    `cbor:"1,keyasint"`
	Floor   Time    `cbor:"2,keyasint"`
	Pause   Time    `cbor:"3,keyasint"`
	Shorten Weights `cbor:"4,keyasint,omitzero"`
}

// RecoveryEnd is how a recovery ended.
type RecoveryEnd uint8

// Ways in which a recovery ends. Each is final.
const (
	InvalidRecoveryEnd RecoveryEnd = iota
	RecoveryEndCompleted
	RecoveryEndCancelled // by the owner, with a device, a phone, the password or a sign-in
	RecoveryEndWithdrawn // by the front-end
)

// RecoveryState is where a recovery stands at a moment.
type RecoveryState uint8

// The states of an account recovery. ENROLMENT.md has their diagram.
const (
	NoRecovery RecoveryState = iota
	RecoveryWaiting
	RecoveryReady
	RecoveryCompleted
	RecoveryCancelled
	RecoveryWithdrawn
	RecoveryExpired
)

var recoveryStateNames = [...]string{"none", "waiting", "ready", "completed", "cancelled", "withdrawn", "expired"}

// String is the state's name on the wire.
func (s RecoveryState) String() string {
	if int(s) >= len(recoveryStateNames) {
		return recoveryStateNames[0]
	}
	return recoveryStateNames[s]
}

// ReadyAt returns when the account recovery can be completed: its start plus its waiting period. Each kind of evidence
// of ownership shortens that period, but never below the minimum in Terms.Floor.
func (r *Recovery) ReadyAt() Time {
	wait := r.Terms.Wait
	for _, evidence := range r.Evidence {
		wait -= r.Terms.Shorten.Of(evidence.Kind)
	}
	return r.Started + max(wait, r.Terms.Floor)
}

// Until returns when an account recovery expires if nobody completes it: RecoveryOpen after it became ready, or after
// its last evidence if that is later. Otherwise late evidence, which can move ReadyAt into the past, would shorten the
// time to complete it.
func (r *Recovery) Until() Time {
	open := r.ReadyAt()
	for _, evidence := range r.Evidence {
		open = max(open, evidence.At)
	}
	return open + RecoveryOpen
}

// State is where the recovery stands.
func (r *Recovery) State(now Time) RecoveryState {
	switch {
	case r.ID == "":
		return NoRecovery
	case r.End == RecoveryEndCompleted:
		return RecoveryCompleted
	case r.End == RecoveryEndCancelled:
		return RecoveryCancelled
	case r.End == RecoveryEndWithdrawn:
		return RecoveryWithdrawn
	case now < r.ReadyAt():
		return RecoveryWaiting
	case now < r.Until():
		return RecoveryReady
	}
	return RecoveryExpired
}

// Running reports whether the recovery can still be completed.
func (r *Recovery) Running(now Time) bool {
	state := r.State(now)
	return state == RecoveryWaiting || state == RecoveryReady
}

// logDetail describes the recovery in log entries. Its times are in Unix milliseconds, so that an auditor can check them.
func (r *Recovery) logDetail() string {
	format := func(t Time) string { return strconv.FormatInt(int64(t), 10) }
	return "started " + format(r.Started) + ", ready " + format(r.ReadyAt()) + ", floor " +
		format(r.Started+r.Terms.Floor)
}

func (a *Access) validate(v *validation) {
	v.check(a.Next >= 0 && a.Next <= MaxTime+MaxRecovery, "recovery", "its pause is out of bounds")
	for i := range a.Grants {
		a.Grants[i].validate(v)
		v.check(a.findGrant(a.Grants[i].Purpose) == &a.Grants[i], "grants", "two have the same purpose")
	}

	recovery := &a.Recovery
	if recovery.ID == "" {
		v.check(recovery.Started == 0 && len(recovery.Evidence) == 0 && recovery.End == InvalidRecoveryEnd,
			"recovery", "has no id")
		return
	}

	v.checkText("recovery", recovery.ID, 1, MaxID)
	v.check(len(recovery.Nonce) == NonceSize, "recovery", "its nonce must have 16 bytes")
	terms := &recovery.Terms
	v.check(recovery.Started > 0 && recovery.Started <= MaxTime, "recovery", "its start is out of bounds")
	v.check(terms.Floor >= MinRecoveryFloor && terms.Floor <= terms.Wait && terms.Wait <= MaxRecovery &&
		terms.Pause >= 0 && terms.Pause <= MaxRecovery,
		"recovery", "its terms are out of bounds")
	for i, evidence := range recovery.Evidence {
		known := evidence.Kind > InvalidEvidence && int(evidence.Kind) < len(evidenceNames)
		v.check(known, "evidence", "not known")
		v.check(!slices.ContainsFunc(recovery.Evidence[:i], func(f Evidence) bool { return evidence.Kind == f.Kind }),
			"evidence", "is listed twice")
		v.checkText("evidence", evidence.By, 0, MaxID)
	}

	v.check(recovery.End <= RecoveryEndWithdrawn, "recovery", "its end is not known")
	v.check((recovery.End == InvalidRecoveryEnd) == (recovery.Ended == 0), "recovery",
		"must have an end time if it has ended, and none otherwise")
	v.checkText("by", recovery.By, 0, MaxChannel)
	v.checkText("phone", recovery.Phone, 0, MaxID)
	v.check(recovery.Granted >= 0 && recovery.CodeAt >= 0 && recovery.Tries <= RecoveryTries,
		"recovery", "its times or tries are out of bounds")
}

// endRecovery ends the recovery. If the owner cancelled it, the next one can't start for a while: otherwise somebody
// could start recoveries until the owner gives up. s is the new state.
func (s *State) endRecovery(how RecoveryEnd, by string) {
	recovery := &s.Access.Recovery
	recovery.End, recovery.Ended, recovery.By = how, s.Time, by
	recovery.clearCode()
	if how == RecoveryEndCancelled {
		s.Access.Next = max(s.Access.Next, s.Time+recovery.Terms.Pause)
	}
	s.revokeGrant(GrantRecovery)
}

func (r *Recovery) clearCode() { r.Phone, r.Code, r.CodeAt, r.Tries = "", 0, 0, 0 }

// Evidence is one piece of evidence that the person who is recovering the account owns it.
type Evidence struct {
	Kind EvidenceKind `cbor:"1,keyasint"`
	At   Time         `cbor:"2,keyasint"`
	By   string       `cbor:"3,keyasint,omitempty"` // the phone or device
}

// EvidenceKind is a way to show, during an account recovery, that one owns the account. Only the kinds that are
// declared here count as evidence.
type EvidenceKind uint8

// Kinds of evidence that somebody who recovers an account owns it. The core checks the first two. The front-end vouches
// for the others.
const (
	InvalidEvidence   EvidenceKind = iota
	PhoneCodeEvidence              // a code that was sent to a verified phone
	DeviceEvidence                 // a device's signature
	PasswordEvidence
	EmailEvidence // the person answered a message to a known address
)

var evidenceNames = [...]string{"invalid", "phone_code", "device", "password", "email"}

// String is the kind's name on the wire.
func (k EvidenceKind) String() string {
	if int(k) >= len(evidenceNames) {
		return evidenceNames[0]
	}
	return evidenceNames[k]
}

// ParseEvidence is the reverse of String. An unknown name gives InvalidEvidence.
func ParseEvidence(s string) EvidenceKind {
	return EvidenceKind(max(slices.Index(evidenceNames[1:], s)+1, 0))
}

// EvidenceKinds lists all kinds of evidence of ownership that an account recovery accepts.
var EvidenceKinds = [...]EvidenceKind{PhoneCodeEvidence, DeviceEvidence, PasswordEvidence, EmailEvidence}

func (r *Recovery) hasEvidence(kind EvidenceKind) bool {
	return slices.ContainsFunc(r.Evidence, func(e Evidence) bool { return e.Kind == kind })
}

// Weights are the hours by which each kind of evidence shortens the wait of an account recovery, once. With 0 hours it
// still counts as evidence.
type Weights struct {
	PhoneCode uint16 `cbor:"1,keyasint,omitempty" json:"phone_code_hours,omitempty"`
	Device    uint16 `cbor:"2,keyasint,omitempty" json:"device_hours,omitempty"`
	Password  uint16 `cbor:"3,keyasint,omitempty" json:"password_hours,omitempty"`
	Email     uint16 `cbor:"4,keyasint,omitempty" json:"email_hours,omitempty"`
}

// Of returns by how much a kind of evidence shortens the wait of an account recovery, in milliseconds.
func (w Weights) Of(kind EvidenceKind) Time {
	hours := [...]uint16{
		PhoneCodeEvidence: w.PhoneCode, DeviceEvidence: w.Device, PasswordEvidence: w.Password, EmailEvidence: w.Email,
	}
	return Time(hours[kind]) * 60 * 60 * 1000
}
