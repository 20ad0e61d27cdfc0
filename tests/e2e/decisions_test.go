//go:build e2e

package e2e

import (
	"slices"
	"testing"

	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// TestDontAllowIsFinal: no code of any channel finishes the sign-in, and no device can allow it any more.
func TestDontAllowIsFinal(t *testing.T) {
	alice := tenant(t).Person()
	phone, tablet := alice.Device(), alice.Device()
	x := alice.Begin(0, rig.NewMac)
	code := phone.Allowed(0, x)
	if a := alice.Decide(1, x, tablet.Deny(x, "")); a.SignIn.State != wire.SignInDenied || a.SealedCode != nil {
		t.Fatalf("denied: %+v", a)
	}
	alice.Told(wire.NoticeSignInDenied)
	for node := range 3 {
		for what, code := range map[string]string{"pushed": code, "settings'": tablet.Code()} {
			if v := alice.Enter(node, code, x); v.Outcome != wire.Ended {
				t.Errorf("node %d, the %s code: %+v", node, what, v)
			}
		}
		if got := alice.TryDecide(node, x, phone.Allow(x)); got != "ended" {
			t.Errorf("node %d: Allow after Don't Allow: %q", node, got)
		}
	}
}

// TestNotMeAlertsTheFrontend: the reason is signed by the device, and can follow later. After three denials, new
// sign-ins leave the devices in peace.
func TestNotMeAlertsTheFrontend(t *testing.T) {
	alice := tenant(t).Person()
	phone, tablet := alice.Device(), alice.Device()
	x := alice.Begin(0, rig.NewMac)
	invented, changed := tablet.Deny(x, ""), tablet.Deny(x, device.NotMe)
	invented.Reason, changed.Reason = device.NotMe, device.Mistake
	for node, d := range []wire.Decision{invented, changed} {
		if got := alice.TryDecide(node, x, d); got != "signature" {
			t.Errorf("a reason of the front-end's own: %q", got)
		}
	}
	if a := alice.Decide(2, x, tablet.Deny(x, device.NotMe)); a.SignIn.State != wire.SignInDenied ||
		a.SignIn.Reason != device.NotMe {
		t.Fatalf("denied: %+v", a)
	}
	alert := alice.Told(wire.NoticeSignInNotMe)
	if alert.SignIn != rig.ListedID(x) || alert.Reason != device.NotMe || alert.Credential != tablet.ID || alert.Place == nil ||
		!slices.Equal(alert.Devices, []string{phone.ID, tablet.ID}) {
		t.Errorf("the alert is %+v", alert)
	}
	for range 2 {
		x = alice.Begin(1, rig.NewMac)
		alice.Decide(2, x, phone.Deny(x, ""))
	}
	if a := alice.Decide(0, x, phone.Deny(x, device.NotMe)); a.SignIn.Reason != device.NotMe {
		t.Errorf("a reason that follows: %+v", a)
	}
	alice.ToldOf(func(n wire.Notice) bool { return n.Type == wire.NoticeSignInNotMe && n.Data.SignIn == rig.ListedID(x) })
	for node := range 3 {
		x := alice.Begin(node, rig.NewMac)
		told := alice.ToldOf(func(n wire.Notice) bool {
			return n.Type == wire.NoticeSignInBegun &&
				n.Data.SignIn == rig.ListedID(x)
		})
		if len(told.Devices) != 0 {
			t.Errorf("after three denials the devices are asked again: %+v", told)
		}
	}
}

// TestOnlyADeviceDecides: a front-end can't decide for it, and no decision counts twice or for another sign-in.
func TestOnlyADeviceDecides(t *testing.T) {
	alice := tenant(t).Person()
	phone, removed, forger := alice.Device(), alice.Device(), alice.Device()
	x, other := alice.Begin(0, rig.NewMac), alice.Begin(0, rig.NewMac)
	own := alice.Begin(0, wire.NewSignIn{Device: &wire.Device{ID: phone.ID}})
	forged, turned, gone := forger.Allow(x), phone.Deny(x, ""), removed.Allow(x)
	forged.Signed.By, turned.Decision = phone.ID, wire.Allow
	alice.Proved(phone).Remove(1, removed.ID)
	for i, c := range []struct {
		what, want string
		at         *wire.SignIn
		decision   wire.Decision
	}{
		{"a signature of the front-end's own", "signature", x, forged},
		{"Don't Allow turned into Allow", "signature", x, turned},
		{"the decision about another sign-in", "signature", other, phone.Allow(x)},
		{"the decision of a removed device", "not-found", x, gone},
		{"the device's own sign-in", "not-eligible", own, phone.Allow(own)},
	} {
		if got := alice.TryDecide(i, c.at, c.decision); got != c.want {
			t.Errorf("%s: %q, want %q", c.what, got, c.want)
		}
	}
	if v := alice.Enter(0, phone.Code(), own); v.Outcome != wire.Wrong {
		t.Errorf("a device's code for its own sign-in: %+v", v)
	}

	// The same decision again is the same code, and so is what the device asks for again.
	allow := phone.Allow(x)
	code := phone.Open(x, alice.Decide(0, x, allow))
	for node := range 3 {
		again, err := alice.At(node).SendCode(t.Context(), alice.Account,
			wire.CodeRequest{SignIn: x.ID, Signed: phone.Again(x)})
		rig.Check(t, err)
		if phone.Open(x, alice.Decide(node, x, allow)) != code || phone.Open(x, again) != code {
			t.Errorf("node %d: it is another code", node)
		}
	}
	stolen := forger.Again(x)
	stolen.By = phone.ID
	for what, signed := range map[string]*wire.Signed{
		"a device that has not allowed": forger.Again(x),
		"another key":                   stolen,
	} {
		if got := problem(alice.At(1).SendCode(t.Context(), alice.Account,
			wire.CodeRequest{SignIn: x.ID, Signed: signed})); got == "" {
			t.Errorf("%s gets the code", what)
		}
	}
	if v := alice.Enter(1, code, x); v.Outcome != wire.Accepted {
		t.Errorf("the code: %+v", v)
	}
	if got := alice.TryDecide(2, x, allow); got != "ended" {
		t.Errorf("the decision after the end: %q", got)
	}
}
