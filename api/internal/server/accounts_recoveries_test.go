package server

import (
	"slices"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

func (o *owner) startRecovery(t testing.TB) *wire.Recovery {
	t.Helper()
	return expect(t, wire.Done)(o.StartRecovery(t.Context(), o.name)).Recovery
}

// recoveryCode has a code sent for a recovery, and reads it.
func (o *owner) recoveryCode(t testing.TB, x *wire.Recovery) wire.Secret {
	t.Helper()
	phone := x.Phones[0].ID
	expect(t, wire.Sent)(o.SendCode(t.Context(), o.name, wire.CodeRequest{Recovery: x.ID, Phone: phone}))
	state, err := o.rig.Account(o.tenant, o.name)
	if err != nil {
		t.Fatal(err)
	}
	return o.rig.digits(t, node.SentCode(
		account.CodeMessage(o.tenant, o.name, x.ID, account.PhoneChannel(phone), state.Access.Recovery.Code)))
}

func TestARecoveryWaitsAndLeavesOnlyTheNewDeviceAndThePhones(t *testing.T) {
	r, wait := newPatientRig(t)
	o := r.owner(t, wire.Policy{
		AllowRecovery: true, AllowAppPasswords: true, RecoveryFloorDays: 3,
		RecoveryHours: map[string]int{"phone_code": 5 * 24, "email": 8 * 24},
	})
	phone := o.phone(t.Context(), t, "+14155550101")
	mail, err := o.AddCredential(o.proved(t.Context(), t), o.name, wire.NewCredential{AppPassword: &wire.AppPassword{}})
	if err != nil {
		t.Fatal(err)
	}
	wait(time.Minute) // for the next code to the phone
	x := o.startRecovery(t)
	if x.State != wire.RecoveryWaiting || x.Explanation == "" || x.Hours["phone_code"] != 120 || len(x.Hours) != 4 ||
		x.ReadyAt.Sub(x.StartedAt) != 14*24*time.Hour {
		t.Errorf("it started: %+v", x)
	}
	if again := expect(t, wire.Running)(o.StartRecovery(t.Context(), o.name)); again.Recovery.ID != x.ID {
		t.Errorf("started again: %+v", again.Recovery)
	}
	claim := func(want string) *wire.Answer {
		t.Helper()
		answer := expect(t, want)(o.ClaimRecovery(t.Context(), o.name, x.ID))
		if answer.RetryAt.IsZero() == (want == wire.TooSoon) {
			t.Errorf("a claim may be repeated at %s", answer.RetryAt)
		}
		return answer
	}
	claim(wire.TooSoon)

	code := o.recoveryCode(t, x)
	decide := func(d wire.Decision, want string) {
		t.Helper()
		x = expect(t, want)(o.DecideRecovery(t.Context(), o.name, x.ID, d)).Recovery
	}
	decide(wire.Decision{Decision: wire.Confirm, Code: wrong(code)}, wire.Wrong)
	decide(wire.Decision{Decision: wire.Confirm, Code: code}, wire.Done)
	decide(wire.Decision{Decision: wire.Confirm, Vouched: "email"}, wire.Done)
	if !slices.Equal(x.Evidence, []string{"phone_code", "email"}) || x.ReadyAt.Sub(x.StartedAt) != 3*24*time.Hour {
		t.Errorf("with evidence that is worth 13 days of 14: %+v; want the least wait", x)
	}
	wait(x.ReadyAt.Sub(r.Now()) - time.Minute)
	claim(wire.TooSoon)
	wait(time.Minute)
	desk := r.client(t, "tenant/"+o.tenant+"/helpdesk/desk")
	latest, err := desk.GetRecovery(t.Context(), o.name, "latest")
	if err != nil || latest.ID != x.ID || latest.State != wire.RecoveryReady {
		t.Errorf("the help desk reads %+v, %v", latest, err)
	}
	old := claim(wire.Done).Issued.Grant
	grant := claim(wire.Done).Issued.Grant // as if the first answer was lost

	key, d := newDevice(t)
	complete := func(id string, grant wire.Secret) {
		t.Helper()
		_, err := o.CompleteRecovery(t.Context(), o.name, id, wire.Completion{Grant: grant, Device: d})
		problem(t, err, "grant")
	}
	complete(x.ID, wire.NewSecret("guess"))
	complete(x.ID, old)
	complete("another", grant)
	once := client.WithIdempotencyKey(t.Context(), "complete")
	var answer *wire.Answer
	for range 2 {
		completion := wire.Completion{Grant: grant, Device: d}
		answer = expect(t, wire.Done)(o.CompleteRecovery(once, o.name, x.ID, completion))
	}
	complete(x.ID, grant)
	for what, v := range map[string]wire.Verification{
		"the lost device": {Code: o.code(0)}, "an app password": {AppPassword: mail.Issued.Password},
	} {
		if v, err := o.Verify(t.Context(), o.name, v); err != nil || v.Outcome != wire.Wrong {
			t.Errorf("%s after the recovery: %+v, %v", what, v, err)
		}
	}
	var ids []string
	for _, k := range o.account(t).Credentials {
		ids = append(ids, k.ID)
	}
	if !slices.Equal(ids, []string{answer.Issued.Credential, phone}) {
		t.Errorf("the account has %v, want the new device and the phone", ids)
	}
	o.key, o.seed = key, openSeed(t, key, answer.Issued.Binding)
	o.finish(t, wire.PurposeDevice, o.code(0))
}

// Even in the last second of the wait.
func TestTheOwnerCancelsARecovery(t *testing.T) {
	r, wait := newPatientRig(t)
	sign := func(o *owner, x *wire.Recovery, sign func(device.Recovery, time.Time) (int64, []byte, error)) *wire.Signed {
		at, signature, err := sign(device.Recovery{
			Tenant: o.tenant, Account: o.name, ID: x.ID, Nonce: x.Nonce, Device: o.device,
		}, o.rig.Now())
		if err != nil {
			t.Fatal(err)
		}
		return &wire.Signed{By: o.device, TimeMS: at, Signature: signature}
	}
	cancel := func(o *owner, x *wire.Recovery, d wire.Decision) (*wire.Answer, error) {
		d.Decision = wire.Cancel
		return o.DecideRecovery(t.Context(), o.name, x.ID, d)
	}
	for what, end := range map[string]func(o *owner, x *wire.Recovery){
		"by a device": func(o *owner, x *wire.Recovery) {
			_, err := cancel(o, x, wire.Decision{Signed: sign(o, x, o.key.ConfirmRecovery)})
			problem(t, err, "signature")
			expect(t, wire.Done)(cancel(o, x, wire.Decision{Signed: sign(o, x, o.key.CancelRecovery)}))
		},
		"by a phone": func(o *owner, x *wire.Recovery) {
			expect(t, wire.Done)(cancel(o, x, wire.Decision{Code: o.recoveryCode(t, x)}))
		},
		"by a sign-in": func(o *owner, _ *wire.Recovery) { o.finish(t, wire.PurposeDevice, o.code(0)) },
	} {
		o := r.owner(t, wire.Policy{AllowRecovery: true})
		o.phone(t.Context(), t, "+14155550101")
		wait(time.Minute) // for the next code to the phone
		x := o.startRecovery(t)
		wait(x.ReadyAt.Sub(r.Now()) - 5*time.Second)
		end(o, x)
		wait(time.Minute)
		expect(t, wire.Ended)(o.ClaimRecovery(t.Context(), o.name, x.ID))
		x, err := o.GetRecovery(t.Context(), o.name, x.ID)
		if err != nil || x.State != wire.RecoveryCancelled || x.EndedAt.IsZero() {
			t.Errorf("%s: it is %+v, %v", what, x, err)
		}
		again := expect(t, wire.TooSoon)(o.StartRecovery(t.Context(), o.name))
		if again.RetryAt.Sub(x.EndedAt) != 7*24*time.Hour {
			t.Errorf("%s: the next one can start at %s, want 7 days after %s", what, again.RetryAt, x.EndedAt)
		}
		wait(7 * 24 * time.Hour)
		o.startRecovery(t)
	}
}

func TestARecoveryIsWithdrawnByThePersonWhoStartedIt(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{AllowRecovery: true})
	_, err := o.GetRecovery(t.Context(), o.name, "latest")
	problem(t, err, "not-found")
	x := o.startRecovery(t)
	if err := o.WithdrawRecovery(t.Context(), o.name, x.ID); err != nil {
		t.Fatal(err)
	}
	if x, err = o.GetRecovery(t.Context(), o.name, "latest"); err != nil || x.State != wire.RecoveryWithdrawn {
		t.Errorf("it is %+v, %v", x, err)
	}
	problem(t, o.WithdrawRecovery(t.Context(), o.name, x.ID), "ended")
	expect(t, wire.Ended)(o.ClaimRecovery(t.Context(), o.name, x.ID))
}

