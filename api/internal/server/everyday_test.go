package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

func TestAQRCodeThatNobodyScannedKeepsNobodyOut(t *testing.T) {
	dora := newRig(t).employee(t) // she closes the window
	closed := *dora
	if !dora.credential(t, dora.app).Unused {
		t.Error("the list doesn't say that it is unused")
	}
	dora.scan(t, "")
	dora.types(t, closed.shows(0), wire.Wrong)
	expect(t, wire.Done)(dora.RemoveCredential(t.Context(), dora.name, dora.app, wire.Removal{}))

	dora.scan(t, "")
	dora.types(t, dora.shows(0), wire.Accepted)
	problem(t, errorOf(dora.AddCredential(t.Context(), dora.name, wire.NewCredential{Authenticator: &wire.Authenticator{}})), "step-up")
	expect(t, wire.TooSoon)(dora.DeleteAccount(client.WithoutOwner(t.Context()), dora.name))
}

func TestAnUnusedSeedEndsWithTheFirstFactor(t *testing.T) {
	r := newRig(t)
	planted := r.employee(t)
	if _, err := r.client(t, "operator/test").PutWebhook(t.Context(), planted.tenant, "gateway", wire.Webhook{URL: "http://127.0.0.1:9/"}); err != nil {
		t.Fatal(err)
	}
	phone := expect(t, wire.Sent)(planted.AddCredential(t.Context(), planted.name, newTextPhone("+14155550161"))).Issued.Credential
	expect(t, wire.Done)(planted.ConfirmCredential(t.Context(), planted.name, phone, wire.Confirmation{Code: planted.sent(t, "", phone)}))
	planted.types(t, planted.shows(0), wire.Wrong)
}

// backupCodes prints a set, after a sign-in with the authenticator.
func (p *person) backupCodes(t testing.TB, code wire.Secret) (codes []wire.Secret) {
	t.Helper()
	proved := client.WithStepUp(t.Context(), p.finish(t, wire.PurposeChange, code))
	made := expect(t, wire.Done)(p.AddCredential(proved, p.name, wire.NewCredential{BackupCodes: true}))
	for line := range strings.Lines(made.Issued.BackupCodes.Reveal()) {
		codes = append(codes, wire.NewSecret(line))
	}
	return codes
}

// guess sends different wrong codes.
func (p *person) guess(t testing.TB, n int) {
	t.Helper()
	for i := range n {
		p.types(t, wire.NewSecret(fmt.Sprintf("%07d", i)), wire.Wrong)
	}
}

func TestALostPhoneIsReplacedWithABackupCode(t *testing.T) {
	xia := newRig(t).employee(t)
	problem(t, errorOf(xia.AddCredential(t.Context(), xia.name, wire.NewCredential{BackupCodes: true})), "step-up")
	old, codes := xia.backupCodes(t, xia.shows(0)), xia.backupCodes(t, xia.shows(1))
	lost := xia.app
	xia.guess(t, 33) // whoever has found it locks her account

	x, err := xia.BeginSignIn(t.Context(), xia.name, wire.NewSignIn{Purpose: wire.PurposeChange})
	if err != nil || x.Devices || len(codes) != 10 {
		t.Fatalf("%d codes; %+v, %v", len(codes), x, err)
	}
	expect(t, wire.Wrong)(xia.Verify(t.Context(), xia.name, wire.Verification{BackupCode: old[0], SignIn: x.ID}))
	expect(t, wire.Accepted)(xia.Verify(t.Context(), xia.name, wire.Verification{BackupCode: codes[3], SignIn: x.ID}))
	expect(t, wire.Wrong)(xia.Verify(t.Context(), xia.name, wire.Verification{BackupCode: codes[3]}))
	xia.scan(t, x.ID)
	xia.types(t, xia.shows(0), wire.Accepted)
	expect(t, wire.Done)(xia.RemoveCredential(client.WithStepUp(t.Context(), x.ID), xia.name, lost, wire.Removal{}))
	if k := xia.credential(t, "backup-codes"); *k.CodesLeft != 9 {
		t.Errorf("%d codes are left", *k.CodesLeft)
	}
}

func TestASavedCodeLocksNeitherVPNNorMail(t *testing.T) {
	r, wait := newPatientRig(t)
	xia := r.employee(t)
	saved := xia.shows(0)
	xia.types(t, saved, wire.Accepted)
	mail := xia.mail(t)
	for range 35 { // her VPN client repeats the code, and her phone and her laptop have old app passwords
		xia.types(t, saved, wire.Wrong)
		for _, old := range []string{"abcd-efgh-ijkm-npqr", "rqpn-mkji-hgfe-dcba"} {
			expect(t, wire.Wrong)(xia.Verify(t.Context(), xia.name, wire.Verification{AppPassword: wire.NewSecret(old)}))
		}
	}
	early := xia.shows(4)
	xia.types(t, early, wire.Wrong)
	wait(2 * time.Minute)
	xia.types(t, early, wire.Wrong) // it has become right
	if a := xia.account(t); a.Failures != 2 || a.Locked {
		t.Errorf("%d failures, locked: %v", a.Failures, a.Locked)
	}
	xia.types(t, xia.shows(1), wire.Accepted)

	xia.guess(t, 33)
	expect(t, wire.Accepted)(xia.Verify(t.Context(), xia.name, mail))
	xia.types(t, xia.shows(0), wire.Locked)
}

