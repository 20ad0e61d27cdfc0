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

// recoveries allows them as the documentation's example does: two weeks, and three days at least.
func recoveries(p *wire.Policy) {
	p.AllowRecovery, p.RecoveryWaitDays, p.RecoveryFloorDays, p.RecoveryPauseDays = true, 14, 3, 7
	p.RecoveryHours = map[string]int{"phone_code": 120, "device": 120, "email": 48}
	p.ResetLocalPresence = true
}

const day = 24 * time.Hour

// TestARecoveryWaits: everybody is told, evidence shortens the wait but never below the floor, and the owner's veto
// ends it. The days themselves are tested where clocks can be set: in api and in cluster/account.
func TestARecoveryWaits(t *testing.T) {
	alice := tenant(t, recoveries).Person()
	ctx := t.Context()
	phone := alice.Device()
	mine, hers := alice.Phone("+14155550151"), alice.Phone("+14155550152")
	start := func(node int) *wire.Answer {
		t.Helper()
		a, err := alice.At(node).StartRecovery(ctx, alice.Account)
		rig.Check(t, err)
		return a
	}
	a := start(0)
	x := a.Recovery
	if a.Outcome != wire.Done || x.State != wire.RecoveryWaiting || x.ReadyAt.Sub(x.StartedAt) != 14*day ||
		x.FloorAt.Sub(x.StartedAt) != 3*day {
		t.Fatalf("started: %+v", a)
	}
	told := alice.Told(wire.NoticeRecoveryStarted)
	if !slices.Equal(told.Devices, []string{phone.ID}) || !slices.Equal(told.Phones, []string{mine, hers}) ||
		!told.ReadyAt.Equal(x.ReadyAt) {
		t.Errorf("told: %+v", told)
	}
	for _, id := range []string{mine, hers} {
		alice.Texted(id, wire.NoticeRecoveryStarted)
	}
	waits := func(node int, days time.Duration) {
		t.Helper()
		claimed, err := alice.At(node).ClaimRecovery(ctx, alice.Account, x.ID)
		rig.Check(t, err)
		if claimed.Outcome != wire.TooSoon || claimed.Issued != nil ||
			!claimed.RetryAt.Equal(x.StartedAt.Add(days*day)) {
			t.Errorf("claimed: %+v, want too_soon, for %d days", claimed, days)
		}
		if again := start(node + 1); again.Outcome != wire.Running || again.Recovery.ID != x.ID ||
			!again.Recovery.StartedAt.Equal(x.StartedAt) {
			t.Errorf("started again: %+v", again)
		}
	}
	waits(1, 14)
	decide := func(node int, d wire.Decision) *wire.Answer {
		t.Helper()
		a, err := alice.At(node).DecideRecovery(ctx, alice.Account, x.ID, d)
		rig.Check(t, err)
		return a
	}
	code, _ := alice.Send(1, wire.CodeRequest{Recovery: x.ID, Phone: hers})
	yes := phone.Recovery(x, wire.Confirm)
	for i, c := range []struct {
		what, want string
		decision   wire.Decision
	}{
		{"a wrong code", wire.Wrong, wire.Decision{Decision: wire.Confirm, Code: secret(rig.Other(code))}},
		{"the code", wire.Done, wire.Decision{Decision: wire.Confirm, Code: secret(code)}},
		{"the code again", wire.Ended, wire.Decision{Decision: wire.Confirm, Code: secret(code)}},
		{"an e-mail", wire.Done, wire.Decision{Decision: wire.Confirm, Vouched: "email"}},
		{"a device", wire.Done, yes},
	} {
		if a := decide(i, c.decision); a.Outcome != c.want {
			t.Errorf("%s: %+v, want %s", c.what, a, c.want)
		}
	}
	waits(2, 3)
	yes.Decision = wire.Cancel
	if got := problem(alice.At(0).DecideRecovery(ctx, alice.Account, x.ID, yes)); got != "signature" {
		t.Errorf("a yes turned into a no: %q", got)
	}
	if a := decide(1, phone.Recovery(x, wire.Cancel)); a.Outcome != wire.Done ||
		a.Recovery.State != wire.RecoveryCancelled {
		t.Fatalf("the owner's veto: %+v", a)
	}
	alice.Told(wire.NoticeRecoveryCancelled)
	alice.Texted(mine, wire.NoticeRecoveryCancelled)
	for node := range 3 {
		claimed, err := alice.At(node).ClaimRecovery(ctx, alice.Account, x.ID)
		if err != nil || claimed.Outcome != wire.Ended {
			t.Errorf("node %d, claimed after it: %+v, %v", node, claimed, err)
		}
		if again := start(node); again.Outcome != wire.TooSoon || time.Until(again.RetryAt) < 6*day {
			t.Errorf("node %d, started again: %+v", node, again)
		}
	}
}

