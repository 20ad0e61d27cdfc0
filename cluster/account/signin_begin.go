package account

import (
	"slices"

	"strongroom.internal/hsm/message"
)

// Begin begins a sign-in. The node says what it knows of the new device and its place. An unknown name gets a
// placeholder record, so that it answers as an account does: see SIGNINS.md.
type Begin struct {
	SignIn  string    `cbor:"1,keyasint"`
	Nonce   []byte    `cbor:"2,keyasint"` // 16 random bytes
	Purpose Purpose   `cbor:"3,keyasint"`
	Own     string    `cbor:"4,keyasint,omitempty"` // as in SignIn
	Device  NewDevice `cbor:"5,keyasint,omitzero"`
	Place   Place     `cbor:"6,keyasint,omitzero"`
	// Passkey asks for a challenge. It is ignored if the tenant has no passkeys.
	Passkey *ChallengeRequest `cbor:"7,keyasint,omitempty"`
	Service string            `cbor:"8,keyasint,omitempty"` // as in SignIn
	Session *NewSession       `cbor:"100,keyasint,omitempty"`
}

func (*Begin) operationName() string { return "begin-sign-in" }

func (q *Begin) validate(v *validation) {
	signIn := SignIn{
		ID: q.SignIn, Nonce: q.Nonce, Purpose: q.Purpose, Own: q.Own, Device: q.Device,
		Place: q.Place, Service: q.Service,
	}
	signIn.validate(v)
	q.Session.validate(v)
	v.check(q.Session == nil || q.Purpose == ForBrowser || q.Purpose == ForChange, "session",
		"needs the purpose browser or change")
	if q.Passkey != nil {
		q.Passkey.validate(v, q.Purpose)
	}
}

func (q *Begin) fingerprint() (kind uint8, about uint64) {
	device := &q.Device
	about = digest(q.Purpose.String(), q.Own, device.Kind, device.Name, device.Model,
		device.Platform, device.SystemVersion)
	if request := q.Passkey; request != nil {
		about = digest(message.Uint64(about), string(request.Random), request.Action, request.Subject)
		if request.Origin != "" {
			about = digest(message.Uint64(about), "origin", request.Origin)
		}
	}
	if q.Service != "" {
		about = digest(message.Uint64(about), q.Service)
	}
	return requestBegin, q.Session.addToFingerprint(about)
}

func (*Begin) decidesAnyName() {}

func (q *Begin) decide(policy Policy, prev *State, cmd *Command) Decision {
	if len(cmd.Salt) != SaltSize {
		return staleDecision
	}

	prev = prev.orPhantom(cmd)
	next := nextState(prev, cmd)
	result := verdict{credential: q.SignIn, subject: q.SignIn}
	if prev.signInIndex(q.SignIn) >= 0 {
		result.outcome = Conflict
		return saveAndRemember(next, cmd, result)
	}
	if policy.NoticesFull && policy.Level < LevelSignInNoticesYield {
		result.outcome = Full
		return saveAndRemember(next, cmd, result)
	}

	displaced, hasRoom := next.makeRoomForSignIn(policy, q.Purpose)
	if !hasRoom {
		result.outcome = TooMany
		return saveAndRemember(next, cmd, result)
	}

	next.SignIns = append(slices.Clip(next.SignIns), SignIn{
		ID: q.SignIn, Nonce: q.Nonce, Purpose: q.Purpose,
		Begun: next.Time, Expires: next.Time + policy.signInLifetime(), Own: q.Own,
		Device: q.Device, Place: q.Place, Service: q.Service,
		Quiet: prev.hasTooManyDenials(next.Time), Session: q.Session,
	})
	result.outcome = Done
	if q.Service != "" { // for the help desk
		result.detail = ServiceDetail + q.Service
	}

	decision := saveAndRemember(next, cmd, result)
	signIn := &next.SignIns[len(next.SignIns)-1]
	signIn.Limits = policy.findMethodLimits(cmd.Rules)
	if policy.Level >= levelSignInFacts {
		signIn.LimitingRules = policy.listLimitingRules(cmd.Rules)
	}
	if policy.Level >= levelNoCodesInVain && policy.refusesCodesIn(signIn) || signIn.Limits.Refused.has(methodOTP) {
		signIn.Quiet = true
	}

	toAsk := prev.devicesToAsk(policy, signIn)
	// a suspended account and a name without an account pretend
	seemsToAsk := len(toAsk) > 0 || prev.Options(policy, signIn).Devices
	if policy.Level >= levelPromptsAreBounded && !signIn.Quiet && seemsToAsk {
		signIn.Quiet = !next.recordPromptIfAllowed(signIn)
	}
	if q.Passkey != nil && policy.HasPasskeys() {
		signIn.Challenge = next.newChallenge(cmd, q)
	}

	if prev.Phantom {
		return decision // nobody to tell
	}
	if displaced != nil && policy.Level >= levelSignInsMakeRoom {
		cancelled := signInNotice(NoticeCancelled, displaced)
		cancelled.Devices = prev.devicesToNotify(displaced)
		decision.addNotices(cmd, cancelled)
	}

	notice := signInNotice(NoticeBegun, signIn)
	if !signIn.Quiet {
		notice.Devices = toAsk
	}
	decision.addNotices(cmd, notice)
	return decision
}

