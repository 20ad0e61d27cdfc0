package server

import (
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
)

// makeVerification returns a request with the named fields, such as "code=1234 sign_in". A field without a value gets
// an arbitrary one.
func makeVerification(t *testing.T, fields string) *wire.Verification {
	t.Helper()
	var r wire.Verification
	for field := range strings.FieldsSeq(fields) {
		name, text, hasText := strings.Cut(field, "=")
		if !hasText {
			text = "123456"
		}

		index := slices.Index(listVerificationFields(), name)
		if index < 0 {
			t.Fatalf("a verification has no field %q", name)
		}
		switch value := reflect.ValueOf(&r).Elem().Field(index); value.Interface().(type) {
		case wire.Secret:
			value.Set(reflect.ValueOf(wire.NewSecret(text)))
		case string:
			value.SetString(text)
		case bool:
			value.SetBool(true)
		default:
			value.Set(reflect.New(value.Type().Elem()))
		}
	}
	return &r
}

// listVerificationFields returns the JSON names of the fields of wire.Verification.
func listVerificationFields() (names []string) {
	for field := range reflect.TypeFor[wire.Verification]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		names = append(names, name)
	}
	return names
}

func findAndValidateProofKind(r *wire.Verification) (*proofKind, error) {
	kind, err := findProofKind(r)
	if err != nil {
		return nil, err
	}
	return kind, kind.validateFields(r)
}

func nameOfVerifier(verify proofVerifier) string {
	name := runtime.FuncForPC(reflect.ValueOf(verify).Pointer()).Name()
	return name[strings.LastIndex(name, ".")+1:]
}

func TestProofKindsChooseTheVerifierAndTheMethod(t *testing.T) {
	for _, c := range []struct{ fields, verifier, method string }{
		{"code", "verifyCode", ""},
		{"code=123", "verifyCode", ""},
		{"code=12345", "verifyCode", ""},
		{"code credential receipt", "verifyCode", ""},
		{"code sign_in", "finishSignIn", ""},
		{"code=1234", "verifyTwoStepCode", wire.MethodPhone},
		{"code=abcd", "verifyTwoStepCode", wire.MethodPhone},
		{"code=1234 sign_in trust", "finishSignIn", wire.MethodPhone},
		{"passkey", "verifyPasskey", wire.MethodPasskey},
		{"passkey sign_in", "verifyPasskey", wire.MethodPasskey},
		{"password_and_code=1234", "verifyPasswordAndCode", ""},
		{"signed", "verifyDevice", wire.MethodDeviceSignature},
		{"signed sign_in", "grantPasswordReset", wire.MethodDeviceSignature},
		{"browser_token", "verifyBrowser", wire.MethodBrowserToken},
		{"app_password", "verifyAppPassword", wire.MethodAppPassword},
		{"backup_code", "verifyBackupCode", ""},
		{"backup_code sign_in", "verifyBackupCode", ""},
		{"recovery_key", "verifyRecoveryKey", wire.MethodRecoveryKey},
		{"text_proof", "refuseTextProofWithoutSignIn", ""},
		{"text_proof sign_in", "finishSignIn", ""},
		{"ticket", "spendTicket", ""},
		{"waiver", "waiveSignIn", ""},
	} {
		r := makeVerification(t, c.fields)
		kind, err := findAndValidateProofKind(r)
		if err != nil {
			t.Errorf("%s: %v", c.fields, err)
			continue
		}

		verifier := nameOfVerifier(kind.chooseVerifier(r))
		if verifier != c.verifier || kind.method != c.method {
			t.Errorf("%s: %s with the method %q, want %s with %q", c.fields, verifier, kind.method, c.verifier, c.method)
		}
	}
}

func TestProofKindsAllowOnlyTheirOwnExtraFields(t *testing.T) {
	for proof, allowed := range map[string]string{
		"code":              "credential sign_in trust",
		"code=1234":         "sign_in trust",
		"passkey":           "sign_in trust",
		"password_and_code": "credential",
		"signed":            "sign_in",
		"browser_token":     "browser",
		"app_password":      "service address",
		"backup_code":       "sign_in trust",
		"recovery_key":      "",
		"text_proof":        "sign_in trust",
		"ticket":            "",
		"waiver":            "",
	} {
		valid := proof + " receipt " + allowed
		if _, err := findAndValidateProofKind(makeVerification(t, valid)); err != nil {
			t.Errorf("%s: %v", valid, err)
		}

		for _, field := range listVerificationFields() {
			isPresent := slices.Contains(strings.Fields(valid), field) || strings.HasPrefix(proof, field+"=")
			_, err := findAndValidateProofKind(makeVerification(t, valid+" "+field))
			if !isPresent && err == nil {
				t.Errorf("%s is accepted with %s", field, proof)
			}
		}
	}
}

func TestProofKindsExplainARefusal(t *testing.T) {
	const exactlyOne = "must have exactly one of code, passkey, password_and_code, signed, browser_token, " +
		"app_password, backup_code, recovery_key, text_proof, ticket and waiver"

	for _, c := range []struct{ fields, field, reason string }{
		{"", "body", exactlyOne},
		{"sign_in trust", "body", exactlyOne},
		{"code passkey", "body", exactlyOne},
		{"code=1234 recovery_key service", "body", exactlyOne},
		{"code address service", "service", "can't be combined with code"},
		{"signed trust", "trust", "can't be combined with signed"},
		{"code trust credential=!", "trust", "needs sign_in"},
		{"code credential=!", "credential", idRule},
		{"code=1234 credential", "credential", "can't be combined with a code of two-step verification"},
		{"code=1234 credential=!", "credential", idRule},
		{"code=1234 credential trust", "trust", "needs sign_in"},
		{"code=1234 credential browser", "browser", "can't be combined with code"},
	} {
		_, err := findAndValidateProofKind(makeVerification(t, c.fields))
		if want := invalidField(c.field, c.reason); !reflect.DeepEqual(err, want) {
			t.Errorf("%q: %v, want %v", c.fields, err, want)
		}
	}
}

// A field that the table doesn't know would be ignored, whichever proof it comes with.
func TestProofKindsKnowEveryFieldOfAVerification(t *testing.T) {
	for _, field := range listVerificationFields() {
		if field == "receipt" { // goes with every proof
			continue
		}

		r := makeVerification(t, field)
		isProof := slices.ContainsFunc(proofKinds, func(k proofKind) bool { return k.field == field && k.isIn(r) })
		isAllowed := slices.ContainsFunc(proofKinds, func(k proofKind) bool { return slices.Contains(k.extras, field) })
		isExtra := isAllowed && slices.Contains(listExtraFields(r), extraField{field, true})
		if isProof == isExtra {
			t.Errorf("%s needs either a row in proofKinds, or a place in listExtraFields and in a row's extras", field)
		}
	}
}
