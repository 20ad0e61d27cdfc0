package account

import "strongroom.internal/hsm/message"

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

	// HasSecret is true if the sign-in's id gets a secret although it has a challenge. It needs LevelPermits.
	HasSecret bool `cbor:"9,keyasint,omitempty"`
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

// GetsSecret reports whether the client that begins the sign-in is shown a secret with its id, from LevelPermits on.
// The others get none because something signs their id, or because they are never a step-up.
func (q *Begin) GetsSecret() bool {
	isSigned := q.Session != nil || (q.Passkey != nil && !q.HasSecret)
	return !isSigned && q.Purpose != ForLegacy && q.Purpose != ForPasswordReset
}

// Cancel ends an open sign-in that was abandoned.
type Cancel struct {
	SignIn string `cbor:"1,keyasint"`
}

func (*Cancel) operationName() string { return "cancel-sign-in" }

func (q *Cancel) validate(v *validation) { v.checkText("sign-in", q.SignIn, 1, MaxID) }

func (q *Cancel) fingerprint() (kind uint8, about uint64) { return requestCancel, digest(q.SignIn) }

func (*Cancel) decidesAnyName() {}

// Decide is a trusted device's signed approval or denial of a sign-in. Every node checks the signature: see
// DecisionMessage.
type Decide struct {
	SignIn    string `cbor:"1,keyasint"`
	Device    string `cbor:"2,keyasint"`
	Allow     bool   `cbor:"3,keyasint"`
	Time      Time   `cbor:"4,keyasint"` // of the device's clock, as it was signed; nothing depends on it
	Signature []byte `cbor:"5,keyasint"` // ECDSA P-256 with SHA-256, ASN.1 DER
	// Reason is why it wasn't allowed, if the person said so. It is signed too.
	Reason DenyReason `cbor:"6,keyasint,omitempty"`
	// IDSuffix follows the sign-in's id in what the device has signed. It is the id's secret, if the front-end has
	// passed that on to the device. It needs LevelPermits.
	IDSuffix string `cbor:"7,keyasint,omitempty"`
}

func (q *Decide) operationName() string {
	if q.Allow {
		return "allow-sign-in"
	}
	return "deny-sign-in"
}

func (q *Decide) validate(v *validation) {
	v.checkText("sign-in", q.SignIn, 1, MaxID)
	v.checkText("sign-in's secret", q.IDSuffix, 0, MaxID)
	v.checkText("device", q.Device, 1, MaxID)
	v.checkSignature(q.Time, q.Signature)
	v.check(int(q.Reason) < len(denyReasons) && (q.Reason == NoReason || !q.Allow), "reason",
		"is unknown, or is given with an approval")
}

func (q *Decide) signatureDigest() uint64 { return digestSignature(q.Time, q.Signature) }

func (q *Decide) fingerprint() (kind uint8, about uint64) {
	if q.Reason != NoReason {
		return requestDecide, digest(q.SignIn, q.Device, q.operationName(), q.Reason.String())
	}
	return requestDecide, digest(q.SignIn, q.Device, q.operationName())
}

// Fetch asks for the code of a sign-in that the device has allowed: see FetchMessage.
type Fetch struct {
	SignIn    string `cbor:"1,keyasint"`
	Device    string `cbor:"2,keyasint"`
	Time      Time   `cbor:"3,keyasint"`
	Signature []byte `cbor:"4,keyasint"`
	IDSuffix  string `cbor:"5,keyasint,omitempty"` // as in Decide
}

func (*Fetch) operationName() string { return "fetch-code" }

func (q *Fetch) validate(v *validation) {
	v.checkText("sign-in", q.SignIn, 1, MaxID)
	v.checkText("sign-in's secret", q.IDSuffix, 0, MaxID)
	v.checkText("device", q.Device, 1, MaxID)
	v.checkSignature(q.Time, q.Signature)
}

func (q *Fetch) signatureDigest() uint64 { return digestSignature(q.Time, q.Signature) }

func (q *Fetch) fingerprint() (kind uint8, about uint64) {
	return requestFetch, digest(q.SignIn, q.Device)
}

// Send sends a code for a sign-in to a phone. The code is computed when it is delivered.
type Send struct {
	SignIn string `cbor:"1,keyasint"`
	Phone  string `cbor:"2,keyasint"`
	Voice  bool   `cbor:"3,keyasint,omitempty"`
}

func (*Send) operationName() string { return "send-code" }

func (q *Send) validate(v *validation) {
	v.checkText("sign-in", q.SignIn, 1, MaxID)
	v.checkText("phone", q.Phone, 1, MaxID)
}

func (q *Send) fingerprint() (kind uint8, about uint64) {
	return requestSend, digest(q.SignIn, q.Phone)
}

func (*Send) decidesAnyName() {}

// Waive lets somebody who hasn't enrolled yet into one application without a second factor. It records no sign-in, so
// it can't serve as a step-up or make a browser trusted.
type Waive struct {
	Application string      `cbor:"1,keyasint"`
	Person      string      `cbor:"2,keyasint"`           // the id of the person whose password was right
	Session     *NewSession `cbor:"3,keyasint,omitempty"` // with one prompt
}

func (*Waive) operationName() string { return "waive-sign-in" }

func (q *Waive) validate(v *validation) {
	v.check(isShortText(q.Application), "application", "must be 1 to 128 bytes of text")
	v.check(IsPersonID(q.Person), "person", "must be 1 to 64 characters from a-z, 0-9, dot, hyphen and underscore")
	if requested := q.Session; requested != nil {
		requested.validate(v)
		v.check(len(requested.Uses) == 1 && requested.Uses[0].Kind == SessionPrompt &&
			requested.Uses[0].Continues == "",
			"session", "must have exactly one use, of the kind prompt, that continues no session")
	}
}

func (q *Waive) fingerprint() (kind uint8, about uint64) {
	return requestWaive, q.Session.addToFingerprint(digest(q.Application, q.Person))
}