func TestARecoveryWithoutAnAccountLooksLikeAnother(t *testing.T) {
	r, wait := newPatientRig(t)
	o := r.owner(t, wire.Policy{AllowRecovery: true})
	o.phone(t.Context(), t, "+14155550101")
	wait(time.Minute) // for the next code to the phone
	for _, name := range []string{o.name, "nobody"} {
		x := expect(t, wire.Done)(o.StartRecovery(t.Context(), name)).Recovery
		if len(x.Phones) != 1 {
			t.Fatalf("%s has the phones %+v", name, x.Phones)
		}
		expect(t, wire.Sent)(o.SendCode(t.Context(), name, wire.CodeRequest{Recovery: x.ID, Phone: x.Phones[0].ID}))
		cancel := wire.Decision{Decision: wire.Cancel, Code: wire.NewSecret("12345678")}
		expect(t, wire.Wrong)(o.DecideRecovery(t.Context(), name, x.ID, cancel))
	}
}

func TestOnlyPossibleDecisionsAboutRecoveriesAreTaken(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{AllowRecovery: true})
	x := o.startRecovery(t)
	code := wire.NewSecret("123456")
	for what, d := range map[string]wire.Decision{
		"no proof":                 {Decision: wire.Confirm},
		"two proofs":               {Decision: wire.Confirm, Code: code, Vouched: "email"},
		"a mailbox that cancels":   {Decision: wire.Cancel, Vouched: "email"},
		"a sign-in's decision":     {Decision: wire.Allow, Code: code},
		"a reason":                 {Decision: wire.Cancel, Code: code, Reason: "not_me"},
		"a signature without time": {Decision: wire.Cancel, Signed: &wire.Signed{By: o.device, Signature: []byte("x")}},
	} {
		_, err := o.DecideRecovery(t.Context(), o.name, x.ID, d)
		if problem(t, err, "invalid"); t.Failed() {
			t.Fatal(what)
		}
	}
}
