package server

import (
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

var ownersBrowser = wire.NewSecret("the browser of the owner")

func TestBackupCodeTrustsABrowserUntilTheCodesAreSuspended(t *testing.T) {
	o, ctx := newRig(t).owner(t, wire.Policy{}), t.Context()
	set := expect(t, wire.Done)(o.AddCredential(o.proved(ctx, t), o.name, wire.NewCredential{BackupCodes: true})).Issued

	_, d := newDevice(t)
	v := wire.Verification{
		BackupCode: wire.NewSecret(strings.Fields(set.BackupCodes.Reveal())[0]),
		SignIn:     o.begin(t, wire.NewSignIn{Purpose: wire.PurposeBrowser}),
		Trust:      &wire.NewCredential{Device: &d},
	}
	problem(t, errorOf(o.Verify(ctx, o.name, v)), "invalid")

	v.Trust = &wire.NewCredential{Browser: ownersBrowser}
	token := expect(t, wire.Accepted)(o.Verify(ctx, o.name, v)).Issued.BrowserToken
	v = wire.Verification{Browser: ownersBrowser, BrowserToken: token}
	expect(t, wire.Accepted)(o.Verify(ctx, o.name, v))

	expect(t, wire.Done)(o.PutSuspension(ctx, o.name, wire.AccountSuspension{Suspended: true, Credential: set.Credential}))
	expect(t, wire.Wrong)(o.Verify(ctx, o.name, v))
}

func TestRenamedIsInTrustedAndFinishedSignInsAndInGrants(t *testing.T) {
	o, ctx := newRig(t).owner(t, wire.Policy{}), t.Context()
	o.name = "ann"
	person := &wire.Person{ID: "id-1", Renamed: true}
	if _, err := o.PutAccount(ctx, o.name, wire.NewAccount{Person: person}); err != nil {
		t.Fatal(err)
	}
	key, d := newDevice(t)
	added := expect(t, wire.Done)(o.AddCredential(ctx, o.name, wire.NewCredential{Device: &d})).Issued
	o.key, o.device, o.seed = key, added.Credential, openSeed(t, key, added.Binding)

	signIn := o.begin(t, wire.NewSignIn{Purpose: wire.PurposeBrowser})
	if x, err := o.GetSignIn(ctx, o.name, signIn, wire.SignInQuery{}); err != nil || x.Renamed {
		t.Errorf("before any proof: %+v, %v", x, err)
	}

	v := wire.Verification{Code: o.code(0), SignIn: signIn, Trust: &wire.NewCredential{Browser: ownersBrowser}}
	token := expect(t, wire.Accepted)(o.Verify(ctx, o.name, v)).Issued.BrowserToken
	if x, err := o.GetSignIn(ctx, o.name, signIn, wire.SignInQuery{}); err != nil || !x.Renamed {
		t.Errorf("a finished sign-in: %+v, %v", x, err)
	}

	x, err := o.BeginSignIn(ctx, o.name, wire.NewSignIn{Browser: ownersBrowser, BrowserToken: token})
	if err != nil || x.State != wire.SignInTrusted || !x.Renamed {
		t.Errorf("a trusted browser: %+v, %v", x, err)
	}

	signIn, signed := o.asksReset(t, true)
	if !expect(t, wire.Done)(o.Verify(ctx, o.name, wire.Verification{Signed: signed, SignIn: signIn})).Renamed {
		t.Error("the grant for a new password has no mark")
	}
}

func TestOneStepUpRemovesItsOwnFactorAndThenSignsNobodyIn(t *testing.T) {
	o, ctx := newRig(t).owner(t, wire.Policy{}), t.Context()
	o.phone(ctx, t, "+41445550167")

	once := client.WithIdempotencyKey(ctx, "step-up")
	v := wire.Verification{Code: o.code(0), SignIn: o.begin(t, wire.NewSignIn{Purpose: wire.PurposeChange})}
	expect(t, wire.Accepted)(o.Verify(once, o.name, v))
	proved := client.WithStepUp(ctx, v.SignIn)

	expect(t, wire.Done)(o.RemoveCredential(proved, o.name, o.device, wire.Removal{}))
	expect(t, wire.Done)(o.AddCredential(proved, o.name, wire.NewCredential{BackupCodes: true}))
	expect(t, wire.Ended)(o.Verify(once, o.name, v))
}

func TestCodeOfAnUnconfirmedPhoneIsNotChargedAsAVerification(t *testing.T) {
	o, ctx := newRig(t).owner(t, wire.Policy{}), t.Context()
	id := expect(t, wire.Sent)(o.AddCredential(o.proved(ctx, t), o.name, newTextPhone("+41445550167"))).Issued.Credential
	code := o.sent(t, "", id)

	for _, signIn := range []string{"", o.begin(t, wire.NewSignIn{})} {
		problem(t, errorOf(o.Verify(ctx, o.name, wire.Verification{Credential: id, Code: code, SignIn: signIn})), "invalid")
	}
	if state, err := o.rig.Account(o.tenant, o.name); err != nil || state.Failures > 0 {
		t.Errorf("the code is charged, or the account can't be read: %v", err)
	}
	expect(t, wire.Done)(o.ConfirmCredential(ctx, o.name, id, wire.Confirmation{Code: code}))
}

func TestIssuerWithAColonIsRefusedByName(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{AllowReveal: true})
	app := wire.NewCredential{Authenticator: &wire.Authenticator{Issuer: "localhost:8000"}}
	if _, err := o.AddCredential(t.Context(), o.name, app); err == nil || !strings.Contains(err.Error(), "colon") {
		t.Errorf("the refusal is %v", err)
	}
}

func TestResetByAPushedCodeKeepsTheDeviceThatAllowedIt(t *testing.T) {
	o, ctx := newRig(t).owner(t, wire.Policy{ResetByCode: true}), t.Context()
	grant := expect(t, wire.Done)(o.Verify(ctx, o.name, o.allowSignIn(t, wire.PurposePasswordReset))).Issued.Grant

	expect(t, wire.Done)(o.ChangePassword(ctx, o.name, wire.PasswordChange{Grant: grant, Security: true}))
	if o.credential(t, o.device) == nil {
		t.Error("the device is removed")
	}
}
