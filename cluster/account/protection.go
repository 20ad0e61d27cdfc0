package account

import (
	"slices"

	"strongroom.internal/hsm/message"
)

// Enrolment holds an account's mode of two-factor protection, its class for the policy, and its lost devices. The zero
// value is an account from before protection existed: off, without a class, no device lost.
type Enrolment struct {
	Mode  ProtectionMode `cbor:"1,keyasint,omitempty"`
	Since Time           `cbor:"2,keyasint,omitempty"` // TwoFactor only
	// Born says that policy protected the account when it was created. Such protection can't be turned off.
	Born bool `cbor:"3,keyasint,omitempty"`
	// Link is the random part of the link that turns protection off, and Until the time when it stops working; empty:
	// there is none. The link's token is a MAC of it and isn't stored: see LinkMessage.
	Link  []byte `cbor:"4,keyasint,omitempty"`
	Until Time   `cbor:"5,keyasint,omitempty"`
	Class string `cbor:"6,keyasint,omitempty"` // such as "child", as the front-end says; policy may exclude it
	// Lost are devices that were reported lost or erased, oldest first. They are no longer credentials, so nothing
	// trusts them.
	Lost []LostDevice `cbor:"7,keyasint,omitempty"`
	// PriorDay is the day, counted from 1970-01-01, whose keys seal the earlier settings that are stored beside the
	// state; 0: there are none. It stays when protection is turned off, so that the request can be repeated.
	PriorDay uint32 `cbor:"8,keyasint,omitempty"`
}

// ProtectionMode says how an account is protected. Two-step verification, the older scheme with 4-digit codes, is
// separate from two-factor protection, and has its own records: see TwoStepState.
type ProtectionMode uint8

// The modes of an account's protection by a second factor. The zero value is right for accounts from before protection
// existed.
const (
	Unprotected ProtectionMode = iota
	// Pending: the account was created protected and has no phone yet. The first verified phone completes the
	// protection.
	Pending
	TwoFactor
	// TwoStep is the older scheme.
	TwoStep
)

var protectionNames = [...]string{"off", "pending", "two_factor", "two_step"}

// String is the mode's name on the wire.
func (m ProtectionMode) String() string {
	if int(m) >= len(protectionNames) {
		return "invalid"
	}
	return protectionNames[m]
}

func (e *Enrolment) validate(v *validation) {
	v.check(int(e.Mode) < len(protectionNames), "protection", "not known")
	v.check((e.Mode == TwoFactor) == (e.Since > 0) && e.Since <= MaxTime,
		"protection", "must have a start time if it is on, and none otherwise")
	v.check(len(e.Link) == 0 || len(e.Link) == LinkSize && e.Mode == TwoFactor && !e.Born, "link",
		"has inconsistent or invalid fields")
	v.check((len(e.Link) == 0) == (e.Until == 0) && e.Until >= 0 && e.Until <= MaxTime+WayBack,
		"link", "must have a time if it exists, and none otherwise")
	v.check(e.Mode != Pending || e.Born, "protection", "can't be pending")
	v.checkText("class", e.Class, 0, MaxClass)
	v.check(len(e.Lost) <= MaxLost, "lost devices", "too many")
	for i := range e.Lost {
		e.Lost[i].validate(v)
	}
}

// Protect turns two-factor protection on. It needs a verified phone and the device on which the person does it: a
// trusted one, or a new one that is registered in the same step.
type Protect struct {
	Own string `cbor:"1,keyasint,omitempty"` // the device, if it is one of the account's
	// Register asks for the device to be registered. Its seed and certificate are made only when nothing else prevents
	// protection: until then Device is nil.
	Register bool        `cbor:"2,keyasint,omitempty"`
	Device   *Credential `cbor:"3,keyasint,omitempty"`
	Link     []byte      `cbor:"4,keyasint"`           // 16 random bytes
	SignIn   string      `cbor:"5,keyasint,omitempty"` // verified recently, if policy requires it
	Checked  bool        `cbor:"6,keyasint,omitempty"` // the front-end asked questions of its own; for the log
	Key      uint64      `cbor:"7,keyasint,omitempty"` // digest of the device's public key, for the fingerprint
	// Platform and SystemVersion are those of the new device. They are known before Device is made.
	Platform      string `cbor:"8,keyasint,omitempty"`
	SystemVersion string `cbor:"9,keyasint,omitempty"`
	// Prior holds the front-end's settings from before protection, encrypted to the nodes' keys of PriorDay. This
	// package never looks into them.
	Prior    []byte `cbor:"10,keyasint,omitempty"`
	PriorDay uint32 `cbor:"11,keyasint,omitempty"`
	Guarded  bool   `cbor:"34,keyasint,omitempty"` // as in Enrol; for a new device
	// Move ends two-step verification in the same step. Without it, the outcome is TwoStepOn while that is on.
	Move bool `cbor:"12,keyasint,omitempty"`
}