func TestLateCodesDontBreakAPhoneWhoseClockIsRight(t *testing.T) {
	r, wait := newPatientRig(t)
	xia := r.employee(t)
	later := func(periods int, want string) {
		t.Helper()
		wait(5*time.Minute + time.Second - time.Duration(r.Now().UnixNano())%(30*time.Second)) // at the start of a period
		xia.types(t, xia.shows(periods), want)
	}
	drift := func(want int) {
		t.Helper()
		if got := xia.credential(t, xia.app).DriftSeconds; got != want {
			t.Errorf("the drift is %d s, want %d", got, want)
		}
	}
	later(-1, wire.Accepted)
	later(-2, wire.Wrong)
	later(0, wire.Accepted)
	drift(0)

	for _, behind := range []int{-1, -1, -1, -2, -2, -2, -3} { // a clock that is really slow
		later(behind, wire.Accepted)
	}
	drift(-60)
	for range 3 { // it is corrected
		later(0, wire.Accepted)
	}
	drift(0)
}

func TestCodesAreTakenAsPeopleTypeThem(t *testing.T) {
	r, wait := newPatientRig(t)
	xia := r.employee(t)
	for _, typed := range []func(string) string{
		func(c string) string { return c[:3] + " " + c[3:] },
		func(c string) string { return c[:3] + "-" + c[3:] },
		func(c string) string { return c + " " },
		func(c string) string { return strings.Map(func(r rune) rune { return r - '0' + '０' }, c) },
	} {
		wait(time.Minute)
		code := xia.shows(0)
		xia.types(t, wire.NewSecret(typed(code.Reveal())), wire.Accepted)
		xia.types(t, code, wire.Wrong)
		if xia.types(t, wire.NewSecret(typed(code.Reveal())), wire.Wrong); xia.account(t).Failures != 1 {
			t.Error("two ways to type one code count twice")
		}
		both := wire.Verification{PasswordAndCode: wire.NewSecret("horse 9-" + typed(xia.shows(1).Reveal()))}
		if n := *expect(t, wire.Done)(xia.Verify(t.Context(), xia.name, both)).PasswordLength; n != len("horse 9-") {
			t.Errorf("the password has %d bytes", n)
		}
	}
}

func TestAPasswordChangeForSecuritySuspendsOtherAuthenticators(t *testing.T) {
	xia := newRig(t).employee(t)
	thief := *xia
	thief.scan(t, xia.finish(t, wire.PurposeChange, xia.shows(0)))
	thief.types(t, thief.shows(0), wire.Accepted)
	proved := client.WithStepUp(t.Context(), xia.finish(t, wire.PurposeChange, xia.shows(1)))
	expect(t, wire.Done)(xia.ChangePassword(proved, xia.name, wire.PasswordChange{Security: true}))
	thief.types(t, thief.shows(1), wire.Wrong)
	if k := xia.credential(t, xia.app); k.State != wire.StateActive {
		t.Errorf("her own is %s", k.State)
	}
}

func TestOneSeedWithEightAndSixDigitsAcceptsACodeOnce(t *testing.T) {
	xia := newRig(t).employee(t)
	six, now := xia.uri, xia.rig.Now()
	proof := xia.finish(t, wire.PurposeChange, codeOf(six, now))
	xia.uri.Params.Digits = 8
	eight := wire.NewCredential{Authenticator: &wire.Authenticator{URI: wire.NewSecret(xia.uri.Format())}}
	expect(t, wire.Done)(xia.AddCredential(client.WithStepUp(t.Context(), proof), xia.name, eight))
	xia.types(t, codeOf(xia.uri, now), wire.Wrong)
	at := now.Add(30 * time.Second)
	xia.types(t, codeOf(xia.uri, at), wire.Accepted)
	xia.types(t, codeOf(six, at), wire.Wrong)
}

func TestNamesWithoutAnAccountAlsoLookLikeOneWithAnAuthenticator(t *testing.T) {
	xia := newRig(t).employee(t)
	looks := func(name string) string {
		x, err := xia.BeginSignIn(t.Context(), name, wire.NewSignIn{})
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(x.Devices, len(x.Phones), x.Protection)
	}
	for i, hers := 0, looks(xia.name); looks(fmt.Sprint("nobody", i)) != hers; i++ {
		if i == 40 {
			t.Fatalf("only an account answers %s", hers)
		}
	}
}
