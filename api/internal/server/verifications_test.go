package server

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"maps"
	"strconv"
	"sync"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

// Only a tenant that wants to know is told a spent code from a wrong one: by the answer, and by its receipt.
func TestACodeWorksOnce(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	raw, err := o.rig.LogPolicy(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	policy, err := audit.ParsePolicy(raw)
	if err != nil {
		t.Fatal(err)
	}
	right := o.code(0)
	verify := func(code wire.Secret, want string, proved bool) {
		t.Helper()
		answer := expect(t, want)(o.Verify(t.Context(), o.name, wire.Verification{Code: code, Receipt: true}))
		if !proved {
			if answer.Receipt != "" {
				t.Errorf("%s has the receipt %q", want, answer.Receipt)
			}
			return
		}
		r, err := audit.VerifyReceipt(policy, []byte(answer.Receipt))
		if err != nil || r.Entry.Index != answer.Entry || r.Entry.Outcome != want {
			t.Errorf("%s has a receipt of %+v, %v", want, r, err)
		}
	}
	verify(right, wire.Accepted, true)
	verify(right, wire.Wrong, false)
	verify(wrong(right), wire.Wrong, false)
	o.policy(t, wire.Policy{TellSpent: true})
	verify(right, wire.Spent, true)
	verify(wrong(right), wire.Wrong, true)
	if a := o.account(t); a.Failures != 2 { // each text counts once
		t.Errorf("the account has %d failures, want 2", a.Failures)
	}
	certificate, err := x509.ParseCertificate(o.credential(t, o.device).Device.Certificate)
	if err != nil || certificate.URIs[0].Path != "/tenant/"+o.tenant+"/device/"+o.device {
		t.Errorf("the certificate of the device is %+v, %v", certificate, err)
	}
}

func TestANameWithoutAnAccountIsLockedLikeAnother(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	for attempt := 1; ; attempt++ {
		guess := wire.Verification{Code: wire.NewSecret(strconv.Itoa(1_000_000 + attempt))}
		real, err := o.Verify(t.Context(), o.name, guess)
		if err != nil {
			t.Fatal(err)
		}
		expect(t, real.Outcome)(o.Verify(t.Context(), "nobody", guess))
		if real.Outcome == wire.Locked {
			break
		}
		if real.Outcome != wire.Wrong || attempt > 33 {
			t.Fatalf("attempt %d: %+v", attempt, real)
		}
	}
	_, err := o.GetAccount(t.Context(), "nobody")
	problem(t, err, "not-found")
}

// A field that a proof can't honour is refused: the front-end may rely on it.
func TestFieldsGoWithTheirProof(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	phone := o.phone(t.Context(), t, "+14155550132")
	x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{})
	if err != nil {
		t.Fatal(err)
	}
	text := wire.NewSecret("a text that proves nothing")
	for field, r := range map[string]wire.Verification{
		"service":    {Code: o.code(0), Service: "imap"},
		"address":    {Code: o.code(0), Address: "192.0.2.7"},
		"browser":    {Code: o.code(0), Browser: text},
		"trust":      {Code: o.code(0), SignIn: x.ID, Trust: &wire.NewCredential{Browser: text, RecoveryKey: true}},
		"credential": {AppPassword: text, Credential: o.device},
		"sign_in":    {PasswordAndCode: text, SignIn: x.ID},
		"body":       {Code: o.code(0), AppPassword: text},
	} {
		_, err := o.Verify(t.Context(), o.name, r)
		var p *wire.Problem
		if !errors.As(err, &p) || !p.Named("invalid") || p.Errors[0].Field != field {
			t.Errorf("%s: %v", field, err)
		}
	}
	password := func(code wire.Secret) wire.Secret { return wire.NewSecret("a password" + code.Reveal()) }
	for _, r := range []wire.Verification{
		{Code: o.code(-1), SignIn: x.ID}, {Code: o.code(-1)}, {PasswordAndCode: password(o.code(-1))},
	} {
		r.Credential = phone
		expect(t, wire.Wrong)(o.Verify(t.Context(), o.name, r))
	}
	expect(t, wire.Done)(o.Verify(t.Context(), o.name,
		wire.Verification{PasswordAndCode: password(o.code(-1)), Credential: o.device}))
	expect(t, wire.Accepted)(o.Verify(t.Context(), o.name,
		wire.Verification{Code: o.code(0), SignIn: x.ID, Credential: o.device}))
}

