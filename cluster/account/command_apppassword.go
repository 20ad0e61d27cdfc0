package account

import "strconv"

// CreateAppPassword adds an app password. The core sets its Added, LastUsed and LastFrom. The MAC is empty if the node
// expected the policy to refuse, and so didn't compute it. If the policy allows it after all, the outcome is Stale, and
// the node tries again.
type CreateAppPassword struct {
	Password AppPassword `cbor:"1,keyasint"`
	MACs     uint32      `cbor:"2,keyasint,omitempty"`
	SignIn   string      `cbor:"3,keyasint,omitempty"` // verified recently, if the account is protected
}

func (*CreateAppPassword) operationName() string { return "create-app-password" }

func (q *CreateAppPassword) validate(v *validation) {
	password := &q.Password
	password.validate(v)
	v.check(len(password.MAC) == 0 || len(password.MAC) == MACSize, "app password", "its MAC must have 32 bytes")
	v.checkText("sign-in", q.SignIn, 0, MaxID)
	v.check(password.Added == 0 && password.LastUsed == 0 && password.LastFrom == "", "app password",
		"is new, so its times and usage fields must be empty")
}

func (q *CreateAppPassword) fingerprint() (kind uint8, about uint64) {
	password := &q.Password
	return requestCreateAppPassword,
		digest(password.Label, password.Service, password.Network, strconv.FormatInt(int64(password.Expires), 10))
}

func (q *CreateAppPassword) macCount() uint32 { return q.MACs }

// RevokeAppPassword revokes one app password, or all of them.
type RevokeAppPassword struct {
	ID string `cbor:"1,keyasint,omitempty"` // empty: all
}

func (*RevokeAppPassword) operationName() string { return "revoke-app-password" }

func (q *RevokeAppPassword) validate(v *validation) { v.checkText("app password", q.ID, 0, MaxID) }

func (q *RevokeAppPassword) fingerprint() (kind uint8, about uint64) {
	return requestRevokeAppPassword, digest(q.ID)
}

// VerifyAppPassword is one attempt to sign in with an app password. The node computes one MAC for each key version in
// State.AppPasswordPeppers, however many app passwords the account has.
type VerifyAppPassword struct {
	// MAC of what was typed. It is empty if the node saw that the account was locked or the request was answered, and
	// asked no module. If neither is true after all, the outcome is Stale.
	MAC     []byte `cbor:"1,keyasint,omitempty"`
	Service string `cbor:"2,keyasint,omitempty"` // the service that is being opened; empty: not known
	Source  string `cbor:"3,keyasint,omitempty"` // the application's address; empty: not known
	MACs    uint32 `cbor:"4,keyasint,omitempty"`
}

func (*VerifyAppPassword) operationName() string { return "verify-app-password" }

func (q *VerifyAppPassword) validate(v *validation) {
	v.check(len(q.MAC) == 0 || len(q.MAC) == MACSize, "MAC", "must have 32 bytes")
	v.checkText("service", q.Service, 0, MaxID)
	v.check(q.Source == "" || isCanonicalAddress(q.Source), "source", "must be an IP address in canonical form")
}

func (q *VerifyAppPassword) fingerprint() (kind uint8, about uint64) {
	return requestVerifyAppPassword, digest(q.Service, q.Source)
}

func (q *VerifyAppPassword) macCount() uint32 { return q.MACs }

func (*VerifyAppPassword) decidesAnyName() {}