func (*Protect) operationName() string { return opProtect }

func (q *Protect) validate(v *validation) {
	v.checkText("device", q.Own, 0, MaxID)
	v.check(q.Register == (q.Own == ""), "device", "must be either one of the account's devices or a new one")
	v.check(len(q.Link) == LinkSize, "link", "must have 16 bytes")
	v.checkText("sign-in", q.SignIn, 0, MaxID)
	v.checkText("platform", q.Platform, 0, MaxText)
	v.checkText("system version", q.SystemVersion, 0, MaxText)
	v.check(len(q.Prior) <= MaxPrior && (len(q.Prior) > 0) == (q.PriorDay > 0),
		"earlier settings", "too long, or without a day")
	if device := q.Device; device != nil {
		v.check(q.Register, "device", "is only allowed in a command that registers a device")
		v.check(device.Platform == q.Platform && device.SystemVersion == q.SystemVersion, "device",
			"has a different platform or version from the command")
		device.validateNewDevice(v)
	}
	if today := DayOf(v.commandTime); q.PriorDay != 0 {
		v.check(q.PriorDay == today || q.PriorDay+1 == today, "earlier settings",
			"must be sealed with today's or yesterday's keys")
	}
}

func (q *Protect) fingerprint() (kind uint8, about uint64) {
	if q.Move {
		return requestMoveToTwoFactor, q.digest()
	}
	return requestProtect, q.digest()
}

func (q *Protect) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{outcome: prev.Protectable(policy, q, cmd), subject: q.Own}
	if result.outcome != Done {
		return saveAndRemember(next, cmd, result)
	}

	change := turnOnProtection(policy, next, cmd, q)
	switch change.outcome {
	case Stale:
		return staleDecision
	case Done:
	default:
		result.outcome = change.outcome
		return saveAndRemember(nextState(prev, cmd), cmd, result)
	}

	result.credential, result.subject = change.device, change.device
	decision := saveAndRemember(change.next, cmd, result)
	if decision.Entry != nil {
		decision.Entry.Detail = change.logDetail()
	}
	change.addEntriesAndNotices(&decision, cmd)
	return decision
}

// digest hashes the request's fields for a fingerprint. VerifyPhone uses it too, if it includes a Protect.
func (q *Protect) digest() uint64 {
	return digest(q.Own, message.Uint64(q.Key), q.SignIn, q.Platform, q.SystemVersion)
}

// Protecting returns the part of the command that turns two-factor protection on, alone or with a phone's code; nil:
// there is none.
func (c *Command) Protecting() *Protect {
	if c.VerifyPhone != nil {
		return c.VerifyPhone.Protect
	}
	return c.Protect
}

// Protectable checks whether two-factor protection can be turned on now. It returns Done, or the outcome that prevents
// it.
func (s *State) Protectable(policy Policy, protect *Protect, cmd *Command) Outcome {
	now := committedTime(s, cmd)
	own := s.Find(protect.Own)
	platform, version := protect.Platform, protect.SystemVersion
	if own != nil {
		platform, version = own.Platform, own.SystemVersion
	}

	switch {
	case s.Enrolment.Mode == TwoFactor:
		return Exists
	case s.Enrolment.Mode == TwoStep && !protect.Move:
		return TwoStepOn
	case s.Enrolment.Mode != TwoStep && protect.Move:
		return NotFound
	case policy.excludesClass(s.Enrolment.Class):
		return Ineligible
	case !protect.Register && (own == nil || own.Kind != Device):
		return NotFound
	case !policy.Eligible(platform, version):
		return NotEligible
	case s.VerifiedPhones() == 0:
		return NoPhone
	case protect.Move && !s.StepFresh(now):
		return StepUp
	case s.needsStepUp(policy, protect.SignIn, now) && !s.hasPhoneVerifiedSince(now-Time(policy.StepUpMinutes)*60*1000):
		return StepUp
	case protect.Guarded && protect.Register && s.lacksProofToAdd(policy, cmd, protect.SignIn):
		return StepUp // otherwise this would be a way to add a second device
	case protect.Register && !s.hasRoomForCredential(policy, deviceCost):
		return TooMany
	case policy.NoticesFull:
		return Full // the owner would not get the link that turns it off
	}
	return Done
}

