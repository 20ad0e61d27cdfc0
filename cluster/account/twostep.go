package account

import "slices"

// TwoStepState is two-step verification, the older scheme: codes of four digits that are sent to phones, and a recovery
// key. It shares only the account's lock and budget with two-factor protection. It has its own phones, codes and
// limits. Accounts without it, and names without an account, count codes too, so that nobody can tell them apart by
// asking for one: see ENROLMENT.md.
type TwoStepState struct {
	Since  Time        `cbor:"1,keyasint,omitempty"` // when it was turned on; 0: it is off
	Phones []StepPhone `cbor:"2,keyasint,omitempty"` // at most MaxStepPhones; while it is off, one that is pending
	// Made counts the codes that were ever made. A code's number is the count at that time.
	Made uint32 `cbor:"3,keyasint,omitempty"`
	// Code is the number of the live code, To its phone and Until its end; 0: there is none.
	Code  uint32 `cbor:"4,keyasint,omitempty"`
	To    string `cbor:"5,keyasint,omitempty"`
	Until Time   `cbor:"6,keyasint,omitempty"`
	Sent  []Time `cbor:"7,keyasint,omitempty"` // the codes of the last hour, oldest first
	// KeyPepper is the version of the pepper for Key; 0: the first.
	KeyPepper uint32 `cbor:"120,keyasint,omitempty"`
	// Key is the recovery key's MAC under the pepper; empty: there is none.
	Key      []byte `cbor:"8,keyasint,omitempty"`
	KeyAt    Time   `cbor:"9,keyasint,omitempty"`
	Proved   Time   `cbor:"10,keyasint,omitempty"` // when a code or the recovery key was last right
	Imported bool   `cbor:"11,keyasint,omitempty"` // it was imported from another system
	// Wrong counts the wrong codes since Proved. The success of another credential doesn't reset it, because that
	// credential may belong to the person who guesses.
	Wrong uint8 `cbor:"12,keyasint,omitempty"`
	// KeyUsed is when the recovery key was last right; 0: not since feature level 7.
	KeyUsed Time `cbor:"13,keyasint,omitempty"`
}

// StepPhone is a phone of two-step verification, the older scheme with 4-digit codes. The newer scheme, two-factor
// protection, never uses it, and has its own [Phone].
type StepPhone struct {
	ID       string `cbor:"1,keyasint"`
	Number   string `cbor:"2,keyasint"` // as in Phone
	Label    string `cbor:"3,keyasint,omitempty"`
	Added    Time   `cbor:"4,keyasint,omitempty"`
	Verified Time   `cbor:"5,keyasint,omitempty"` // 0: it is pending
	LastUsed Time   `cbor:"6,keyasint,omitempty"` // as in Phone
}

// Masked is the number as shown to somebody who hasn't proved yet who they are.
func (p *StepPhone) Masked() string { return maskedNumber(p.Number[len(p.Number)-2:]) }

func (p *StepPhone) validate(v *validation) {
	v.checkText("phone", p.ID, 1, MaxID)
	v.check(isValidStoredNumber(p.Number), "number", "must be sealed, or E.164")
	v.checkText("label", p.Label, 0, MaxText)
	v.check(p.Added >= 0 && p.Added <= MaxTime && p.Verified >= 0 && p.Verified <= MaxTime,
		"phone", "its times are out of bounds")
}

func validateStepPhones(v *validation, list []StepPhone) {
	v.check(len(list) <= MaxStepPhones, "phones", "too many")
	for i := range list {
		phone := &list[i]
		phone.validate(v)
		v.check(!slices.ContainsFunc(list[:i], func(q StepPhone) bool {
			return q.ID == phone.ID || q.Number == phone.Number
		}), "phone", "is listed twice")
	}
}