// endTime is when a sign-in that isn't open ended or expired.
func (x *SignIn) endTime() Time {
	if x.End == InvalidEnd {
		return x.Expires
	}
	return x.Ended
}

// hasTooManyDenials reports that so many sign-ins were denied recently that the devices get no more prompts. That defends
// against MFA fatigue. Codes from a device's settings and from phones still work.
func (s *State) hasTooManyDenials(now Time) bool {
	denied := s.Channels.Denied
	return len(denied) == QuietAfter && now-denied[0] < QuietFor
}

// devicesToNotify lists the devices that may decide a sign-in. For the zero SignIn it lists all devices, the suspended ones
// too.
func (s *State) devicesToNotify(signIn *SignIn) (ids []string) {
	for i := range s.Credentials {
		if credential := &s.Credentials[i]; credential.Kind == Device && credential.ID != signIn.Own &&
			(signIn.ID == "" || !s.isBarred(credential.ID)) {
			ids = append(ids, credential.ID)
		}
	}
	return ids
}

// Cancel ends an open sign-in that was abandoned.
type Cancel struct {
	SignIn string `cbor:"1,keyasint"`
}

func (*Cancel) operationName() string { return "cancel-sign-in" }

func (q *Cancel) validate(v *validation) { v.checkText("sign-in", q.SignIn, 1, MaxID) }

func (q *Cancel) fingerprint() (kind uint8, about uint64) { return requestCancel, digest(q.SignIn) }

func (*Cancel) decidesAnyName() {}

func (q *Cancel) decide(_ Policy, prev *State, cmd *Command) Decision {
	result := verdict{outcome: NotFound, subject: q.SignIn}
	i := prev.signInIndex(q.SignIn)
	if i < 0 {
		return logOnly(prev, cmd, result)
	}

	next := nextState(prev, cmd)
	if !prev.SignIns[i].Open(next.Time) {
		result.outcome = Ended
		if prev.SignIns[i].End == Cancelled {
			result.outcome = Done
		}
		return saveAndRemember(next, cmd, result)
	}

	signIn := next.endSignIn(i, Cancelled, "")
	result.outcome = Done
	decision := saveAndRemember(next, cmd, result)
	if !prev.Phantom {
		notice := signInNotice(NoticeCancelled, signIn)
		notice.Devices = prev.devicesToNotify(signIn)
		decision.addNotices(cmd, notice)
	}
	return decision
}

// Options says where a person can get a code for a sign-in: from a trusted device, or on which phones.
type Options struct {
	Devices bool // a trusted device can allow it, or show a code in its settings; an authenticator is none
	Phones  []PhoneOption
	// Unreachable says that all these devices are web apps without push. They show a sign-in only when somebody opens them.
	Unreachable bool
}

// PhoneOption is a phone as shown to somebody who hasn't proved yet who they are.
type PhoneOption struct {
	ID     string
	Masked string
}

// Options returns the devices and phones from which the person can get a code for the sign-in. To prevent user
// enumeration, a name without an account gets decoys: a device and one phone, always the same one, unless PretendsApp
// is true. A suspended account gets the same answer as if it weren't suspended.
func (s *State) Options(policy Policy, signIn *SignIn) Options {
	options := s.listOptionsWithoutRules(policy, signIn)
	if signIn.Limits.Refused.has(methodOTP) {
		options.Devices, options.Unreachable = false, false
	}
	if signIn.Limits.Refused.has(methodPhone) {
		options.Phones = nil
	}
	return options
}

func (s *State) listOptionsWithoutRules(policy Policy, signIn *SignIn) Options {
	if policy.refusesCodesIn(signIn) {
		return Options{}
	}
	if s.Phantom && !s.PretendsApp(policy) {
		id, masked := s.phantomPhone()
		return Options{Devices: true, Phones: []PhoneOption{{id, masked}}}
	}

	var options Options
	if s.Passkeys.Only {
		return options
	}

	canRing := false
	for i := range s.Credentials {
		if credential := &s.Credentials[i]; credential.Kind == Device && credential.ID != signIn.Own &&
			policy.ShowsCodes(credential) && s.SuspendedAt(credential.ID) == 0 {
			options.Devices, canRing = true, canRing || credential.canRing()
		}
	}

	options.Unreachable = options.Devices && !canRing
	for i := range s.Phones {
		if phone := &s.Phones[i]; phone.Verified != 0 && s.SuspendedAt(phone.ID) == 0 {
			options.Phones = append(options.Phones, PhoneOption{phone.ID, phone.Masked()})
		}
	}
	return options
}

// PretendsApp reports whether a name without an account imitates an account that has only an authenticator app or
// passkeys. Half of such names do, in a tenant that can have those accounts. So neither of the two usual answers
// reveals that an account exists.
func (s *State) PretendsApp(policy Policy) bool {
	return s.Phantom && (policy.AllowReveal || policy.AllowImport || policy.PasskeyRPID != "") &&
		!policy.BornProtected &&
		digest("strongroom/phantom-app/v1", string(s.Salt))&1 == 1
}