// hasPhoneVerifiedSince reports whether a usable phone was verified after the given time. Callers accept that as a
// recent second-factor proof, because adding the phone needed such a proof too, unless the account had no factor.
func (s *State) hasPhoneVerifiedSince(since Time) bool {
	return slices.ContainsFunc(s.Phones, func(p Phone) bool { return p.Verified > since && !s.isBarred(p.ID) })
}

// protectionChange is the result of turning protection on in a new state.
type protectionChange struct {
	outcome    Outcome // Done, Stale, or why the new device can't be enrolled
	next       *State
	request    *Protect
	device     string   // the device on which it was turned on
	enrolled   Decision // enrolment of the new device; the zero value if there is none
	keepsPrior bool
}

// turnOnProtection turns protection on in the new state. Protectable must have been Done.
func turnOnProtection(policy Policy, next *State, cmd *Command, protect *Protect) protectionChange {
	change := protectionChange{outcome: Done, next: next, request: protect, device: protect.Own}
	if protect.Register {
		if protect.Device == nil {
			return protectionChange{outcome: Stale} // the node didn't know yet that nothing prevents it
		}
		refused := next.Refused
		change.enrolled = dispatch(policy, next, cmd.enrolCommandFor(protect.Device))
		if change.outcome = change.enrolled.Result.Outcome; change.outcome != Done {
			return change
		}
		change.next, change.device = change.enrolled.Next, protect.Device.ID
		change.next.Refused = refused // they go into the command's first entry
		change.enrolled.Entry.Coalesced = 0
		change.enrolled.Entry.MACs -= refused.MACs
		change.next.setPresence(change.device, SignedIn)
	}

	change.next.turnOffTwoStep() // also drops a phone that was pending
	enrolment := &change.next.Enrolment
	enrolment.Mode, enrolment.Since = TwoFactor, next.Time
	if !enrolment.Born && !policy.NoWayBack {
		enrolment.Link, enrolment.Until = protect.Link, next.Time+WayBack
	}
	enrolment.PriorDay = 0
	if change.keepsPrior = len(enrolment.Link) > 0 && len(protect.Prior) > 0; change.keepsPrior {
		enrolment.PriorDay = protect.PriorDay
	}
	return change
}

func (on *protectionChange) logDetail() string {
	if on.request.Checked {
		return "the front-end asked its own questions"
	}
	return ""
}

func (on *protectionChange) addEntriesAndNotices(decision *Decision, cmd *Command) {
	decision.Keeps = on.keepsPrior
	decision.Also = append(decision.Also, on.enrolled.Entries()...)
	if on.request.Move {
		decision.reportTwoStepEnded(cmd, on.next)
	}
	if len(on.next.Enrolment.Link) > 0 {
		decision.addEntry(opMakeLink, PepperKey, on.device)
		decision.Also[len(decision.Also)-1].Detail = ""
	}
	decision.Notices = append(decision.Notices, on.enrolled.Notices...)
	decision.addNotices(cmd, Notice{
		Kind: NoticeProtectionOn, Credential: on.device, Devices: on.next.devicesToNotify(&SignIn{}), Link: on.next.Enrolment.Link,
		Expires: on.next.Enrolment.Until,
	})
}

// completePendingProtection turns two-factor protection on when an account's first phone is verified, if the account
// was created with protection pending. next is the new state.
func (d *Decision) completePendingProtection(cmd *Command, next *State) {
	if next.Enrolment.Mode != Pending || d.Entry == nil {
		return
	}
	next.Enrolment.Mode, next.Enrolment.Since = TwoFactor, next.Time
	d.addEntry(opProtect, "", "")
	entry := d.Also[len(d.Also)-1]
	entry.KeyVersion, entry.MACs, entry.Outcome = 0, 0, Done.String()
	d.addNotices(cmd, Notice{Kind: NoticeProtectionOn, Devices: next.devicesToNotify(&SignIn{})})
}

// DayOf is the day of a moment, counted from 1970-01-01 in UTC.
func DayOf(t Time) uint32 { return uint32(t / (24 * 60 * 60 * 1000)) }

// DayStart is the first moment of a day.
func DayStart(day uint32) Time { return Time(day) * 24 * 60 * 60 * 1000 }