// behind is the engine of a node that was cut off. It gives old records until the node has caught up.
type behind struct {
	engine.Engine
	mu   sync.Mutex        // guards what follows
	seen map[string][]byte // by Get
	old  map[string][]byte
}

func (b *behind) Get(key []byte) ([]byte, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if value, is := b.old[string(key)]; is {
		return value, nil
	}
	value, err := b.Engine.Get(key)
	b.seen[string(key)] = bytes.Clone(value)
	return value, err
}

func (b *behind) WaitApplied(ctx context.Context, position uint64) error {
	if position > 0 {
		b.mu.Lock()
		b.old = nil
		b.mu.Unlock()
	}
	return b.Engine.WaitApplied(ctx, position)
}

// cutOff does something that the node doesn't see until it has caught up.
func (b *behind) cutOff(do func()) {
	b.mu.Lock()
	old := maps.Clone(b.seen)
	b.mu.Unlock()
	do()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.old = old
}

func TestARetryIsAcceptedAtANodeThatDoesNotKnowTheSignInYet(t *testing.T) {
	var b *behind
	o := newRigWith(t, func(c *node.Config) {
		b = &behind{Engine: c.Engine, seen: map[string][]byte{}}
		c.Engine = b
	}).owner(t, wire.Policy{OpenEnrolment: true})
	ctx, proof := client.WithIdempotencyKey(t.Context(), "the-same-for-both"), wire.Verification{Code: o.code(0)}
	b.cutOff(func() {
		x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{})
		if err != nil {
			t.Fatal(err)
		}
		proof.SignIn = x.ID
		expect(t, wire.Accepted)(o.Verify(ctx, o.name, proof))
	})
	expect(t, wire.Accepted)(o.Verify(ctx, o.name, proof))
}

// A node compares a code with what it knows of the account. If that is old, a right code is right all the same.
func TestACodeIsRightThoughTheNodeIsBehind(t *testing.T) {
	var b *behind
	o := newRigWith(t, func(c *node.Config) {
		b = &behind{Engine: c.Engine, seen: map[string][]byte{}}
		c.Engine = b
	}).owner(t, wire.Policy{OpenEnrolment: true, AllowImport: true, SendCooldownSeconds: 1})
	add := func(k wire.NewCredential) *wire.Issued {
		t.Helper()
		answer, err := o.AddCredential(t.Context(), o.name, k)
		if err != nil {
			t.Fatal(err)
		}
		return answer.Issued
	}
	enter := func(code, signIn string) {
		t.Helper()
		expect(t, wire.Accepted)(o.Verify(t.Context(), o.name, wire.Verification{Code: wire.NewSecret(code), SignIn: signIn}))
	}
	phone := o.phone(t.Context(), t, "+14155550132")

	add(wire.NewCredential{Authenticator: &wire.Authenticator{
		URI: wire.NewSecret("otpauth://hotp/Example:alice?counter=0&secret=GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"),
	}})
	codes := []string{ // RFC 4226, Appendix D
		"755224", "287082", "359152", "969429", "338314", "254676", "287922", "162583", "399871", "520489",
	}
	b.cutOff(func() { // for longer than the node looks ahead
		for _, code := range codes[:9] {
			enter(code, "")
		}
	})
	enter(codes[9], "")

	var seed *device.Seed
	b.cutOff(func() {
		key, new := newDevice(t)
		seed = openSeed(t, key, add(wire.NewCredential{Device: &new}).Binding)
	})
	code, _ := seed.Code(o.rig.Now())
	enter(code, "")

	var signIn string
	b.cutOff(func() {
		x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{})
		if err != nil {
			t.Fatal(err)
		}
		nodetest.Eventually(t, func() error { // the phone may have had a code a moment ago
			answer, err := o.SendCode(t.Context(), o.name, wire.CodeRequest{SignIn: x.ID, Phone: phone})
			if err == nil && answer.Outcome != wire.Sent {
				err = errors.New(answer.Outcome)
			}
			return err
		})
		signIn, code = x.ID, o.sent(t, x.ID, phone).Reveal()
	})
	enter(code, signIn)
}