// TestAnyProofOfTheOwnerCancelsARecovery: a code sent to a phone, and a normal sign-in.
func TestAnyProofOfTheOwnerCancelsARecovery(t *testing.T) {
	x := tenant(t, recoveries)
	ctx := t.Context()
	for how, cancel := range map[string]func(rig.Person, string){
		"a phone": func(p rig.Person, id string) {
			code, _ := p.Send(1, wire.CodeRequest{
				Recovery: id, Phone: p.Read(0).Credentials[0].ID,
				Channel: wire.ChannelVoice,
			})
			_, err := p.At(2).DecideRecovery(ctx, p.Account, id,
				wire.Decision{Decision: wire.Cancel, Code: secret(code)})
			rig.Check(t, err)
		},
		"a sign-in": func(p rig.Person, _ string) { p.Enter(1, p.Device().Code()) },
	} {
		p := x.Person()
		p.Phone("+14155550153")
		a, err := p.At(0).StartRecovery(ctx, p.Account)
		rig.Check(t, err)
		cancel(p, a.Recovery.ID)
		if r, err := p.At(0).GetRecovery(ctx, p.Account, "latest"); err != nil || r.State != wire.RecoveryCancelled ||
			r.EndedAt.IsZero() {
			t.Errorf("after %s: %+v, %v", how, r, err)
		}
	}
}

// TestAPasswordIsResetFromATrustedDevice: what the device signs is worth one grant, for one use. A front-end alone gets
// none.
func TestAPasswordIsResetFromATrustedDevice(t *testing.T) {
	f := tenant(t, recoveries)
	alice, bob := f.Person(), f.Person()
	phone, tablet, bobs := alice.Device(), alice.Device(), bob.Device()
	begin := func(own string) *wire.SignIn {
		return alice.Begin(0, wire.NewSignIn{Purpose: wire.PurposePasswordReset, Device: &wire.Device{ID: own}})
	}
	x, plain := begin(phone.ID), alice.Begin(0, rig.NewMac)
	told := alice.ToldOf(func(n wire.Notice) bool { return n.Data.SignIn == rig.ListedID(x) })
	if told.Purpose != wire.PurposePasswordReset || !slices.Equal(told.Devices, []string{tablet.ID}) {
		t.Errorf("the other device is told %+v", told)
	}
	locked, forged, decision := phone.Reset(x, false), tablet.Reset(x, true), phone.Allow(x).Signed
	unlocked := *locked
	unlocked.LocalPresence, forged.By, decision.LocalPresence = "present", phone.ID, "present"
	for what, c := range map[string]struct {
		want   string
		at     *wire.SignIn
		signed *wire.Signed
	}{
		"another key":                 {"signature", x, forged},
		"a device that is locked":     {"policy", x, locked},
		"presence that it didn't say": {"signature", x, &unlocked},
		"another signature of it":     {"signature", x, decision},
		"a device that isn't in use":  {"not-eligible", x, tablet.Reset(x, true)},
		"another account's device":    {"not-found", x, bobs.Reset(x, true)},
		"another kind of sign-in":     {"not-found", plain, phone.Reset(plain, true)},
	} {
		q := wire.Verification{SignIn: c.at.ID, Signed: c.signed}
		if got := alice.TryVerify(1, q); got != c.want {
			t.Errorf("%s: %q, want %q", what, got, c.want)
		}
	}
	asked := wire.Verification{SignIn: x.ID, Signed: phone.Reset(x, true)}
	a := alice.Keyed("ask").Verify(0, asked)
	grant := a.Issued.Grant
	if a.Outcome != wire.Done || a.Assurance != "" || len(grant.Reveal()) != 32 ||
		time.Until(a.Issued.ExpiresAt) > 15*time.Minute {
		t.Fatalf("the grant: %+v", a)
	}
	if again := alice.Keyed("ask").Verify(2, asked); again.Issued.Grant.Reveal() != grant.Reveal() {
		t.Error("the request repeated has another grant")
	}
	redeem := func(p rig.Person, node int, grant string) string {
		return problem(p.At(node).ChangePassword(p.Context(), p.Account, wire.PasswordChange{Grant: secret(grant)}))
	}
	if again := alice.Verify(1, asked); again.Outcome != wire.Ended || again.Issued != nil {
		t.Errorf("asked for again: %+v", again)
	}
	for i, got := range []string{
		redeem(alice, 0, strings.Repeat("a", 32)), redeem(bob, 1, grant.Reveal()),
		redeem(f.Nobody(), 2, grant.Reveal()), redeem(alice.Keyed("use"), 0, grant.Reveal()),
		redeem(alice.Keyed("use"), 1, grant.Reveal()), redeem(alice, 2, grant.Reveal()),
	} {
		if want := []string{"grant", "grant", "grant", "", "", "grant"}[i]; got != want {
			t.Errorf("use %d of the grant: %q, want %q", i, got, want)
		}
	}
	alice.Told(wire.NoticePasswordReset)

	// A code is enough only where policy says so, and a device's no comes first.
	byCode := begin("")
	q := wire.Verification{SignIn: byCode.ID, Code: secret(phone.Code())}
	if got := alice.TryVerify(0, q); got != "policy" {
		t.Errorf("by a code: %q", got)
	}
	alice.Policy(func(p *wire.Policy) { p.ResetByCode, p.ResetLocalPresence = true, false })
	if a := alice.Verify(1, q); a.Outcome != wire.Done || a.Issued.Grant.IsZero() ||
		redeem(alice, 2, a.Issued.Grant.Reveal()) != "" {
		t.Errorf("by a code: %+v", a)
	}
	x = begin(phone.ID)
	alice.Decide(2, x, tablet.Deny(x, ""))
	if a := alice.Verify(0, wire.Verification{SignIn: x.ID, Signed: phone.Reset(x, true)}); a.Outcome != wire.Ended ||
		a.Issued != nil {
		t.Errorf("denied by the other device: %+v", a)
	}
}
