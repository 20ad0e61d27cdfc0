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
	RecoveryEndCancelled // by the owner, with a device, a phone or a sign-in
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

// cancelRecoveryAndRemoval cancels a running account recovery, and a pending removal of the account or its last factor,
// because the owner has just signed in. by is the credential or channel that they used. d.Next must be set.
func (d *Decision) cancelRecoveryAndRemoval(policy Policy, cmd *Command, by string) {
	next := d.Next
	if next == nil || d.Entry == nil || next.Phantom {
		return
	}
	d.cancelRemoval(cmd, "by a sign-in")
	if next.Access.Recovery.Running(next.Time) {
		d.cancelRecovery(policy, cmd, by, "by a sign-in")
	}
}

// cancelRecovery cancels the recovery, which must be running. by is the device, channel or credential of the owner.
// d.Next must be set.
func (d *Decision) cancelRecovery(policy Policy, cmd *Command, by, how string) {
	next := d.Next
	next.endRecovery(RecoveryEndCancelled, by)
	d.addEntry(opCancelRecovery, "", next.Access.Recovery.ID)
	entry := d.Also[len(d.Also)-1]
	entry.KeyVersion, entry.MACs, entry.Outcome, entry.Detail = 0, 0, Done.String(), how
	d.notifyOfRecovery(policy, cmd, next, NoticeRecoveryCancelled, next.devicesToNotify(&SignIn{}))
}

// notifyOfRecovery tells all devices through the front-end, and all phones through the gateway. state has the phones.
func (d *Decision) notifyOfRecovery(policy Policy, cmd *Command, state *State, kind NoticeKind, devices []string) {
	if state.Phantom {
		return
	}

	recovery := &state.Access.Recovery
	if d.Next != nil {
		recovery = &d.Next.Access.Recovery
	}
	d.addNotices(cmd, recoveryNotice(kind, state, recovery, devices))
	tell := func(phone, number string) {
		d.addNotices(cmd, Notice{
			Kind: NoticeTell, About: kind, Phone: phone, Number: number, Link: recovery.Nonce,
			Recovery: recovery.ID, Ready: recovery.ReadyAt(), Expires: recovery.Until(),
		})
	}
	for i := range state.Phones {
		if phone := &state.Phones[i]; phone.Verified != 0 {
			tell(phone.ID, phone.Number)
		}
	}

	for i := range state.TwoStep.Phones {
		if phone := &state.TwoStep.Phones[i]; phone.Verified != 0 && policy.Level >= levelRecoveryWarnsStepPhones {
			tell(phone.ID, phone.Number)
		}
	}
}

func recoveryNotice(kind NoticeKind, state *State, recovery *Recovery, devices []string) Notice {
	notice := Notice{
		Kind: kind, Recovery: recovery.ID, Nonce: recovery.Nonce, Link: recovery.Nonce, Ready: recovery.ReadyAt(),
		Credential: recovery.By, Devices: devices,
	}
	for i := range state.Phones {
		if state.Phones[i].Verified != 0 {
			notice.Phones = append(notice.Phones, state.Phones[i].ID)
		}
	}
	return notice
}
