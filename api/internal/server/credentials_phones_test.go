package server

import (
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
)

func TestAPhoneIsConfirmedByTheCodeThatIsSentToIt(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	new := wire.NewCredential{Name: "Home", Phone: &wire.Phone{
		Number:  wire.NewSecret("+41445550167"),
		Channel: wire.ChannelText,
	}}
	_, err := o.AddCredential(t.Context(), o.name, new)
	problem(t, err, "step-up")
	proved := o.proved(t.Context(), t)
	ctx := client.WithIdempotencyKey(proved, "once")
	answer, err := o.AddCredential(ctx, o.name, new)
	if err != nil || answer.Outcome != wire.Sent {
		t.Fatalf("%+v, %v", answer, err)
	}
	id := answer.Issued.Credential
	if again, err := o.AddCredential(ctx, o.name, new); err != nil || again.Outcome != wire.Sent ||
		again.Issued.Credential != id {
		t.Errorf("the same request again: %+v, %v", again, err)
	}
	if soon, err := o.AddCredential(proved, o.name, new); err != nil || soon.Outcome != wire.TooSoon ||
		soon.RetryAt.IsZero() ||
		soon.Issued.Credential != id {
		t.Errorf("another request: %+v, %v; want the same phone, and to wait", soon, err)
	}
	if soon, err := o.SendCode(t.Context(), o.name, wire.CodeRequest{Phone: id}); err != nil ||
		soon.Outcome != wire.TooSoon {
		t.Errorf("another code: %+v, %v", soon, err)
	}
	if k := o.credential(t, id); k.State != wire.StatePending || k.Phone.Masked != "•••• •• 67" {
		t.Errorf("before: %+v", k)
	}
	code := o.sent(t, "", id)
	for _, x := range []struct {
		code wire.Secret
		want string
	}{{wrong(code), wire.Wrong}, {code, wire.Done}} {
		answer, err := o.ConfirmCredential(t.Context(), o.name, id, wire.Confirmation{Code: x.code})
		if err != nil || answer.Outcome != x.want || answer.Assurance != "" {
			t.Errorf("%+v, %v; want %s", answer, err, x.want)
		}
	}
	if k := o.credential(t, id); k.State != wire.StateActive || k.Phone.VerifiedAt.IsZero() {
		t.Errorf("after: %+v", k)
	}
	_, err = o.SendCode(t.Context(), o.name, wire.CodeRequest{Phone: id})
	problem(t, err, "exists")
	if answer, err := o.AddCredential(proved, o.name, new); err != nil || answer.Outcome != wire.Done ||
		answer.Issued.Credential != id {
		t.Errorf("the same number again: %+v, %v; want the phone as it is", answer, err)
	}
	new.Phone.Number = wire.NewSecret("+41 44 555 01 67")
	_, err = o.AddCredential(t.Context(), o.name, new)
	problem(t, err, "invalid")
}

func TestPhonesKeepTheirOrderAndTheLastFactorStays(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	first, second := o.phone(t.Context(), t, "+41445550167"), o.phone(t.Context(), t, "+41445550168")
	name, top := "Partner", 0
	if _, err := o.ChangeCredential(t.Context(), o.name, second, wire.CredentialChange{Position: &top}); err != nil {
		t.Fatal(err)
	}
	if _, err := o.ChangeCredential(t.Context(), o.name, second, wire.CredentialChange{Name: &name}); err != nil {
		t.Fatal(err)
	}
	var order []string
	for _, k := range o.account(t).Credentials {
		if k.Kind == wire.KindPhone {
			order = append(order, k.ID)
		}
	}
	if len(order) != 2 || order[0] != second || o.credential(t, second).Name != name {
		t.Errorf("the phones are %q, want %q first", order, second)
	}
	problem(t, errorOf(o.RemoveCredential(t.Context(), o.name, first, wire.Removal{})), "step-up")
	ctx := o.proved(t.Context(), t)
	expect(t, wire.Done)(o.RemoveCredential(ctx, o.name, first, wire.Removal{}))
	expect(t, wire.Done)(o.RemoveCredential(ctx, o.name, o.device, wire.Removal{}))
	problem(t, errorOf(o.RemoveCredential(ctx, o.name, second, wire.Removal{})), "last-factor")
	problem(t, errorOf(o.RemoveCredential(t.Context(), o.name, second, wire.Removal{Reason: "signed_out"})), "invalid")
}

