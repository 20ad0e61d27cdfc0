package account

import "slices"

// StartRecovery starts a recovery. A name without a record gets one, so that it answers as an account does.
type StartRecovery struct {
	ID    string `cbor:"1,keyasint"`
	Nonce []byte `cbor:"2,keyasint"` // 16 random bytes
}

func (*StartRecovery) operation() string { return "start-recovery" }

func (q *StartRecovery) validate(v *validation) {
	v.text("recovery", q.ID, 1, MaxID)
	v.check(len(q.Nonce) == NonceSize, "nonce", "must have 16 bytes")
}

func (*StartRecovery) fingerprint() (kind uint8, about uint64) { return requestStartRecovery, 0 }

func (*StartRecovery) forAnyName() {}

func (q *StartRecovery) decide(p Policy, s *State, c *Command) Decision {
	a := act{outcome: RefusedByPolicy, subject: q.ID}
	if !p.Recovery.Allow {
		return unchanged(s, c, a)
	}
	if len(c.Salt) != SaltSize {
		return stale
	}
	s = s.orPhantom(c)
	n := next(s, c)
	switch old := &s.Access.Recovery; {
	case old.Running(n.Time):
		a.outcome, a.subject, a.credential = Exists, old.ID, old.ID // it doesn't start again, nor become shorter
		return changed(n, c, a)
	case old.ID == q.ID:
		a.outcome = Conflict
		return changed(n, c, a)
	case n.Time < s.Access.Next:
		a.outcome, a.retryAt = TooSoon, s.Access.Next
		return changed(n, c, a)
	case p.NoticesFull:
		a.outcome = Full
		return changed(n, c, a)
	}
	n.Access.Recovery = Recovery{ID: q.ID, Nonce: q.Nonce, Started: n.Time, Terms: p.Recovery.terms()}
	n.Access.Next = n.Time + RecoveryGap
	n.revoke(GrantRecovery)
	a.outcome, a.credential = Done, q.ID
	d := changed(n, c, a)
	if d.Entry != nil {
		d.Entry.Detail = n.Access.Recovery.describe()
	}
	d.tellOfRecovery(p, c, s, NoticeRecoveryStarted, s.deciders(&SignIn{}))
	return d
}

// RecoveryAct is one act on a running recovery.
type RecoveryAct struct {
	Recovery string           `cbor:"1,keyasint"`
	Act      RecoveryActKind  `cbor:"2,keyasint"`
	Kind     EvidenceKind     `cbor:"3,keyasint,omitempty"` // the evidence, or what proves who cancels
	Phone    string           `cbor:"4,keyasint,omitempty"` // where a code is sent
	Voice    bool             `cbor:"5,keyasint,omitempty"`
	Signed   *RecoverySigned  `cbor:"6,keyasint,omitempty"` // DeviceEvidence
	Attempt  *RecoveryAttempt `cbor:"7,keyasint,omitempty"` // PhoneCodeEvidence
	Random   []byte           `cbor:"8,keyasint,omitempty"` // 16 random bytes for the grant: RecoveryClaim
}

func (q *RecoveryAct) operation() string {
	switch q.Act {
	case RecoverySend:
		return "send-recovery-code"
	case RecoveryEvidence:
		return "give-recovery-evidence"
	case RecoveryCancel:
		return opCancelRecovery
	case RecoveryWithdraw:
		return "withdraw-recovery"
	}
	return "grant-recovery"
}

func (q *RecoveryAct) validate(v *validation) {
	v.text("recovery", q.Recovery, 1, MaxID)
	v.check(q.Act > InvalidRecoveryAct && q.Act <= RecoveryClaim, "act", "not known")
	proves := q.Act == RecoveryEvidence || q.Act == RecoveryCancel
	v.check(proves == (q.Kind != InvalidEvidence) && int(q.Kind) < len(evidenceNames),
		"evidence", "not known, or not asked for")
	v.check(q.Act != RecoveryCancel || q.Kind == PhoneCodeEvidence || q.Kind == DeviceEvidence,
		"evidence", "is none of the owner's")
	v.check((q.Act == RecoverySend) == (q.Phone != ""), "phone", "goes with a code that is sent")
	v.check(!q.Voice || q.Act == RecoverySend, "voice", "goes with a code that is sent")
	v.text("phone", q.Phone, 0, MaxID)
	v.check((q.Kind == DeviceEvidence) == (q.Signed != nil), "signature", "goes with a device")
	v.check((q.Kind == PhoneCodeEvidence) == (q.Attempt != nil), "attempt", "goes with a code")
	v.check(q.Act == RecoveryClaim && len(q.Random) == GrantSize || q.Act != RecoveryClaim && len(q.Random) == 0,
		"grant", "must have 16 bytes, of a grant")
	if q.Signed != nil {
		v.text("device", q.Signed.Device, 1, MaxID)
		v.signature(q.Signed.Time, q.Signed.Signature)
	}
}

