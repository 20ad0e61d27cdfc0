package account

import (
	"slices"

	"strongroom.internal/cluster/internal/webauthn"
)

// AddPasskey adds the passkey that a browser has created. If the account has it already, the outcome is Exists, with its id.
type AddPasskey struct {
	ID          string `cbor:"1,keyasint"`
	Name        string `cbor:"2,keyasint,omitempty"`
	Challenge   string `cbor:"3,keyasint"` // the sign-in whose challenge the browser got
	ClientData  []byte `cbor:"4,keyasint,omitempty"`
	Attestation []byte `cbor:"5,keyasint,omitempty"`
	SignIn      string `cbor:"6,keyasint,omitempty"` // SignIn and Invitation are as in Enrol
	Invitation  string `cbor:"7,keyasint,omitempty"`
	// Transports are those that the browser has named.
	Transports Transports `cbor:"8,keyasint,omitempty"`
}

func (*AddPasskey) operationName() string { return "add-passkey" }

func (q *AddPasskey) validate(v *validation) {
	v.checkText("passkey", q.ID, 1, MaxID)
	v.checkText("name", q.Name, 0, MaxText)
	v.checkText("challenge", q.Challenge, 1, MaxID)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
	v.checkText("invitation", q.Invitation, 0, maxInvitation)
	v.check(len(q.ClientData) <= webauthn.MaxClientData, "clientDataJSON", "must have at most 2048 bytes")
	v.check(len(q.Attestation) <= webauthn.MaxAttestation, "attestationObject", "must have at most 16384 bytes")
}

func (q *AddPasskey) fingerprint() (kind uint8, about uint64) {
	return requestAddPasskey, digest(q.Name, q.Challenge, string(q.ClientData), string(q.Attestation))
}

// VerifyPasskey finishes a sign-in with the assertion of a passkey. Every node checks the signature.
type VerifyPasskey struct {
	SignIn            string `cbor:"1,keyasint"`
	Handle            []byte `cbor:"2,keyasint,omitempty"`
	User              []byte `cbor:"3,keyasint,omitempty"` // the user handle; empty: the authenticator gave none
	ClientData        []byte `cbor:"4,keyasint,omitempty"`
	AuthenticatorData []byte `cbor:"5,keyasint,omitempty"`
	Signature         []byte `cbor:"6,keyasint,omitempty"`
}

func (*VerifyPasskey) operationName() string { return "verify-passkey" }

func (q *VerifyPasskey) validate(v *validation) {
	v.checkText("sign-in", q.SignIn, 1, MaxID)
	v.check(len(q.Handle) <= webauthn.MaxID, "id", "must have at most 1023 bytes")
	v.check(len(q.User) <= MaxUserHandle, "userHandle", "must have at most 64 bytes")
	v.check(len(q.ClientData) <= webauthn.MaxClientData, "clientDataJSON", "must have at most 2048 bytes")
	v.check(len(q.AuthenticatorData) <= webauthn.MaxAuthenticatorData, "authenticatorData", "must have at most 4096 bytes")
	v.check(len(q.Signature) <= webauthn.MaxSignature, "signature", "must have at most 512 bytes")
}

func (q *VerifyPasskey) fingerprint() (kind uint8, about uint64) {
	return requestVerifyPasskey, digest(q.SignIn, string(q.Handle), string(q.User), string(q.ClientData), string(q.AuthenticatorData),
		string(q.Signature))
}

func (*VerifyPasskey) decidesAnyName() {}

// SetKeysOnly turns keys-only mode, in which the account accepts nothing but passkeys, on or off. Both need the
// signature of a passkey, whatever policy says.
type SetKeysOnly struct {
	On     bool   `cbor:"1,keyasint,omitempty"`
	SignIn string `cbor:"2,keyasint,omitempty"`
}

func (q *SetKeysOnly) operationName() string {
	if q.On {
		return "turn-on-keys-only"
	}
	return "turn-off-keys-only"
}

func (q *SetKeysOnly) validate(v *validation) { v.checkText("sign-in", q.SignIn, 0, MaxID) }

func (q *SetKeysOnly) fingerprint() (kind uint8, about uint64) {
	return requestSetKeysOnly, digest(q.operationName())
}

// ChallengeRequest holds what the front-end contributes to a WebAuthn challenge.
type ChallengeRequest struct {
	Random []byte `cbor:"1,keyasint,omitempty"`
	// Action and Subject are the one change that the signature allows: see Command.changeToSign. Empty: none is named.
	Action  string `cbor:"2,keyasint,omitempty"`
	Subject string `cbor:"3,keyasint,omitempty"`
	// Origin is the only web origin from which a response is accepted. If it is empty, any origin in the policy is.
	Origin string `cbor:"4,keyasint,omitempty"`
}

// Actions that a passkey can sign for. They are hashed into challenges: never change one.
const (
	actionAddPasskey  = "add_passkey"
	actionRemove      = "remove_credential"
	actionKeysOnlyOn  = "keys_only_on"
	actionKeysOnlyOff = "keys_only_off"
	actionDelete      = "delete_account"
	actionDismiss     = "dismiss_warnings" // from levelDismissals on
)

func (q *ChallengeRequest) validate(v *validation, purpose Purpose) {
	v.check(len(q.Random) == 0 || len(q.Random) >= MinChallenge && len(q.Random) <= MaxChallenge, "random", "must have 16 to 64 bytes")
	actions := []string{
		actionAddPasskey, actionRemove, actionKeysOnlyOn, actionKeysOnlyOff, actionDelete, actionDismiss,
	}
	known := slices.Contains(actions, q.Action)
	v.check(known && purpose == ForChange || q.Action == "" && q.Subject == "", "change",
		"must be a known action, in a sign-in with the purpose change")
	v.checkText("origin", q.Origin, 0, MaxOrigin)
	v.checkText("change", q.Subject, 0, MaxPasskeys*(MaxID+1))
}
