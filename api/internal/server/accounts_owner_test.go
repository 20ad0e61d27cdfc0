package server

import (
	"context"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// owner is a person with an account and one trusted device, at a front-end of the tenant.
type owner struct {
	*client.Client
	rig          *rig
	tenant, name string

	key    *device.Key
	device string
	seed   *device.Seed
}

// owner makes an account with a device in a new tenant, to whose phones codes can be sent.
func (r *rig) owner(t testing.TB, p wire.Policy) *owner {
	t.Helper()
	c, tenant := r.tenant(t, p)
	o := &owner{Client: c, rig: r, tenant: tenant, name: "alice"}
	gateway := wire.Webhook{URL: "http://127.0.0.1:9/"} // nobody listens there: see sent
	if _, err := r.client(t, "operator/test").PutWebhook(t.Context(), tenant, "gateway", gateway); err != nil {
		t.Fatal(err)
	}
	if _, err := c.PutAccount(t.Context(), o.name, wire.NewAccount{}); err != nil {
		t.Fatal(err)
	}
	var new wire.Device
	o.key, new = newDevice(t)
	answer, err := c.AddCredential(t.Context(), o.name, wire.NewCredential{Name: "Alice's phone", Device: &new})
	if err != nil {
		t.Fatal(err)
	}
	o.device, o.seed = answer.Issued.Credential, openSeed(t, o.key, answer.Issued.Binding)
	return o
}

func newDevice(t testing.TB) (*device.Key, wire.Device) {
	t.Helper()
	key, err := device.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return key, wire.Device{PublicKey: key.Public(), Platform: "iOS", SystemVersion: "18.1", Serial: "F2LXK0ABCD12"}
}

func openSeed(t testing.TB, key *device.Key, b *wire.Binding) *device.Seed {
	t.Helper()
	seed, err := key.OpenSeed(device.Binding{
		Tenant: b.Tenant, Account: b.Account, Credential: b.Credential, Version: b.Version,
	}, device.Envelope{Format: b.Format, Ephemeral: b.Ephemeral, Wrapped: b.Wrapped})
	if err != nil {
		t.Fatal(err)
	}
	return seed
}

// code is what the device shows, or showed some periods ago. Each works once, and only after older ones: -1, 0, 1.
func (o *owner) code(periods int) wire.Secret {
	code, _ := o.seed.Code(o.rig.Now().Add(time.Duration(periods) * device.Period))
	return wire.NewSecret(code)
}

// finish runs a sign-in to its end with a code of the device.
func (o *owner) finish(t testing.TB, purpose string, code wire.Secret) (signIn string) {
	t.Helper()
	x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{Purpose: purpose})
	if err != nil {
		t.Fatal(err)
	}
	answer, err := o.Verify(t.Context(), o.name, wire.Verification{Code: code, SignIn: x.ID})
	if err != nil || answer.Outcome != wire.Accepted {
		t.Fatalf("finishing a sign-in: %+v, %v", answer, err)
	}
	return x.ID
}

// sent is the code that was sent to a phone: for a sign-in, or to confirm the phone.
func (o *owner) sent(t testing.TB, signIn, phone string) wire.Secret {
	t.Helper()
	state, err := o.rig.Account(o.tenant, o.name)
	if err != nil {
		t.Fatal(err)
	}
	signIn = bareID(signIn)
	var n uint32
	if x := state.SignIn(signIn); x != nil {
		n = x.Code(account.PhoneChannel(phone))
	} else if p := state.Phone(phone); p != nil {
		n = p.Code
	}
	if n == 0 {
		t.Fatal("no code was sent to the phone")
	}
	return o.rig.digits(t, node.SentCode(account.CodeMessage(o.tenant, o.name, signIn, account.PhoneChannel(phone), n)))
}

// digits is a code that was sent.
func (r *rig) digits(t testing.TB, code hsm.SentCode) wire.Secret {
	t.Helper()
	digits, err := r.Pool.TextSent(t.Context(), code)
	if err != nil {
		t.Fatal(err)
	}
	return moveToWireSecret(digits)
}

// policy replaces the policy of the owner's tenant.
func (o *owner) policy(t testing.TB, p wire.Policy) {
	t.Helper()
	if _, err := o.rig.client(t, "operator/test").PutPolicy(t.Context(), o.tenant, p); err != nil {
		t.Fatal(err)
	}
}

// proved has the owner's next request name a second factor: a sign-in that the device has just allowed.
func (o *owner) proved(ctx context.Context, t testing.TB) context.Context {
	t.Helper()
	v := o.allowSignIn(t, wire.PurposeChange)
	expect(t, wire.Accepted)(o.Verify(t.Context(), o.name, v))
	return client.WithStepUp(ctx, v.SignIn)
}

// allowSignIn begins a sign-in, allows it on the device, and returns the request with the code that the device shows.
func (o *owner) allowSignIn(t testing.TB, purpose string) wire.Verification {
	t.Helper()
	x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{Purpose: purpose})
	if err != nil {
		t.Fatal(err)
	}
	asked := device.SignIn{Tenant: o.tenant, Account: o.name, ID: x.ID, Nonce: x.Nonce, Device: o.device}
	allow, err := o.key.Decide(asked, true, o.rig.Now())
	if err != nil {
		t.Fatal(err)
	}
	answer, err := o.DecideSignIn(t.Context(), o.name, x.ID, wire.Decision{
		Decision: wire.Allow, Signed: &wire.Signed{By: o.device, TimeMS: allow.TimeMS, Signature: allow.Signature},
	})
	if err != nil {
		t.Fatal(err)
	}
	code, err := o.key.OpenCode(asked, answer.CodeNumber, answer.SealedCode)
	if err != nil {
		t.Fatal(err)
	}
	return wire.Verification{Code: wire.NewSecret(code), SignIn: x.ID}
}

// phone adds a phone and confirms it.
func (o *owner) phone(ctx context.Context, t testing.TB, number string) (id string) {
	t.Helper()
	if o.account(t).Protection.Mode != wire.ProtectionTwoStep { // which has proofs of its own
		ctx = o.proved(ctx, t)
	}
	answer, err := o.AddCredential(ctx, o.name, wire.NewCredential{
		Phone: &wire.Phone{Number: wire.NewSecret(number), Channel: wire.ChannelText},
	})
	if err != nil || answer.Outcome != wire.Sent {
		t.Fatalf("adding a phone: %+v, %v", answer, err)
	}
	id = answer.Issued.Credential
	answer, err = o.ConfirmCredential(t.Context(), o.name, id, wire.Confirmation{Code: o.sent(t, "", id)})
	if err != nil || answer.Outcome != wire.Done {
		t.Fatalf("confirming a phone: %+v, %v", answer, err)
	}
	return id
}

// wrong is a code that the right one isn't.
func wrong(right wire.Secret) wire.Secret {
	if right.Reveal() == "000000" {
		return wire.NewSecret("111111")
	}
	return wire.NewSecret("000000")
}

// account reads the owner's account.
func (o *owner) account(t testing.TB) *wire.Account {
	t.Helper()
	a, err := o.GetAccount(t.Context(), o.name)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// credential reads one credential; nil if the account doesn't list it.
func (o *owner) credential(t testing.TB, id string) *wire.Credential {
	t.Helper()
	for _, k := range o.account(t).Credentials {
		if k.ID == id {
			return &k
		}
	}
	return nil
}