// validateTwoStep checks the invariants of two-step verification, on which the transitions rely.
func (s *State) validateTwoStep(v *validation) {
	twoStep := &s.TwoStep
	isOn := s.Enrolment.Mode == TwoStep
	validateStepPhones(v, twoStep.Phones)
	for _, at := range []Time{twoStep.Since, twoStep.Until, twoStep.KeyAt, twoStep.KeyUsed, twoStep.Proved} {
		v.check(at >= 0 && at <= MaxTime+MaxSignInMinutes*60*1000,
			"two-step verification", "its times are out of bounds")
	}

	v.check(isOn == (twoStep.Since > 0), "two-step verification",
		"must have a start time if it is on, and none otherwise")
	for i := range twoStep.Phones {
		v.check(isOn == (twoStep.Phones[i].Verified > 0),
			"two-step verification", "is on with a pending phone, or off with a verified one")
	}

	if isOn {
		v.check(len(twoStep.Phones) > 0, "two-step verification", "is on without a phone")
	} else {
		v.check(len(twoStep.Phones) <= 1 && len(twoStep.Key) == 0 && twoStep.Proved == 0 && !twoStep.Imported,
			"two-step verification", "is off, but has fields that require it to be on")
		v.check(len(twoStep.Phones) == 0 || s.Enrolment.Mode == Unprotected && !s.Phantom,
			"two-step verification", "can't be pending")
	}

	v.check(len(twoStep.Key) == 0 || len(twoStep.Key) == MACSize, "recovery key", "its MAC must have 32 bytes")
	v.check((len(twoStep.Key) == 0) == (twoStep.KeyAt == 0), "recovery key",
		"must have a time if it exists, and none otherwise")
	v.check((twoStep.Code == 0) == (twoStep.Until == 0) && (twoStep.Code == 0) == (twoStep.To == "") &&
		twoStep.Code <= twoStep.Made,
		"two-step code", "has inconsistent or invalid fields")
	v.checkText("two-step code", twoStep.To, 0, MaxID)
	v.check(twoStep.Wrong <= MaxStepGuesses, "two-step codes", "too many were wrong")
	v.check(len(twoStep.Sent) <= MaxSendsPerPhone, "two-step codes", "too many")
}

// countersOnly returns a copy with only the counters, which outlast turning two-step verification off. So turning it
// off and on again gives no new allowance, and no code's number is used twice.
func (t *TwoStepState) countersOnly() TwoStepState {
	return TwoStepState{Made: t.Made, Sent: t.Sent, Wrong: t.Wrong}
}

// EnrolTwoStep turns on two-step verification, the older scheme with 4-digit codes: at once if it is imported, and
// otherwise when the code that is sent to the phone is typed. The latter is only possible if the account isn't eligible
// for the newer scheme, two-factor protection.
type EnrolTwoStep struct {
	Phones   []StepPhone `cbor:"1,keyasint"`           // ID, Number and Label; exactly one, unless Imported
	Imported bool        `cbor:"2,keyasint,omitempty"` // it was on in another system, which verified the phones
	// Platform and SystemVersion are those of the person's best device, which the account may not have.
	Platform      string `cbor:"3,keyasint,omitempty"`
	SystemVersion string `cbor:"4,keyasint,omitempty"`
	SignIn        string `cbor:"5,keyasint,omitempty"` // verified recently, if policy requires it
}

func (q *EnrolTwoStep) operationName() string {
	if q.Imported {
		return "import-two-step"
	}
	return "enrol-two-step"
}

func (q *EnrolTwoStep) validate(v *validation) {
	v.check(len(q.Phones) == 1 || q.Imported && len(q.Phones) > 0, "phones",
		"must have exactly one phone, or at least one for an import")
	validateStepPhones(v, q.Phones)
	for i := range q.Phones {
		v.checkNewNumber(q.Phones[i].Number)
		v.check(q.Phones[i].Added == 0 && q.Phones[i].Verified == 0 && q.Phones[i].LastUsed == 0, "phone",
			"is new, so its times and usage fields must be empty")
	}
	v.checkText("platform", q.Platform, 0, MaxText)
	v.checkText("system version", q.SystemVersion, 0, MaxText)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (q *EnrolTwoStep) fingerprint() (kind uint8, about uint64) {
	parts := []string{q.operationName(), q.Platform, q.SystemVersion, q.SignIn}
	for i := range q.Phones {
		parts = append(parts, q.Phones[i].Number, q.Phones[i].Label)
	}
	return requestEnrolTwoStep, digest(parts...)
}

func (q *EnrolTwoStep) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{subject: q.Phones[0].ID}
	reason := ""
	switch {
	case prev.Enrolment.Mode == TwoStep:
		result.outcome, result.subject = Exists, ""
		return saveAndRemember(next, cmd, result)
	case prev.Enrolment.Mode != Unprotected:
		result.outcome = TwoFactorFirst
		return saveAndRemember(next, cmd, result)
	case q.Imported && !policy.AllowTwoStepImport:
		result.outcome = RefusedByPolicy
		return saveAndRemember(next, cmd, result)
	case !q.Imported:
		if reason = policy.WhyNoTwoFactor(prev, q.Platform, q.SystemVersion); reason == "" {
			result.outcome = TwoFactorFirst
			return saveAndRemember(next, cmd, result)
		}
	}

	if !q.Imported && prev.needsStepUp(policy, q.SignIn, next.Time) ||
		cmd.Strict && prev.lacksProofToAdd(policy, cmd, q.SignIn) {
		result.outcome = StepUp // otherwise this would be a way to replace the account's factors
		return saveAndRemember(next, cmd, result)
	}

	next.TwoStep = prev.TwoStep.countersOnly()
	next.TwoStep.Wrong = 0 // there was nothing that could be guessed before
	next.TwoStep.Phones = slices.Clone(q.Phones)
	for i := range next.TwoStep.Phones {
		next.TwoStep.Phones[i].Added = next.Time
	}

	result.outcome, result.credential = Done, q.Phones[0].ID
	if q.Imported {
		next.turnOnTwoStep()
		next.TwoStep.Imported = true
	}

	decision := saveAndRemember(next, cmd, result)
	if decision.Entry != nil && reason != "" {
		decision.Entry.Detail = "two factors are not eligible: " + reason
	}
	if q.Imported {
		decision.addNotices(cmd, next.twoStepNotice(NoticeTwoStepOn))
	}
	return decision
}