func (q *RecoveryAct) signature() uint64 {
	if q.Signed == nil {
		return 0
	}
	return signatureDigest(q.Signed.Time, q.Signed.Signature)
}

func (q *RecoveryAct) fingerprint() (kind uint8, about uint64) {
	device := ""
	if q.Signed != nil {
		device = q.Signed.Device
	}
	return requestRecoveryAct, digest(q.Recovery, q.operation(), q.Kind.String(), q.Phone, device)
}

func (q *RecoveryAct) macs() uint32 {
	if q.Attempt == nil {
		return 0
	}
	return q.Attempt.MACs
}

func (*RecoveryAct) forAnyName() {}

func (q *RecoveryAct) decide(p Policy, s *State, c *Command) Decision {
	a := act{outcome: NotFound, subject: q.Recovery, macs: q.macs()} // it may have ended meanwhile
	if a.macs > 0 {
		a.named = CodeKey
	}
	if s == nil || s.Access.Recovery.ID != q.Recovery {
		return unchanged(s, c, a)
	}
	if q.Attempt != nil && q.Act == RecoveryEvidence {
		if retryAt, is := s.LockedAt(c.Time); is {
			a.outcome, a.retryAt = Locked, retryAt
			return locked(s, c, a)
		}
	}
	n := next(s, c)
	r := &s.Access.Recovery
	if !r.Running(n.Time) {
		a.outcome = Ended
		if q.Signed != nil && q.Act == RecoveryCancel && r.End == RecoveryEndCancelled && r.By == q.Signed.Device {
			_, a.outcome = s.recoverySigned(c, q.Signed, true)
		}
		return changed(n, c, a)
	}
	switch q.Act {
	case RecoverySend:
		return q.sendCode(p, s, c, a)
	case RecoveryWithdraw:
		a.outcome = Done
		n.endRecovery(RecoveryEndWithdrawn, "")
		d := changed(n, c, a)
		d.tellOfRecovery(p, c, s, NoticeRecoveryCancelled, s.deciders(&SignIn{}))
		return d
	case RecoveryClaim:
		return q.claim(p, s, c, a)
	}
	by := ""
	switch q.Kind {
	case DeviceEvidence:
		if a.key, a.outcome = s.recoverySigned(c, q.Signed, q.Act == RecoveryCancel); a.outcome != Done {
			return changed(n, c, a)
		}
		if q.Act == RecoveryEvidence && a.key.Added > r.Started {
			a.outcome = NotEligible // anyone who could enrol it since needs no recovery
			return changed(n, c, a)
		}
		by = a.key.ID
	case PhoneCodeEvidence:
		live := s.LiveRecoveryCode(p, n.Time)
		switch {
		case live == 0:
			a.outcome = Ended // nothing was compared, so nothing is charged
			return changed(n, c, a)
		case !q.Attempt.Evaluated || q.Attempt.Code != live || c.Time < s.Time-MaxLag:
			return stale
		case !q.Attempt.Matched || s.Phantom || s.barred(r.Phone):
			if q.Act == RecoveryEvidence {
				n.fail(unit[CodeDigits], n.Time)
			} else {
				n.Access.Recovery.Tries++
			}
			a.outcome = wrongOrSuspended(q.Attempt.Matched && !s.Phantom)
			return changed(n, c, a)
		case q.Act == RecoveryEvidence && s.Phone(r.Phone).Verified > r.Started:
			a.outcome = NotEligible // the same as for a device
			return changed(n, c, a)
		}
		by = r.Phone
		n.Access.Recovery.dropCode()
		a.outcome = Accepted
	default:
		a.outcome = Done // the front-end vouches for it
	}
	if q.Act == RecoveryCancel {
		n.endRecovery(RecoveryEndCancelled, by)
		d := changed(n, c, a)
		d.tellOfRecovery(p, c, s, NoticeRecoveryCancelled, s.deciders(&SignIn{}))
		return d
	}
	before := r.ReadyAt()
	if !r.has(q.Kind) {
		n.Access.Recovery.Evidence = append(slices.Clip(r.Evidence), Evidence{Kind: q.Kind, At: n.Time, By: by})
	}
	d := changed(n, c, a)
	if d.Entry != nil {
		d.Entry.Detail = q.Kind.String() + ", " + n.Access.Recovery.describe()
	}
	if ready := n.Access.Recovery.ReadyAt(); ready != before && !s.Phantom {
		d.notify(c, recoveryNotice(NoticeRecoveryShortened, s, &n.Access.Recovery, s.deciders(&SignIn{})))
	}
	return d
}

