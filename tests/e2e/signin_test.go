//go:build e2e || !race

package e2e

import (
	"bytes"
	"context"
	"slices"
	"testing"
	"time"

	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// TestTheCodeFromThePhoneSignsInOnANewComputer: the phone is told by itself, and shows the code after Allow. The code
// makes the computer trusted in the same step.
func TestTheCodeFromThePhoneSignsInOnANewComputer(t *testing.T) {
	alice := tenant(t).Person()
	phone := alice.Device()
	x := alice.Begin(0, rig.NewMac)
	if x.State != wire.SignInOpen || x.Purpose != wire.PurposeDevice || !x.Devices || len(x.Phones) != 0 {
		t.Fatalf("begun: %+v", x)
	}
	told := alice.Told(wire.NoticeSignInBegun)
	if !slices.Equal(told.Devices, []string{phone.ID}) || told.SignIn != rig.ListedID(x) || !bytes.Equal(told.Nonce, x.Nonce) {
		t.Fatalf("the phone is told %+v", told)
	}
	zurich := wire.Place{
		Label: "Zürich, Switzerland", Latitude: 47.4, Longitude: 8.5, AccuracyKM: 20,
		Approximate: true,
	}
	if told.Place == nil || *told.Place != zurich || *x.Place != zurich {
		t.Errorf("the place is %+v", told.Place)
	}
	allowed := alice.Decide(1, x, phone.Allow(x))
	if allowed.Outcome != wire.Done || allowed.SignIn.State != wire.SignInAllowed {
		t.Fatalf("allowed: %+v", allowed)
	}
	code := phone.Open(x, allowed)

	// The front-end carries the code and can't read it.
	stranger, other := newKey(t), phone.About(x)
	other.ID = "another"
	for what, open := range map[string]func() (string, error){
		"another key": func() (string, error) {
			return stranger.OpenCode(phone.About(x), allowed.CodeNumber, allowed.SealedCode)
		},
		"another sign-in": func() (string, error) {
			return phone.Key.OpenCode(other, allowed.CodeNumber,
				allowed.SealedCode)
		},
	} {
		if _, err := open(); err == nil {
			t.Errorf("%s opened the code", what)
		}
	}

	mac := alice.NewDevice(func(d *wire.Device) *wire.Issued {
		v := alice.Verify(2, wire.Verification{
			SignIn: x.ID, Code: secret(code),
			Trust: &wire.NewCredential{Name: "Mac", Device: d},
		})
		if v.Outcome != wire.Accepted || v.Issued == nil {
			t.Fatalf("entered: %+v", v)
		}
		return v.Issued
	})
	alice.Told(wire.NoticeSignInAccepted)
	if c := alice.Credential(0, mac.ID); c.Name != "Mac" || len(c.Device.Certificate) == 0 ||
		c.Device.SignedIn == nil || !*c.Device.SignedIn {
		t.Errorf("the computer is listed as %+v", c)
	}

	// It is trusted now: its settings show codes, it decides the next sign-in, and it needs no code itself.
	if v := alice.Enter(0, mac.Code()); v.Outcome != wire.Accepted || v.Credential != mac.ID {
		t.Errorf("its own code: %+v", v)
	}
	if next := alice.Begin(1, rig.NewMac); mac.Allowed(2, next) == "" {
		t.Error("it shows no code")
	}
	if again := alice.Begin(1, wire.NewSignIn{Signed: mac.Present()}); again.State != wire.SignInTrusted ||
		again.Credential != mac.ID || again.ID != "" {
		t.Errorf("a sign-in on it: %+v", again)
	}
}

// TestSignInsDontStepOnEachOther: eight can be open, each with codes of its own.
func TestSignInsDontStepOnEachOther(t *testing.T) {
	alice := tenant(t).Person()
	phone := alice.Device()
	var open []*wire.SignIn
	for i := range 9 {
		open = append(open, alice.Begin(i, rig.NewMac))
	}
	if !open[4].Asked || open[5].Asked {
		t.Errorf("the phone is asked for the fifth: %v, and for the sixth: %v", open[4].Asked, open[5].Asked)
	}
	if v := alice.Enter(0, phone.Code(), open[0]); v.Outcome != wire.Ended {
		t.Errorf("the sign-in whose place the ninth has taken: %+v", v)
	}
	open = open[1:]
	codes := []string{phone.Allowed(0, open[0]), phone.Allowed(1, open[1]), phone.Allowed(2, open[2])}
	if v := alice.Enter(0, codes[1], open[0]); codes[0] != codes[1] && v.Outcome != wire.Wrong {
		t.Errorf("the code of another sign-in: %+v", v)
	}
	alice.Decide(0, open[1], phone.Deny(open[1], ""))
	for _, i := range []int{2, 0} {
		if v := alice.Enter(i, codes[i], open[i]); v.Outcome != wire.Accepted {
			t.Errorf("sign-in %d: %+v", i, v)
		}
	}
	alice.Begin(0, rig.NewMac) // there is room again
	if n := len(alice.Read(1).SignIns); n != 6 {
		t.Errorf("%d sign-ins are open, want 6", n)
	}
}

// TestWaitingForADecisionEndsWithIt, on whichever node.
func TestWaitingForADecisionEndsWithIt(t *testing.T) {
	alice := tenant(t).Person()
	phone := alice.Device()
	x := alice.Begin(0, rig.NewMac)
	waited := make(chan *wire.SignIn, 1)
	began := time.Now()
	go func() {
		x, err := alice.At(1).GetSignIn(context.WithoutCancel(t.Context()), alice.Account, x.ID,
			wire.SignInQuery{Wait: 30})
		if err != nil {
			t.Error(err)
		}
		waited <- x
	}()
	alice.Decide(2, x, phone.Allow(x))
	if x := <-waited; x == nil || x.State != wire.SignInAllowed || time.Since(began) > 25*time.Second {
		t.Errorf("after %v: %+v", time.Since(began), x)
	}
}

func newKey(t *testing.T) *device.Key {
	t.Helper()
	key, err := device.NewKey()
	rig.Check(t, err)
	return key
}