// WhyNoTwoFactor returns why the policy excludes the account from two-factor protection, or "" if it doesn't. platform
// and version describe one more device to consider, which needn't be registered. If platform is empty, only the
// account's own devices count. An account without devices isn't excluded for that, because it can still add an eligible
// one.
func (p EnrolmentPolicy) WhyNoTwoFactor(state *State, platform, version string) (reason string) {
	if p.excludesClass(state.Enrolment.Class) {
		return ReasonClass
	}

	devices := false
	for i := range state.Credentials {
		if credential := &state.Credentials[i]; credential.Kind == Device {
			if p.Eligible(credential.Platform, credential.SystemVersion) {
				return ""
			}
			devices = true
		}
	}

	switch {
	case platform != "":
		reason, _, _ = p.Judge(platform, version)
		return reason
	case devices:
		return ReasonDevice
	}
	return ""
}

// turnOnTwoStep turns two-step verification on and marks its phones as verified. s is the new state.
func (s *State) turnOnTwoStep() {
	s.TwoStep.Since = s.Time
	s.Enrolment.Mode = TwoStep
	s.TwoStep.Phones = slices.Clone(s.TwoStep.Phones)
	for i := range s.TwoStep.Phones {
		s.TwoStep.Phones[i].Verified = s.Time
	}
}

// StepFresh reports whether somebody gave a right code or recovery key of two-step verification, the older scheme,
// within StepFreshFor. Every command that turns the scheme off or changes its credentials requires that. Neither an
// open session nor a front-end's certificate is enough.
func (s *State) StepFresh(at Time) bool {
	return s.TwoStep.Proved > 0 && max(at, s.Time)-s.TwoStep.Proved < StepFreshFor && s.Suspended == 0
}

// EndTwoStep turns two-step verification off, or drops a pending phone.
type EndTwoStep struct{}

func (*EndTwoStep) operationName() string { return opEndTwoStep }

func (*EndTwoStep) validate(*validation) {}

func (*EndTwoStep) fingerprint() (kind uint8, about uint64) { return requestEndTwoStep, 0 }

func (q *EndTwoStep) decide(_ Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	isOn := prev.Enrolment.Mode == TwoStep
	switch {
	case !isOn && len(prev.TwoStep.Phones) == 0:
		return saveAndRemember(next, cmd, verdict{outcome: NotFound})
	case isOn && !prev.StepFresh(cmd.Time):
		return saveAndRemember(next, cmd, verdict{outcome: StepUp})
	}
	next.turnOffTwoStep()
	decision := saveAndRemember(next, cmd, verdict{outcome: Done})
	if isOn {
		decision.addNotices(cmd, next.twoStepNotice(NoticeTwoStepOff))
	}
	return decision
}

// turnOffTwoStep turns two-step verification off, and removes its recovery key and its phones, including a pending one.
// s is the new state.
func (s *State) turnOffTwoStep() {
	s.TwoStep = s.TwoStep.countersOnly()
	if s.Enrolment.Mode == TwoStep {
		s.Enrolment.Mode = Unprotected
	}
}

// reportTwoStepEnded adds a log entry and a notice which say that a command has turned two-step verification off as a
// side effect. next is the new state.
func (d *Decision) reportTwoStepEnded(cmd *Command, next *State) {
	if d.Entry == nil {
		return
	}
	d.addEntry(opEndTwoStep, "", "")
	entry := d.Also[len(d.Also)-1]
	entry.KeyVersion, entry.MACs, entry.Detail = 0, 0, ""
	d.addNotices(cmd, next.twoStepNotice(NoticeTwoStepOff))
}

// twoStepNotice is a notice for the front-end and the account's devices. s is the new state.
func (s *State) twoStepNotice(kind NoticeKind) Notice {
	return Notice{Kind: kind, Devices: s.devicesToNotify(&SignIn{})}
}