// RecoveryActKind is what is done with a recovery. None of these acts can shorten the wait, except by evidence.
type RecoveryActKind uint8

// Acts.
const (
	InvalidRecoveryAct RecoveryActKind = iota
	RecoverySend                       // send a code to a phone
	RecoveryEvidence
	RecoveryCancel   // by the owner, with a device or a phone
	RecoveryWithdraw // by the front-end
	RecoveryClaim    // ask for the grant of a recovery that is ready
)

// sendCode sends a code with which the phone's owner supports or cancels the recovery. For a name without an account it
// counts the code and sends nothing.
func (q *RecoveryAct) sendCode(p Policy, s *State, c *Command, a act) Decision {
	n := next(s, c)
	phone := s.phoneOrPhantom(q.Phone)
	if phone == nil || phone.Verified == 0 || s.SuspendedAt(phone.ID) != 0 {
		a.outcome = NotFound
		return changed(n, c, a)
	}
	switch {
	case !p.Gateway:
		a.outcome = RefusedByPolicy
		return changed(n, c, a)
	case p.NoticesFull:
		a.outcome = Full
		return changed(n, c, a)
	}
	if retryAt, ok := n.note(p, phone.Number); !ok {
		a.outcome, a.retryAt = TooSoon, retryAt
		return changed(next(s, c), c, a)
	}
	n.Channels.Made++
	r := &n.Access.Recovery
	r.Phone, r.Code, r.CodeAt, r.Tries = phone.ID, n.Channels.Made, n.Time, 0
	a.outcome = Done
	d := changed(n, c, a)
	d.also(opMakeCode, CodeKey, phone.ID)
	if !s.Phantom && s.Suspended == 0 {
		d.notify(c, Notice{
			Kind: NoticeSend, Phone: phone.ID, Number: phone.Number, Voice: q.Voice, N: r.Code, Expires: n.Time + p.signInLife(),
			Recovery: r.ID,
		})
	}
	return d
}

// claim gives the grant of a recovery that is ready. It can be asked for again until it is redeemed: a lost answer must
// not cost another two weeks.
func (q *RecoveryAct) claim(p Policy, s *State, c *Command, a act) Decision {
	n := next(s, c)
	r := &n.Access.Recovery
	switch {
	case s.refusesRecovery(p, n.Time):
		a.outcome = RefusedByPolicy
	case n.Time < r.ReadyAt():
		a.outcome, a.retryAt = NotYet, r.ReadyAt()
	case len(r.Evidence) == 0:
		a.outcome = NoEvidence
	case s.Phantom:
		a.outcome = NotFound // there is no account to get back
	case s.Suspended != 0:
		a.outcome = Suspended
	case p.NoticesFull:
		a.outcome = Full
	default:
		a.outcome = Done
		first := r.Granted == 0
		if first {
			r.Granted = n.Time
		}
		a.credential = n.give(GrantRecovery, r.ID, q.Random)
		d := changed(n, c, a)
		d.also(opMakeGrant, PepperKey, r.ID)
		if first {
			d.tellOfRecovery(p, c, n, NoticeRecoveryGranted, s.deciders(&SignIn{}))
		}
		return d
	}
	return changed(n, c, a)
}

// RecoveryAttempt is one attempt with the code that was sent. As evidence it is charged like any other attempt.
type RecoveryAttempt struct {
	Code      uint32 `cbor:"1,keyasint"` // the Recovery.Code that was evaluated
	Evaluated bool   `cbor:"2,keyasint"`
	Matched   bool   `cbor:"3,keyasint,omitempty"`
	MACs      uint32 `cbor:"4,keyasint"`
}

// LiveRecoveryCode is the number of the code that would be accepted now; 0: none. It dies when its phone is removed.
func (s *State) LiveRecoveryCode(p Policy, now Time) uint32 {
	if s == nil {
		return 0
	}
	r := &s.Access.Recovery
	now = max(now, s.Time)
	if !r.Running(now) || r.Code == 0 || r.Tries >= RecoveryTries || now-r.CodeAt >= p.signInLife() {
		return 0
	}
	if phone := s.phoneOrPhantom(r.Phone); phone == nil || phone.Verified == 0 {
		return 0
	}
	return r.Code
}

func (r *Recovery) dropCode() { r.Phone, r.Code, r.CodeAt, r.Tries = "", 0, 0, 0 }

// RecoveryPhones are the phones to which a code can be sent. A name without an account pretends to have one.
func (s *State) RecoveryPhones(p Policy) []PhoneOption { return s.Options(p, &SignIn{}).Phones }
