//go:build e2e

package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// twoStep turns two-step verification on for phones that another system has verified.
func twoStep(t *testing.T, p rig.Person, numbers ...string) *wire.Answer {
	t.Helper()
	q := wire.ProtectionChange{Mode: wire.ProtectionTwoStep, Imported: true}
	for _, n := range numbers {
		q.Phones = append(q.Phones, wire.NewCredential{Name: "old", Phone: &wire.Phone{Number: secret(n)}})
	}
	p.Policy(func(p *wire.Policy) { p.AllowTwoStepImport = false })
	if got := p.TryProtect(0, q); got != "policy" {
		t.Errorf("where policy doesn't allow it: %q", got)
	}
	p.Policy(func(p *wire.Policy) { p.AllowTwoStepImport = true })
	a := p.Protect(1, q)
	if a.Protection.Mode != wire.ProtectionTwoStep || a.Protection.Assurance != wire.AssuranceTwoStep ||
		!a.Protection.Imported {
		t.Fatalf("taken over: %+v", a)
	}
	return a
}

// TestTwoStepVerificationKeepsWorking for people who had it elsewhere: codes of four digits, and a recovery key that is
// shown once. After a proof they turn it off.
func TestTwoStepVerificationKeepsWorking(t *testing.T) {
	alice := tenant(t).Person()
	twoStep(t, alice, "+14155550161", "+14155550162")
	if x := alice.Begin(0, rig.NewMac); x.Protection != wire.ProtectionTwoStep || len(x.Phones) != 0 {
		t.Errorf("a sign-in with two factors has %+v", x)
	}
	off := wire.ProtectionChange{Mode: wire.ProtectionOff}
	if got := alice.TryProtect(2, off); got != "step-up" {
		t.Errorf("turning it off without a proof: %q", got)
	}
	code, m := alice.Send(1, wire.CodeRequest{})
	if len(code) != 4 || m.To.Reveal() != "+14155550161" {
		t.Fatalf("a code of %d digits goes to %s", len(code), m.To.Reveal())
	}
	if v := alice.Enter(2, code); v.Outcome != wire.Accepted || v.Assurance != wire.AssuranceTwoStep {
		t.Fatalf("the code: %+v", v)
	}
	if v := alice.Enter(0, code); v.Outcome != wire.Ended {
		t.Errorf("the code again: %+v", v)
	}
	made := alice.Keyed("key").Add(0, wire.NewCredential{RecoveryKey: true})
	key := made.Issued.RecoveryKey.Reveal()
	if again := alice.Keyed("key").Add(1, wire.NewCredential{RecoveryKey: true}); again.Entry != made.Entry ||
		!again.Issued.RecoveryKey.IsZero() {
		t.Errorf("the same request shows %+v", again)
	}
	if v := alice.Verify(1, wire.Verification{RecoveryKey: secret(strings.ToLower(strings.ReplaceAll(key, "-",
		" ")))}); v.Outcome != wire.Accepted {
		t.Errorf("the recovery key: %+v", v)
	}
	alice.Told(wire.NoticeCredentialUsed)
	if got := alice.TryVerify(2, wire.Verification{RecoveryKey: secret(key[:33] + "U")}); got != "invalid" {
		t.Errorf("a mistyped key: %q", got)
	}
	newer := alice.Add(1, wire.NewCredential{RecoveryKey: true}).Issued.RecoveryKey
	alice.Protect(0, off)
	alice.ToldOf(func(n wire.Notice) bool {
		return n.Type == wire.NoticeProtectionOff && n.Data.Mode == wire.ProtectionTwoStep
	})
	if v := alice.Verify(1, wire.Verification{RecoveryKey: newer}); v.Outcome != wire.Wrong {
		t.Errorf("turned off, its key: %+v", v)
	}
}

