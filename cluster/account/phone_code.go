package account

import (
	"slices"

	"strongroom.internal/hsm/message"
)

// SendPhone sends a code to a pending phone.
type SendPhone struct {
	Phone string `cbor:"1,keyasint"`
	Voice bool   `cbor:"2,keyasint,omitempty"`
}

func (*SendPhone) operation() string { return "send-phone-code" }

func (q *SendPhone) validate(v *validation) { v.text("phone", q.Phone, 1, MaxID) }

func (q *SendPhone) fingerprint() (kind uint8, about uint64) {
	return requestSendPhone, digest(q.Phone)
}

func (q *SendPhone) decide(p Policy, s *State, c *Command) Decision {
	n := next(s, c)
	a := act{outcome: NotFound, subject: q.Phone}
	i := s.phone(q.Phone)
	switch {
	case i < 0:
		return changed(n, c, a)
	case s.Phones[i].Verified != 0:
		a.outcome = Exists
		return changed(n, c, a)
	case p.late(c, s.Phones[i].Added, n.Time):
		a.outcome = Ended
		return changed(n, c, a)
	case s.barred(q.Phone):
		a.outcome = Suspended
		return changed(n, c, a)
	case !p.Gateway:
		a.outcome = RefusedByPolicy
		return changed(n, c, a)
	case p.NoticesFull:
		a.outcome = Full
		return changed(n, c, a)
	}
	if retryAt, ok := n.note(p, s.Phones[i].Number); !ok {
		a.outcome, a.retryAt = TooSoon, retryAt
		return changed(next(s, c), c, a)
	}
	n.Phones = slices.Clone(s.Phones)
	phone := &n.Phones[i]
	n.Channels.Made++
	phone.Code, phone.CodeAt = n.Channels.Made, n.Time
	a.outcome = Done
	d := changed(n, c, a)
	d.also(opMakeCode, CodeKey, phone.ID)
	d.notify(c, Notice{
		Kind: NoticeSend, Phone: phone.ID, Number: phone.Number, Voice: q.Voice, N: phone.Code,
		Expires: n.Time + p.signInLife(),
	})
	return d
}

// LivePhoneCode is the number of the code that would verify a pending phone now; 0: none.
func (s *State) LivePhoneCode(p Policy, id string, now Time) uint32 {
	phone := s.Phone(id)
	if phone == nil || s.Phantom || phone.Verified != 0 || max(now, s.Time)-phone.CodeAt >= p.signInLife() {
		return 0
	}
	return phone.Code
}

// VerifyPhone is one attempt with the code that was sent to a pending phone. It is charged like any other attempt.
type VerifyPhone struct {
	Phone     string `cbor:"1,keyasint"`
	Code      uint32 `cbor:"2,keyasint"` // the Phone.Code that was evaluated
	Evaluated bool   `cbor:"3,keyasint"`
	Matched   bool   `cbor:"4,keyasint,omitempty"`
	MACs      uint32 `cbor:"5,keyasint"`
	// Protect turns protection on in the same step. If that isn't possible, the phone isn't verified either.
	Protect *Protect `cbor:"6,keyasint,omitempty"`
}

func (*VerifyPhone) operation() string { return "verify-phone" }

func (q *VerifyPhone) validate(v *validation) {
	v.text("phone", q.Phone, 1, MaxID)
	if q.Protect != nil {
		q.Protect.validate(v)
	}
}

func (q *VerifyPhone) fingerprint() (kind uint8, about uint64) {
	if q.Protect != nil {
		return requestVerifyPhone, digest(q.Phone, message.Uint64(q.Protect.digest()))
	}
	return requestVerifyPhone, digest(q.Phone)
}

func (q *VerifyPhone) macs() uint32 { return q.MACs }

// decide doesn't end a series of failures after a right code. The code proves that somebody has this phone, and that
// may be the person who guesses.
func (q *VerifyPhone) decide(p Policy, s *State, c *Command) Decision {
	a := act{subject: q.Phone, macs: q.MACs, named: CodeKey}
	if retryAt, is := s.LockedAt(c.Time); is {
		a.outcome, a.retryAt = Locked, retryAt
		return locked(s, c, a)
	}
	n := next(s, c)
	i := s.phone(q.Phone)
	code := s.LivePhoneCode(p, q.Phone, n.Time)
	switch {
	case i < 0:
		a.outcome = NotFound
		return changed(n, c, a)
	case s.Phones[i].Verified != 0:
		a.outcome = Exists
		return changed(n, c, a)
	case code == 0, p.Level >= levelPendingPhoneCodesExpire && p.late(c, s.Phones[i].Added, n.Time):
		a.outcome = Ended // whatever was typed, so nothing is charged
		return changed(n, c, a)
	}
	if q.Protect != nil { // before the code is looked at, so that the answer tells nothing about it
		if a.outcome = n.verified(i).Protectable(p, q.Protect, c); a.outcome == Exists {
			a.outcome = AlreadyOn
		}
		if a.outcome != Done {
			return changed(n, c, a)
		}
	}
	switch {
	case !q.Evaluated || q.Code != code || c.Time < s.Time-MaxLag:
		return stale
	case !q.Matched || s.barred(q.Phone):
		n.fail(unit[CodeDigits], n.Time)
		a.outcome = wrongOrSuspended(q.Matched)
		return changed(n, c, a)
	}
	n = n.verified(i)
	phone := &n.Phones[i]
	added := Notice{Kind: NoticePhoneAdded, Phone: phone.ID, Masked: phone.Masked(), Devices: s.deciders(&SignIn{})}
	a.outcome, a.credential = Accepted, phone.ID
	if q.Protect != nil {
		return q.andProtect(p, s, n, c, a, added)
	}
	d := changed(n, c, a)
	d.complete(c, n)
	d.notify(c, added)
	return d
}

// verified is the new state with the pending phone at i verified.
func (s *State) verified(i int) *State {
	n := *s
	n.Phones = slices.Clone(s.Phones)
	p := &n.Phones[i]
	p.Verified, p.Code, p.CodeAt = s.Time, 0, 0
	return &n
}

// VerifiedWith is the account as it would be if a pending phone were verified now. Ask it what would prevent protection
// then. If there is no such phone, it is the account itself.
func (s *State) VerifiedWith(id string, at Time) *State {
	i := s.phone(id)
	if i < 0 {
		return s
	}
	n := *s
	n.Time = max(s.Time, at)
	return n.verified(i)
}

// andProtect turns protection on with the phone that was just verified. n is the new state, which has the phone.
func (q *VerifyPhone) andProtect(p Policy, s, n *State, c *Command, a act, added Notice) Decision {
	on := turnOn(p, n, c, q.Protect)
	switch on.outcome {
	case Stale:
		return stale
	case Done:
	default:
		a.outcome, a.credential = on.outcome, ""
		return changed(next(s, c), c, a)
	}
	a.credential = on.device
	d := changed(on.next, c, a)
	d.also(opProtect, "", on.device)
	e := d.Also[len(d.Also)-1]
	e.KeyVersion, e.MACs, e.Outcome, e.Detail = 0, 0, Done.String(), on.detail()
	d.notify(c, added)
	on.add(&d, c)
	return d
}
