package account

// CheckDevice asks whether a device is trusted now. The device signs a TrustMessage, and every node checks the
// signature.
type CheckDevice struct {
	Device    string      `cbor:"1,keyasint"`
	Challenge []byte      `cbor:"2,keyasint"` // random bytes, drawn for this question
	Time      Time        `cbor:"3,keyasint"` // of the device's clock, as it was signed; nothing depends on it
	Signature []byte      `cbor:"4,keyasint"` // ECDSA P-256 with SHA-256, ASN.1 DER
	Session   *NewSession `cbor:"100,keyasint,omitempty"`

	KeptRecovery string `cbor:"5,keyasint,omitempty"` // as in CheckBrowser
}

func (*CheckDevice) operationName() string { return "verify-device" }

func (q *CheckDevice) validate(v *validation) {
	q.Session.validate(v)
	v.checkText("device", q.Device, 1, MaxID)
	v.checkText("recovery", q.KeptRecovery, 0, MaxID)
	v.check(len(q.Challenge) >= MinChallenge && len(q.Challenge) <= MaxChallenge,
		"challenge", "must have 16 to 64 bytes")
	v.checkSignature(q.Time, q.Signature)
}

func (q *CheckDevice) signatureDigest() uint64 { return digestSignature(q.Time, q.Signature) }

func (q *CheckDevice) fingerprint() (kind uint8, about uint64) {
	return requestCheckDevice, q.Session.addToFingerprint(digest(q.Device, string(q.Challenge)))
}

func (*CheckDevice) decidesAnyName() {}

// UpdateDevice changes what is known of a device. Empty fields stay as they are.
type UpdateDevice struct {
	Device        string `cbor:"1,keyasint"`
	Name          string `cbor:"2,keyasint,omitempty"`
	SystemVersion string `cbor:"3,keyasint,omitempty"`
	Push          string `cbor:"4,keyasint,omitempty"`
	ClearPush     bool   `cbor:"5,keyasint,omitempty"`
}

func (q *UpdateDevice) operationName() string {
	switch {
	case q.ClearPush:
		return "clear-device-push"
	case q.Push != "":
		return "set-device-push"
	}
	return "update-device"
}

func (q *UpdateDevice) validate(v *validation) {
	v.checkText("device", q.Device, 1, MaxID)
	v.checkText("name", q.Name, 0, MaxText)
	v.checkText("system version", q.SystemVersion, 0, MaxText)
	v.checkText("push", q.Push, 0, MaxPush)
	v.check(q.Push == "" || !q.ClearPush, "push", "is both set and cleared")
	v.check(!q.changesPush() || q.Name == "" && q.SystemVersion == "", "push", "can't be combined with another change")
}

func (q *UpdateDevice) fingerprint() (kind uint8, about uint64) {
	if q.changesPush() {
		return requestUpdateDevice, digest(q.Device, "", "", q.Push)
	}
	return requestUpdateDevice, digest(q.Device, q.Name, q.SystemVersion)
}

func (q *UpdateDevice) changesPush() bool { return q.Push != "" || q.ClearPush }

// ReportPresence is a front-end's report that a device is signed in or was signed out. It may come with every request
// of the device: a report that changes nothing has no entry.
type ReportPresence struct {
	Device   string `cbor:"1,keyasint"`
	SignedIn bool   `cbor:"2,keyasint,omitempty"`
}

func (q *ReportPresence) operationName() string {
	if q.SignedIn {
		return "report-device-signed-in"
	}
	return "report-device-signed-out"
}

func (q *ReportPresence) validate(v *validation) { v.checkText("device", q.Device, 1, MaxID) }

func (q *ReportPresence) fingerprint() (kind uint8, about uint64) {
	return requestPresence, digest(q.Device, q.operationName())
}

// Lose reports that a device was lost or erased. It is no longer trusted and its codes stop working, but it stays in
// the list of devices until it is removed.
type Lose struct {
	Device string `cbor:"1,keyasint"`
	Erased bool   `cbor:"2,keyasint,omitempty"`
	SignIn string `cbor:"3,keyasint,omitempty"` // the step-up, whose sessions go on; see LevelContainment
}

func (q *Lose) operationName() string {
	if q.Erased {
		return "report-device-erased"
	}
	return "report-device-lost"
}

func (q *Lose) validate(v *validation) {
	v.checkText("device", q.Device, 1, MaxID)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (q *Lose) fingerprint() (kind uint8, about uint64) {
	return requestLose, digest(q.Device, q.operationName())
}
