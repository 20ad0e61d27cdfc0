package account

import "strongroom.internal/hsm/message"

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

// digest hashes the request's fields for a fingerprint. VerifyPhone uses it too, if it includes a Protect.
func (q *Protect) digest() uint64 {
	return digest(q.Own, message.Uint64(q.Key), q.SignIn, q.Platform, q.SystemVersion)
}

// Unprotect turns two-factor protection off, with the token of the link that the owner got when it was turned on.
// Matched says that the token was right for Link.
type Unprotect struct {
	Link    []byte `cbor:"1,keyasint,omitempty"` // the Enrolment.Link that was evaluated
	Matched bool   `cbor:"2,keyasint,omitempty"`
	MACs    uint32 `cbor:"3,keyasint,omitempty"`
	Token   uint64 `cbor:"4,keyasint,omitempty"` // digest of the token, for the fingerprint
}

func (*Unprotect) operationName() string { return "turn-off-protection" }

func (q *Unprotect) validate(v *validation) {
	v.check(len(q.Link) == 0 || len(q.Link) == LinkSize, "link", "must have 16 bytes")
	v.check(len(q.Link) > 0 || !q.Matched, "matched", "is set, but nothing was compared")
}

func (q *Unprotect) fingerprint() (kind uint8, about uint64) { return requestUnprotect, q.Token }

func (q *Unprotect) macCount() uint32 { return q.MACs }
