package server

import (
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
)

func TestProofCountsWhileItsCredentialHasItsGeneration(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{Purpose: wire.PurposeChange})
	if err != nil || !x.Asked || !slices.Equal(x.Methods, []string{wire.MethodOTP, wire.MethodPush, wire.MethodBackupCode}) {
		t.Fatalf("the sign-in is %+v, %v", x, err)
	}
	accepted := client.WithIdempotencyKey(t.Context(), "accepted")
	code := wire.Verification{SignIn: x.ID, Code: o.code(0)}
	proof := expect(t, wire.Accepted)(o.Verify(accepted, o.name, code)).Proof
	counts := func() bool {
		a, err := o.GetAccount(t.Context(), o.name)
		if err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(a.Credentials, func(k wire.Credential) bool { return k.ID == proof.Credential && k.Generation == proof.Generation })
	}
	if proof.Purpose != wire.PurposeChange || proof.Generation == "" || !counts() {
		t.Fatalf("the proof is %+v", proof)
	}

	made := expect(t, wire.Done)(o.AddCredential(o.proved(t.Context(), t), o.name, wire.NewCredential{BackupCodes: true}))
	backupCode, _, _ := strings.Cut(made.Issued.BackupCodes.Reveal(), "\n")
	byBackupCode := client.WithStepUp(t.Context(), o.finish(t, wire.PurposeChange, wire.NewSecret(backupCode)))
	for _, suspended := range []bool{true, false} {
		expect(t, wire.Done)(o.PutSuspension(byBackupCode, o.name, wire.AccountSuspension{Suspended: suspended, Credential: proof.Credential}))
		if counts() {
			t.Errorf("the proof counts, with suspended %v", suspended)
		}
	}
	expect(t, wire.Ended)(o.Verify(accepted, o.name, code)) // a repeated request doesn't get the new generation
	problem(t, errorOf(o.AddCredential(client.WithStepUp(t.Context(), x.ID), o.name, wire.NewCredential{BackupCodes: true})), "step-up")
}

func TestPasskeyIsOfferedWithItsTransports(t *testing.T) {
	for said, want := range map[string][]string{`["nfc", "usb"]`: {"usb", "nfc"}, `["usb", "new"]`: nil, `{}`: nil} {
		o := newRig(t).owner(t, withPasskeys(wire.Policy{}))
		ctx := client.WithStepUp(t.Context(), o.finish(t, wire.PurposeChange, o.code(0)))
		key := o.created(t, newPasskey(passkeytest.ES256))
		key.Passkey.Response = strings.Replace(key.Passkey.Response, `"userHandle"`, `"transports": `+said+`, "userHandle"`, 1)
		expect(t, wire.Done)(o.AddCredential(ctx, o.name, key))
		x, _ := o.challenged(t, wire.PurposeBrowser, nil)
		if got := x.Passkey.Get.AllowCredentials[0].Transports; !slices.Equal(got, want) {
			t.Errorf("a passkey with the transports %s is offered with %q", said, got)
		}
	}
}
