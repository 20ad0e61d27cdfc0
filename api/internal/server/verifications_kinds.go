package server

import (
	"context"
	"slices"

	"strongroom.internal/api/wire"
)

// proofKind describes one kind of proof that a wire.Verification can have.
type proofKind struct {
	field  string                        // the request's field that has the proof
	isIn   func(*wire.Verification) bool // reports whether a request has this kind of proof
	extras []string                      // the names of the other fields that may go with it; see listExtraFields

	// validate is an optional check of the request. It runs after the checks that all kinds share.
	validate func(*wire.Verification) error

	verify         proofVerifier
	verifyInSignIn proofVerifier // if set, it replaces verify for a request with sign_in

	// method is the answer's method if the proof is accepted. If it is empty, the verifier sets the method.
	method string
}

// proofVerifier checks the proof in a request, and returns the answer.
type proofVerifier func(*API, context.Context, *call, *wire.Verification) (*wire.Answer, error)

// proofKinds has a row for each kind of proof. A request must match exactly one row, so the order decides nothing but
// the order of the fields in an error message.
var proofKinds = []proofKind{
	{
		field:          "code",
		isIn:           func(r *wire.Verification) bool { return !r.Code.IsZero() && !isTwoStepCode(r.Code) },
		extras:         []string{"credential", "sign_in", "trust", "remember"},
		verify:         (*API).verifyCode,
		verifyInSignIn: (*API).finishSignIn,
	},
	{
		field:          "code",
		isIn:           func(r *wire.Verification) bool { return isTwoStepCode(r.Code) },
		extras:         []string{"credential", "sign_in", "trust", "remember"},
		validate:       refuseCredentialWithTwoStepCode,
		verify:         (*API).verifyTwoStepCode,
		verifyInSignIn: (*API).finishSignIn, // refuses it as too short
		method:         wire.MethodPhone,
	},
	{
		field:  "passkey",
		isIn:   func(r *wire.Verification) bool { return r.Passkey != "" },
		extras: []string{"sign_in", "trust", "remember"},
		verify: (*API).verifyPasskey,
		method: wire.MethodPasskey,
	},
	{
		field:  "password_and_code",
		isIn:   func(r *wire.Verification) bool { return !r.PasswordAndCode.IsZero() },
		extras: []string{"credential"},
		verify: (*API).verifyPasswordAndCode,
	},
	{
		field:          "signed",
		isIn:           func(r *wire.Verification) bool { return r.Signed != nil },
		extras:         []string{"sign_in"},
		verify:         (*API).verifyDevice,
		verifyInSignIn: (*API).grantPasswordReset,
		method:         wire.MethodDeviceSignature,
	},
	{
		field:  "browser_token",
		isIn:   func(r *wire.Verification) bool { return !r.BrowserToken.IsZero() },
		extras: []string{"browser"},
		verify: (*API).verifyBrowser,
		method: wire.MethodBrowserToken,
	},
	{
		field:  "app_password",
		isIn:   func(r *wire.Verification) bool { return !r.AppPassword.IsZero() },
		extras: []string{"service", "address"},
		verify: (*API).verifyAppPassword,
		method: wire.MethodAppPassword,
	},
	{
		field:  "backup_code",
		isIn:   func(r *wire.Verification) bool { return !r.BackupCode.IsZero() },
		extras: []string{"sign_in", "trust", "remember"},
		verify: (*API).verifyBackupCode,
	},
	{
		field:  "recovery_key",
		isIn:   func(r *wire.Verification) bool { return !r.RecoveryKey.IsZero() },
		verify: (*API).verifyRecoveryKey,
		method: wire.MethodRecoveryKey,
	},
	{
		field:          "text_proof",
		isIn:           func(r *wire.Verification) bool { return r.TextProof != nil },
		extras:         []string{"sign_in", "trust"},
		verify:         (*API).refuseTextProofWithoutSignIn,
		verifyInSignIn: (*API).finishSignIn,
	},
	{
		field:  "ticket",
		isIn:   func(r *wire.Verification) bool { return r.Ticket != nil },
		verify: (*API).spendTicket,
	},
	{
		field:  "waiver",
		isIn:   func(r *wire.Verification) bool { return r.Waiver != nil },
		verify: (*API).waiveSignIn,
	},
}

// listExtraFields returns the fields of a request that go with only some kinds of proof. The field receipt goes with all.
func listExtraFields(r *wire.Verification) []extraField {
	return []extraField{
		{"credential", r.Credential != ""},
		{"sign_in", r.SignIn != ""},
		{"trust", r.Trust != nil},
		{"remember", r.Remember},
		{"browser", !r.Browser.IsZero()},
		{"service", r.Service != ""},
		{"address", r.Address != ""},
	}
}

// findProofKind returns the kind of a request's proof. The request must have exactly one, and its code must be normalized.
func findProofKind(r *wire.Verification) (*proofKind, error) {
	var found []*proofKind
	for i := range proofKinds {
		if proofKinds[i].isIn(r) {
			found = append(found, &proofKinds[i])
		}
	}

	if len(found) != 1 {
		return nil, notExactlyOneError(joinFieldNames(listProofFields()))
	}
	return found[0], nil
}

// listProofFields returns the names of the fields that can have a proof.
func listProofFields() []string {
	var fields []string
	for _, kind := range proofKinds {
		if !slices.Contains(fields, kind.field) {
			fields = append(fields, kind.field)
		}
	}
	return fields
}

// validateFields accepts only fields that go with this kind of proof. A field that was ignored could make a proof look
// worth more than it is.
func (k *proofKind) validateFields(r *wire.Verification) error {
	if err := validateExtraFields(k.field, k.extras, listExtraFields(r)); err != nil {
		return err
	}

	switch {
	case r.Trust != nil && r.SignIn == "":
		return invalidField("trust", "needs sign_in")
	case r.Remember && (r.SignIn == "" || r.Trust != nil):
		return invalidField("remember", "needs sign_in, and can't be combined with trust")
	case r.Credential != "" && !isValidID(r.Credential):
		return invalidField("credential", idRule)
	case k.validate != nil:
		return k.validate(r)
	}
	return nil
}

// chooseVerifier returns the function that checks the proof in a request of this kind.
func (k *proofKind) chooseVerifier(r *wire.Verification) proofVerifier {
	if r.SignIn != "" && k.verifyInSignIn != nil {
		return k.verifyInSignIn
	}
	return k.verify
}

func refuseCredentialWithTwoStepCode(r *wire.Verification) error {
	if r.Credential != "" {
		return invalidField("credential", "can't be combined with a code of two-step verification")
	}
	return nil
}

func (*API) refuseTextProofWithoutSignIn(context.Context, *call, *wire.Verification) (*wire.Answer, error) {
	return nil, invalidField("text_proof", "needs sign_in")
}
