package server

import (
	"time"

	"strongroom.internal/api/wire"
)

// example is a request and its answer, for the documentation.
type example struct{ request, answer any }

const (
	exampleSignInID = "mfzgk5dfon2gs3th.kq3vw7xd2hn5tc4y"
	examplePermit   = "permit.oQKkARsAAAGZ"
	exampleMark     = "mark.3q2-7wAAAAEAAAAAAAAAAAAAAAABAA"
)

var exampleTime = time.Date(2026, 7, 1, 9, 0, 0, 0, time.UTC)

func exampleAllowedSignIn() *wire.SignIn {
	return &wire.SignIn{
		ID: "mfzgk5dfon2gs3th", State: wire.SignInAllowed, Purpose: wire.PurposeDevice, Protection: wire.ProtectionTwoFactor,
		Nonce:   []byte("\xaf\xb5\xd0\x7a\xd6\x5b\x52\xc1\xef\xef\xca\x9a\x03\x3e\xb6\x66"),
		Device:  &wire.Device{Kind: "computer", Name: "Alice's new Mac", Platform: "macOS", SystemVersion: "26.1"},
		Place:   &wire.Place{Label: "Zürich, Switzerland", Latitude: 47.4, Longitude: 8.5, AccuracyKM: 50, Approximate: true},
		Devices: true, Phones: []wire.PhoneChoice{{ID: "k2v5qhxn7ayd3wcr", Masked: "•••• •• 67"}},
		BegunAt: exampleTime, ExpiresAt: exampleTime.Add(10 * time.Minute),
	}
}

// examples of the operations, by their names.
var examples = map[string][]example{
	"begin-sign-in": {{wire.NewSignIn{Mark: new("")}, &wire.SignIn{
		Mark: exampleMark, ID: exampleSignInID, State: wire.SignInOpen, Purpose: wire.PurposeBrowser,
		Protection: wire.ProtectionOff, Phones: []wire.PhoneChoice{{ID: "k2v5qhxn7ayd3wcr", Masked: "•••• •• 67"}},
		BegunAt: exampleTime,
	}}},
	"get-sign-in": {{nil, exampleAllowedSignIn()}},
	"decide-sign-in": {{wire.Decision{Decision: wire.Allow, Signed: &wire.Signed{
		By: "c4tq7m2zyh5wn8kd", TimeMS: exampleTime.UnixMilli(), Signature: []byte("the signature, ASN.1 DER"),
	}}, nil}},
	"add-credential": {{
		wire.NewCredential{Name: "alice", Authenticator: &wire.Authenticator{Issuer: "ACME"}},
		&wire.Answer{Outcome: wire.Done, Entry: 4701, Issued: &wire.Issued{
			Credential: "c4tq7m2zyh5wn8kd", URI: wire.NewSecret("otpauth://totp/ACME:alice?issuer=ACME&secret=SEED"),
		}},
	}, {
		wire.NewCredential{Phone: &wire.Phone{Number: wire.NewSecret("+41445550167"), Channel: wire.ChannelText}},
		&wire.Answer{Outcome: wire.Sent, Entry: 4702, Issued: &wire.Issued{Credential: "k2v5qhxn7ayd3wcr"}},
	}},
	"confirm-credential": {{
		wire.Confirmation{Code: wire.NewSecret("392886")},
		&wire.Answer{Outcome: wire.Done, Permit: wire.NewSecret(examplePermit), Mark: exampleMark, Entry: 4703},
	}},
	"send-code": {{
		wire.CodeRequest{SignIn: exampleSignInID, Phone: "k2v5qhxn7ayd3wcr"},
		&wire.Answer{Outcome: wire.Sent, Entry: 4710},
	}},
	"verify": {{
		wire.Verification{Code: wire.NewSecret("392886"), SignIn: exampleSignInID},
		&wire.Answer{Outcome: wire.Accepted, Permit: wire.NewSecret(examplePermit), Mark: exampleMark, Entry: 4711},
	}},
}
