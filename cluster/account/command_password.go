package account

import "strconv"

// ChangePassword reports that the account's password was changed. That revokes the app passwords, and invalidates
// earlier sign-ins and second-factor proofs, because they were obtained with the old password.
type ChangePassword struct {
	// Security says that somebody else may have had the password. Then all browsers and devices lose their trust,
	// except the device at hand. From feature level 4 on, authenticators and backup codes are suspended.
	Security bool   `cbor:"1,keyasint,omitempty"`
	Device   string `cbor:"2,keyasint,omitempty"` // the device or authenticator at hand, if it is one of the account's
	SignIn   string `cbor:"3,keyasint,omitempty"` // the verified sign-in at hand, which stays valid for other changes
	// PasswordMark replaces that of the sessions which SignIn has opened. Otherwise, their front-end would end them.
	PasswordMark string `cbor:"4,keyasint,omitempty"`
	// FollowsReset says that the same request has redeemed the grant for a new password, which takes the place of a
	// step-up. It needs levelEnforcedStepUps.
	FollowsReset bool `cbor:"5,keyasint,omitempty"`
}

func (q *ChangePassword) operationName() string {
	if q.Security {
		return "change-password-for-security"
	}
	return "change-password"
}

func (q *ChangePassword) validate(v *validation) {
	v.checkText("device", q.Device, 0, MaxID)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
	v.checkText("password mark", q.PasswordMark, 0, MaxPasswordMark)
}

func (q *ChangePassword) fingerprint() (kind uint8, about uint64) {
	if q.PasswordMark != "" {
		return requestChangePassword, digest(q.operationName(), q.Device, q.SignIn, q.PasswordMark)
	}
	return requestChangePassword, digest(q.operationName(), q.Device, q.SignIn)
}

// ResetPassword asks for a single-use grant to set a new password, in a sign-in that was begun for this purpose. It
// needs one of two proofs: a signature of the trusted device on which the person signs in or, if the policy allows it,
// a code that has verified the sign-in.
type ResetPassword struct {
	SignIn string `cbor:"1,keyasint"`
	Device string `cbor:"2,keyasint,omitempty"` // empty: it was verified by a code
	// Present says that the owner unlocked the device for this. It is signed.
	Present   bool   `cbor:"3,keyasint,omitempty"`
	Time      Time   `cbor:"4,keyasint,omitempty"` // of the device's clock, as it was signed; nothing depends on it
	Signature []byte `cbor:"5,keyasint,omitempty"`
	Random    []byte `cbor:"6,keyasint"` // 16 random bytes for the grant
}

func (*ResetPassword) operationName() string { return "grant-password-reset" }

func (q *ResetPassword) validate(v *validation) {
	v.checkText("sign-in", q.SignIn, 1, MaxID)
	v.checkText("device", q.Device, 0, MaxID)
	v.check(len(q.Random) == GrantSize, "grant", "must have 16 bytes")
	if q.Device == "" {
		v.check(!q.Present && q.Time == 0 && len(q.Signature) == 0, "signature", "must be given together with a device")
		return
	}
	v.checkSignature(q.Time, q.Signature)
}

func (q *ResetPassword) signatureDigest() uint64 {
	if q.Device == "" {
		return 0
	}
	return digestSignature(q.Time, q.Signature, strconv.FormatBool(q.Present))
}

func (q *ResetPassword) fingerprint() (kind uint8, about uint64) {
	return requestResetPassword, digest(q.SignIn, q.Device)
}

func (*ResetPassword) decidesAnyName() {}
