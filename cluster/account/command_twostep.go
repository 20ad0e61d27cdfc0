package account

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

// EndTwoStep turns two-step verification off, or drops a pending phone.
type EndTwoStep struct{}

func (*EndTwoStep) operationName() string { return opEndTwoStep }

func (*EndTwoStep) validate(*validation) {}

func (*EndTwoStep) fingerprint() (kind uint8, about uint64) { return requestEndTwoStep, 0 }

// MakeRecoveryKey gives the account a recovery key, in place of the old one. The MAC is empty if the node expected a
// refusal, and so didn't compute it. If the key is allowed after all, the outcome is Stale, and the node tries again.
type MakeRecoveryKey struct {
	MAC  []byte `cbor:"1,keyasint,omitempty"`
	MACs uint32 `cbor:"2,keyasint,omitempty"`

	Pepper uint32 `cbor:"120,keyasint,omitempty"` // the version of the pepper; 0: the first
}

func (*MakeRecoveryKey) operationName() string { return "make-recovery-key" }

func (q *MakeRecoveryKey) validate(v *validation) {
	v.check(len(q.MAC) == 0 || len(q.MAC) == MACSize, "recovery key", "its MAC must have 32 bytes")
}

func (*MakeRecoveryKey) fingerprint() (kind uint8, about uint64) { return requestMakeRecoveryKey, 0 }

func (q *MakeRecoveryKey) macCount() uint32 { return q.MACs }

// SendTwoStep sends a code of four digits. The code is computed when it is delivered.
type SendTwoStep struct {
	Phone string `cbor:"1,keyasint,omitempty"` // empty: the first phone
	Voice bool   `cbor:"2,keyasint,omitempty"`
}

func (*SendTwoStep) operationName() string { return "send-two-step-code" }

func (q *SendTwoStep) validate(v *validation) { v.checkText("phone", q.Phone, 0, MaxID) }

func (q *SendTwoStep) fingerprint() (kind uint8, about uint64) {
	return requestSendTwoStep, digest(q.Phone)
}

func (*SendTwoStep) decidesAnyName() {}

// VerifyTwoStep is one attempt with the code that was sent, or with the recovery key. The command doesn't have
// the code or the key.
type VerifyTwoStep struct {
	// Code is the number of the code that was evaluated; 0: there was none.
	Code      uint32 `cbor:"1,keyasint,omitempty"`
	Evaluated bool   `cbor:"2,keyasint,omitempty"`
	Matched   bool   `cbor:"3,keyasint,omitempty"`
	// Recovery says that a recovery key was typed, and Key is its MAC. The MAC is empty if the node saw that the
	// account was locked or the request was answered, and asked no module. If neither is true after all, the outcome is
	// Stale. Each attempt costs one MAC.
	Recovery bool   `cbor:"4,keyasint,omitempty"`
	Key      []byte `cbor:"5,keyasint,omitempty"`
	MACs     uint32 `cbor:"6,keyasint,omitempty"`

	Pepper uint32 `cbor:"120,keyasint,omitempty"` // the version of the pepper; 0: the first
}

func (q *VerifyTwoStep) operationName() string {
	if q.Recovery {
		return "verify-recovery-key"
	}
	return "verify-two-step"
}

func (q *VerifyTwoStep) validate(v *validation) {
	v.check(!q.Recovery || q.Code == 0 && !q.Evaluated, "code", "can't be combined with a recovery key")
	v.check(!q.Matched || q.Evaluated && q.Code != 0, "matched", "is set, but nothing was compared")
	v.check(len(q.Key) == 0 || q.Recovery && len(q.Key) == MACSize, "recovery key", "its MAC must have 32 bytes")
}

func (q *VerifyTwoStep) fingerprint() (kind uint8, about uint64) {
	return requestVerifyTwoStep, digest(q.operationName())
}

func (q *VerifyTwoStep) macCount() uint32 { return q.MACs }

func (*VerifyTwoStep) decidesAnyName() {}
