package account

// MakeBackupCodes gives the account a set of backup codes, in place of the old one. It always needs a fresh second factor.
type MakeBackupCodes struct {
	Codes  [][]byte `cbor:"1,keyasint"` // their MACs
	SignIn string   `cbor:"2,keyasint,omitempty"`
	MACs   uint32   `cbor:"3,keyasint,omitempty"`

	Pepper uint32 `cbor:"120,keyasint,omitempty"` // the version of the pepper; 0: the first
}

func (*MakeBackupCodes) operationName() string { return "make-backup-codes" }

func (q *MakeBackupCodes) validate(v *validation) {
	v.check(len(q.Codes) > 0, "backup codes", "missing")
	(&BackupCodes{Left: q.Codes}).validate(v)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (*MakeBackupCodes) fingerprint() (kind uint8, about uint64) { return requestMakeBackupCodes, 0 }

func (q *MakeBackupCodes) macCount() uint32 { return q.MACs }

// VerifyBackupCode is one attempt with a backup code or a code of a temporary pass (see Pass). If it names a sign-in, a
// right code finishes that sign-in. Every node makes the comparison itself.
type VerifyBackupCode struct {
	MAC    []byte `cbor:"1,keyasint"`
	SignIn string `cbor:"2,keyasint,omitempty"`
	MACs   uint32 `cbor:"3,keyasint,omitempty"`
	// PassAdded is Pass.Added of the temporary pass that the node saw, or 0 if it saw none. PassProof is set if the
	// code belongs to that pass.
	PassAdded Time   `cbor:"4,keyasint,omitempty"`
	PassProof []byte `cbor:"5,keyasint,omitempty"`

	Pepper uint32 `cbor:"120,keyasint,omitempty"` // the version of the pepper; 0: the first
}

func (*VerifyBackupCode) operationName() string { return "verify-backup-code" }

func (q *VerifyBackupCode) validate(v *validation) {
	v.check(len(q.MAC) == MACSize, "MAC", "must have 32 bytes")
	v.check(len(q.PassProof) == 0 || len(q.PassProof) == MACSize, "pass", "its proof must have 32 bytes")
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (q *VerifyBackupCode) fingerprint() (kind uint8, about uint64) {
	return requestVerifyBackupCode, digest(q.SignIn, string(q.MAC))
}

func (q *VerifyBackupCode) macCount() uint32 { return q.MACs }

func (*VerifyBackupCode) decidesAnyName() {}
