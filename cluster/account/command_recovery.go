package account

import "strongroom.internal/hsm/message"

// StartRecovery starts a recovery. A name without a record gets one, so that it answers as an account does.
type StartRecovery struct {
	ID    string `cbor:"1,keyasint"`
	Nonce []byte `cbor:"2,keyasint"` // 16 random bytes
}

func (*StartRecovery) operationName() string { return "start-recovery" }

func (q *StartRecovery) validate(v *validation) {
	v.checkText("recovery", q.ID, 1, MaxID)
	v.check(len(q.Nonce) == NonceSize, "nonce", "must have 16 bytes")
}

func (*StartRecovery) fingerprint() (kind uint8, about uint64) { return requestStartRecovery, 0 }

func (*StartRecovery) decidesAnyName() {}

// RecoveryAct is a command about a running recovery: it sends a code, gives evidence, cancels, withdraws, or claims the
// grant.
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

func (q *RecoveryAct) operationName() string {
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
	v.checkText("recovery", q.Recovery, 1, MaxID)
	v.check(q.Act > InvalidRecoveryAct && q.Act <= RecoveryClaim, "act", "not known")
	proves := q.Act == RecoveryEvidence || q.Act == RecoveryCancel
	v.check(proves == (q.Kind != InvalidEvidence) && int(q.Kind) < len(evidenceNames),
		"evidence", "is unknown, missing, or not allowed with this action")
	v.check(q.Act != RecoveryCancel || q.Kind != EmailEvidence,
		"evidence", "must be a phone code, a device signature or the password to cancel a recovery")
	v.check((q.Act == RecoverySend) == (q.Phone != ""), "phone", "is required to send a code, and not allowed otherwise")
	v.check(!q.Voice || q.Act == RecoverySend, "voice", "is only allowed when sending a code")
	v.checkText("phone", q.Phone, 0, MaxID)
	v.check((q.Kind == DeviceEvidence) == (q.Signed != nil), "signature", "must be given together with a device")
	v.check((q.Kind == PhoneCodeEvidence) == (q.Attempt != nil), "attempt", "must be given together with a phone code")
	v.check(q.Act == RecoveryClaim && len(q.Random) == GrantSize || q.Act != RecoveryClaim && len(q.Random) == 0,
		"grant", "must have 16 bytes in a claim, and be empty otherwise")
	if q.Signed != nil {
		v.checkText("device", q.Signed.Device, 1, MaxID)
		v.checkSignature(q.Signed.Time, q.Signed.Signature)
	}
}

func (q *RecoveryAct) signatureDigest() uint64 {
	if q.Signed == nil {
		return 0
	}
	return digestSignature(q.Signed.Time, q.Signed.Signature)
}

func (q *RecoveryAct) fingerprint() (kind uint8, about uint64) {
	device := ""
	if q.Signed != nil {
		device = q.Signed.Device
	}
	return requestRecoveryAct, digest(q.Recovery, q.operationName(), q.Kind.String(), q.Phone, device)
}

func (q *RecoveryAct) macCount() uint32 {
	if q.Attempt == nil {
		return 0
	}
	return q.Attempt.MACs
}

func (*RecoveryAct) decidesAnyName() {}

// RecoveryActKind is what is done with a recovery. None of these acts can shorten the wait, except by evidence.
type RecoveryActKind uint8

// The actions that can be taken on a running account recovery.
const (
	InvalidRecoveryAct RecoveryActKind = iota
	RecoverySend                       // send a code to a phone
	RecoveryEvidence
	RecoveryCancel   // by the owner, with a device, a phone or the password
	RecoveryWithdraw // by the front-end
	RecoveryClaim    // ask for the grant of a recovery that is ready
)

// RecoveryAttempt is one attempt with the code that was sent to a phone during an account recovery. If it is offered as
// evidence of ownership, a wrong code counts towards the lockout.
type RecoveryAttempt struct {
	Code      uint32 `cbor:"1,keyasint"` // the Recovery.Code that was evaluated
	Evaluated bool   `cbor:"2,keyasint"`
	Matched   bool   `cbor:"3,keyasint,omitempty"`
	MACs      uint32 `cbor:"4,keyasint"`
}

// RecoverySigned is a trusted device's signed confirmation or cancellation of an account recovery: see RecoveryMessage.
type RecoverySigned struct {
	Device    string `cbor:"1,keyasint"`
	Time      Time   `cbor:"2,keyasint"` // of the device's clock, as it was signed; nothing depends on it
	Signature []byte `cbor:"3,keyasint"`
}

// RedeemGrant uses a grant, which works once.
type RedeemGrant struct {
	Purpose GrantPurpose `cbor:"1,keyasint"`
	// Random is the Random of the grant that was evaluated; empty: there was none. Matched says that the token was
	// right.
	Random  []byte `cbor:"2,keyasint,omitempty"`
	Matched bool   `cbor:"3,keyasint,omitempty"`
	MACs    uint32 `cbor:"4,keyasint,omitempty"`
	Token   uint64 `cbor:"5,keyasint,omitempty"` // digest of the token, for the fingerprint
	// Recovery, Device and Key are for recoveries: the recovery's id, the account's new device, and a digest of its
	// public key, for the fingerprint. The device is made only after the token was right: until then it is nil.
	Recovery string      `cbor:"6,keyasint,omitempty"`
	Device   *Credential `cbor:"7,keyasint,omitempty"`
	Key      uint64      `cbor:"8,keyasint,omitempty"`
}

func (q *RedeemGrant) operationName() string {
	if q.Purpose == GrantRecovery {
		return "redeem-recovery"
	}
	return "redeem-password-reset"
}

func (q *RedeemGrant) validate(v *validation) {
	v.check(q.Purpose > InvalidGrant && int(q.Purpose) < len(grantNames), "grant", "its purpose is not known")
	v.check(len(q.Random) == 0 || len(q.Random) == GrantSize, "grant", "must have 16 bytes")
	v.check(len(q.Random) > 0 || !q.Matched, "matched", "is set, but nothing was compared")
	v.check((q.Purpose == GrantRecovery) == (q.Recovery != ""), "recovery",
		"is required for a recovery's grant, and not allowed otherwise")
	v.checkText("recovery", q.Recovery, 0, MaxID)
	if q.Device != nil {
		v.check(q.Purpose == GrantRecovery, "device", "is only allowed in a command that registers a device")
		q.Device.validateNewDevice(v)
	}
}

func (q *RedeemGrant) fingerprint() (kind uint8, about uint64) {
	return requestRedeemGrant, digest(q.Purpose.String(), q.Recovery, message.Uint64(q.Token), message.Uint64(q.Key))
}

func (q *RedeemGrant) macCount() uint32 { return q.MACs }

func (*RedeemGrant) decidesAnyName() {}

// Veto is the owner's command to stop a pending removal, an account recovery, a reset by officers, a temporary pass or
// a new passkey. It is authorised by the token of a link, which is in the notifications about that event. So it works
// even if the owner can't sign in because somebody keeps the account locked. Wrong tokens don't count towards the
// lockout, because nobody can guess 160 bits.
type Veto Unprotect

func (*Veto) operationName() string { return "veto" }

func (q *Veto) validate(v *validation) { (*Unprotect)(q).validate(v) }

func (q *Veto) fingerprint() (kind uint8, about uint64) { return requestVeto, q.Token }

func (q *Veto) macCount() uint32 { return q.MACs }