func TestACodeForASignInGoesToAPhone(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	phone := o.phone(t.Context(), t, "+41445550167")
	x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{})
	if err != nil {
		t.Fatal(err)
	}
	// The phone has just had a code.
	if answer, err := o.SendCode(t.Context(), o.name, wire.CodeRequest{SignIn: x.ID, Phone: phone}); err != nil ||
		answer.Outcome != wire.TooSoon {
		t.Errorf("%+v, %v", answer, err)
	}
	stranger, err := o.BeginSignIn(t.Context(), "nobody", wire.NewSignIn{})
	if err != nil {
		t.Fatal(err)
	}
	sent, err := o.SendCode(t.Context(), "nobody", wire.CodeRequest{SignIn: stranger.ID, Phone: stranger.Phones[0].ID})
	if err != nil || sent.Outcome != wire.Sent {
		t.Errorf("without an account: %+v, %v; want an answer like any other", sent, err)
	}
	_, err = o.SendCode(t.Context(), o.name, wire.CodeRequest{SignIn: x.ID})
	problem(t, err, "invalid")
}

func TestADeviceFetchesItsSealedCodeAgain(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{})
	if err != nil {
		t.Fatal(err)
	}
	asked := device.SignIn{Tenant: o.tenant, Account: o.name, ID: x.ID, Nonce: x.Nonce, Device: o.device}
	at, signature, err := o.key.Fetch(asked, o.rig.Now())
	if err != nil {
		t.Fatal(err)
	}
	fetch := wire.CodeRequest{SignIn: x.ID, Signed: &wire.Signed{By: o.device, TimeMS: at, Signature: signature}}
	_, err = o.SendCode(t.Context(), o.name, fetch)
	problem(t, err, "not-found") // the owner hasn't allowed the sign-in
	allow, err := o.key.Decide(asked, true, o.rig.Now())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := o.DecideSignIn(t.Context(), o.name, x.ID, wire.Decision{
		Decision: wire.Allow, Signed: &wire.Signed{By: o.device, TimeMS: allow.TimeMS, Signature: allow.Signature},
	}); err != nil {
		t.Fatal(err)
	}
	answer, err := o.SendCode(t.Context(), o.name, fetch)
	if err != nil {
		t.Fatal(err)
	}
	code, err := o.key.OpenCode(asked, answer.CodeNumber, answer.SealedCode)
	if err != nil {
		t.Fatal(err)
	}
	v, err := o.Verify(t.Context(), o.name, wire.Verification{Code: wire.NewSecret(code), SignIn: x.ID})
	if err != nil || v.Outcome != wire.Accepted {
		t.Errorf("the code: %+v, %v", v, err)
	}
}

func TestLanguageOfACodeReachesTheGateway(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	messages := o.gateway(t)
	phone := &wire.Phone{Number: wire.NewSecret("+41445550167")}
	added, err := o.AddCredential(o.proved(t.Context(), t), o.name, wire.NewCredential{Phone: phone})
	if err != nil {
		t.Fatal(err)
	}
	for _, language := range []string{strings.Repeat("x", 36), "de\n"} {
		_, err := o.SendCode(t.Context(), o.name, wire.CodeRequest{Phone: added.Issued.Credential, Language: language})
		problem(t, err, "invalid")
	}
	if _, err := o.SendCode(t.Context(), o.name, wire.CodeRequest{Phone: added.Issued.Credential, Language: "de-CH"}); err != nil {
		t.Fatal(err)
	}
	if m := <-messages; m.Language != "de-CH" {
		t.Errorf("the gateway gets %+v", m)
	}
}