// TestMovingFromTwoStepsToTwoFactors is one step, after a proof and with a phone.
func TestMovingFromTwoStepsToTwoFactors(t *testing.T) {
	alice := tenant(t).Person()
	twoStep(t, alice, "+14155550163")
	key := newKey(t)
	move := wire.ProtectionChange{
		Mode:   wire.ProtectionTwoFactor,
		Device: &wire.Device{PublicKey: key.Public(), Name: "iPhone"},
	}
	if got := alice.TryProtect(0, move); got != "phone-needed" && got != "two-step-on" {
		t.Errorf("without a phone: %q", got)
	}
	alice.Phone("+14155550164")
	if got := alice.TryProtect(1, move); got != "step-up" {
		t.Errorf("without a proof: %q", got)
	}
	code, _ := alice.Send(2, wire.CodeRequest{})
	alice.Enter(0, code)
	before := alice.Rack.Head(t)
	a := alice.Keyed("move").Protect(1, move)
	if a.Protection.Mode != wire.ProtectionTwoFactor || a.Issued.LinkToken.IsZero() {
		t.Fatalf("moved: %+v", a)
	}
	phone := alice.Hold(key, a.Issued)
	if again := alice.Keyed("move").Protect(2, move); again.Entry != a.Entry || again.Issued.Credential != phone.ID {
		t.Errorf("the request repeated: %+v", again)
	}
	if v := alice.Enter(0, phone.Code()); v.Outcome != wire.Accepted || v.Assurance != wire.AssuranceTwoFactor {
		t.Errorf("the new device's code: %+v", v)
	}
	var operations []string
	for _, e := range alice.Rack.Since(t, 0, before).Entries {
		if e.Index >= a.Entry && e.Index < a.Entry+5 {
			operations = append(operations, e.Operation)
		}
	}
	want := []string{"turn-on-protection", "enrol-device", "sign-device-certificate", "turn-off-two-step", "make-link"}
	if !slices.Equal(operations, want) {
		t.Errorf("the entries are %v, want %v", operations, want)
	}
}

// TestNewTwoStepVerificationOnlyWithoutTwoFactors: for accounts and systems that aren't eligible. It is on once the
// phone's code is typed.
func TestNewTwoStepVerificationOnlyWithoutTwoFactors(t *testing.T) {
	x := tenant(t, minimums, func(p *wire.Policy) { p.ExcludedClasses = []string{"kiosk"} })
	alice, kiosk := x.Person(), x.Nobody()
	class := "kiosk"
	_, err := x.At(0).PutAccount(t.Context(), kiosk.Account, wire.NewAccount{Class: &class})
	rig.Check(t, err)
	phone := &wire.Phone{Number: secret("+14155550165"), Channel: wire.ChannelText}
	ask := func(p rig.Person, version string) (*wire.Answer, string) {
		a, err := p.At(1).PutProtection(t.Context(), p.Account, wire.ProtectionChange{
			Mode: wire.ProtectionTwoStep, Device: &wire.Device{Platform: "iOS", SystemVersion: version},
			Phones: []wire.NewCredential{{Phone: phone}},
		})
		return a, problem(err)
	}
	if _, got := ask(alice, "9"); got != "two-factor-eligible" {
		t.Errorf("with a system that is new enough: %q", got)
	}
	if _, got := ask(alice, "8.4.1"); got != "" {
		t.Errorf("with an old system: %q", got)
	}
	a, _ := ask(kiosk, "18")
	if a.Outcome != wire.Sent || a.Protection.Mode != wire.ProtectionOff {
		t.Errorf("before the code is typed: %+v", a)
	}
	code := rig.CodeIn(t, kiosk.Messages.Await(func(m wire.Message) bool { return m.Data.Phone == a.Issued.Credential }))
	a, err = kiosk.At(2).ConfirmCredential(t.Context(), kiosk.Account, a.Issued.Credential,
		wire.Confirmation{Code: secret(code)})
	if p := kiosk.Read(0).Protection; err != nil || a.Outcome != wire.Done || p.Mode != wire.ProtectionTwoStep {
		t.Errorf("after it: %+v, %v, %+v", a, err, p)
	}
}

// TestOneWrongCodeOfFourDigitsLocks the whole account for a minute, for everybody alike: also for a name without an
// account.
func TestOneWrongCodeOfFourDigitsLocks(t *testing.T) {
	x := tenant(t)
	alice := x.Person()
	phone := alice.Device()
	twoStep(t, alice, "+14155550166")
	right, _ := alice.Send(0, wire.CodeRequest{})
	for _, p := range []rig.Person{alice, x.Nobody(), x.Person()} {
		if p != alice {
			if a := p.TrySend(1, wire.CodeRequest{}); a.Outcome != wire.Sent || len(a.Phones) != 1 {
				t.Errorf("%s: sending is answered %+v", p.Account, a)
			}
		}
		if v := p.Enter(2, rig.Other(right)); v.Outcome != wire.Wrong {
			t.Errorf("%s: a wrong code: %+v", p.Account, v)
		}
		for node, typed := range []string{right, rig.Other(right), phone.Code()} {
			v := p.Enter(node, typed)
			if v.Outcome != wire.Locked || v.RetryAt.IsZero() || time.Until(v.RetryAt) > time.Minute {
				t.Errorf("%s, node %d, after a wrong code: %+v", p.Account, node, v)
			}
		}
	}
}
