package server

import (
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
)

// asksReset begins a sign-in for a password reset on the owner's device, which signs for it.
func (o *owner) asksReset(t testing.TB, present bool) (signIn string, signed *wire.Signed) {
	t.Helper()
	x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{
		Purpose: wire.PurposePasswordReset, Device: &wire.Device{ID: o.device},
	})
	if err != nil {
		t.Fatal(err)
	}
	at, signature, err := o.key.AskReset(device.SignIn{
		Tenant: o.tenant, Account: o.name, ID: x.ID, Nonce: x.Nonce, Device: o.device,
	}, present, o.rig.Now())
	if err != nil {
		t.Fatal(err)
	}
	signed = &wire.Signed{By: o.device, TimeMS: at, Signature: signature, LocalPresence: "absent"}
	if present {
		signed.LocalPresence = "present"
	}
	return x.ID, signed
}

func TestADeviceResetsAPasswordOnce(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{ResetLocalPresence: true})
	signIn, signed := o.asksReset(t, false)
	_, err := o.Verify(t.Context(), o.name, wire.Verification{Signed: signed, SignIn: signIn})
	problem(t, err, "policy")
	signIn, signed = o.asksReset(t, true)
	_, d := newDevice(t)
	_, err = o.Verify(t.Context(), o.name, wire.Verification{
		Signed: signed, SignIn: signIn, Trust: &wire.NewCredential{Device: &d},
	})
	problem(t, err, "invalid")
	once := client.WithIdempotencyKey(t.Context(), "ask")
	var grant wire.Secret
	for range 2 {
		issued := expect(t, wire.Done)(o.Verify(once, o.name, wire.Verification{Signed: signed, SignIn: signIn})).Issued
		if issued.Grant.IsZero() || !grant.IsZero() && grant.Reveal() != issued.Grant.Reveal() {
			t.Fatalf("asking gives %+v", issued)
		}
		grant = issued.Grant
	}
	expect(t, wire.Ended)(o.Verify(t.Context(), o.name, wire.Verification{Signed: signed, SignIn: signIn}))

	change := func(key, grant string) error {
		once := client.WithIdempotencyKey(t.Context(), key)
		_, err := o.ChangePassword(once, o.name, wire.PasswordChange{Grant: wire.NewSecret(grant)})
		return err
	}
	problem(t, change("guess", "aaaabbbbccccddddeeeeffffgggghhhh"), "grant")
	for range 2 {
		if err := change("set", grant.Reveal()); err != nil {
			t.Fatal(err)
		}
	}
	problem(t, change("set", "aaaabbbbccccddddeeeeffffgggghhhh"), "idempotency-key-reused")
	problem(t, change("late", grant.Reveal()), "grant")
}

// Nobody has checked a password: a code never makes such a sign-in accepted.
func TestACodeResetsAPasswordOnlyIfPolicyAllowsIt(t *testing.T) {
	for _, allowed := range []bool{false, true} {
		o := newRig(t).owner(t, wire.Policy{ResetByCode: allowed})
		x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{Purpose: wire.PurposePasswordReset})
		if err != nil {
			t.Fatal(err)
		}
		v := wire.Verification{Code: o.code(0), SignIn: x.ID}
		once := client.WithIdempotencyKey(t.Context(), "reset")
		answer, err := o.Verify(once, o.name, v)
		if !allowed {
			problem(t, err, "policy")
			o.finish(t, wire.PurposeChange, v.Code) // it was not spent
			continue
		}
		if err != nil || answer.Outcome != wire.Done || answer.Assurance != "" || answer.Issued.Grant.IsZero() {
			t.Fatalf("a code: %+v, %v", answer, err)
		}
		again, err := o.Verify(once, o.name, v)
		if err != nil || again.Outcome != wire.Done || again.Issued.Grant.Reveal() != answer.Issued.Grant.Reveal() {
			t.Errorf("the same request again: %+v, %v", again, err)
		}
		_, err = o.ChangePassword(t.Context(), o.name, wire.PasswordChange{Grant: answer.Issued.Grant, Security: true})
		if err != nil || o.credential(t, o.device) == nil {
			t.Errorf("setting the password: %v, and the device that is used: %+v", err, o.credential(t, o.device))
		}
	}
}

func TestAPasswordChangeEndsWhatStoodForTheOldOne(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{OpenEnrolment: true})
	_, d := newDevice(t)
	other, err := o.AddCredential(t.Context(), o.name, wire.NewCredential{Device: &d})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{}); err != nil {
		t.Fatal(err)
	}
	for _, security := range []bool{false, true} {
		_, err := o.ChangePassword(o.proved(t.Context(), t), o.name, wire.PasswordChange{Security: security, Device: o.device})
		if err != nil || o.credential(t, o.device) == nil || (o.credential(t, other.Issued.Credential) == nil) != security {
			t.Errorf("security %v: %v, and the account has %+v", security, err, o.account(t).Credentials)
		}
		if list := o.account(t).SignIns; len(list) != 0 {
			t.Errorf("these are still open: %+v", list)
		}
	}
	_, err = o.ChangePassword(t.Context(), o.name, wire.PasswordChange{Device: "other"})
	problem(t, err, "not-found")
}

func TestAGrantIsForItsTenantAndAQuarterOfAnHour(t *testing.T) {
	r, wait := newPatientRig(t)
	o, other := r.owner(t, wire.Policy{ResetLocalPresence: true}), r.owner(t, wire.Policy{ResetLocalPresence: true})
	ask := func() wire.PasswordChange {
		t.Helper()
		signIn, signed := o.asksReset(t, true)
		answer := expect(t, wire.Done)(o.Verify(t.Context(), o.name, wire.Verification{Signed: signed, SignIn: signIn}))
		return wire.PasswordChange{Grant: answer.Issued.Grant}
	}
	late := ask()
	_, err := other.ChangePassword(t.Context(), other.name, late)
	problem(t, err, "grant")
	wait(15*time.Minute + time.Second)
	_, err = o.ChangePassword(t.Context(), o.name, late)
	problem(t, err, "grant")
	right := ask()
	wait(14 * time.Minute)
	if _, err := o.ChangePassword(t.Context(), o.name, right); err != nil {
		t.Errorf("in time: %v", err)
	}
}
