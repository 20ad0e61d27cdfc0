package account

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/cluster/clustertest/passkeytest"
)

func (w *world) beginFor(id string, purpose Purpose) *SignIn {
	w.t.Helper()
	c := w.begin(id)
	if c.Begin.Purpose = purpose; purpose != ForLegacy {
		c.Begin.Passkey = &ChallengeRequest{}
	}
	w.want(Done, c)
	return w.state.SignIn(id)
}

func TestMethodsAreWhatCanFinishTheSignIn(t *testing.T) {
	w := newPasskeyWorld(t)
	signIns := 0
	expect := func(purpose Purpose, want string) {
		t.Helper()
		signIns++
		x := w.beginFor(fmt.Sprint("in", signIns), purpose)
		if got := w.state.Methods(w.policy, x); got == nil || strings.Join(got, " ") != want {
			t.Errorf("a sign-in for %v lists %q, want %q", purpose, got, want)
		}
		w.want(Done, w.cancel(x.ID))
	}
	expect(ForBrowser, "otp") // without a factor, as many names without an account
	w.want(Done, w.addPasskey("blue", "s1", passkeytest.New(passkeytest.Ed25519, "owner")))
	expect(ForBrowser, "passkey")
	expect(ForLegacy, "")
	w.want(Done, w.device("tablet"))
	w.phone("mobile", "+14155550101")
	expect(ForBrowser, "passkey otp push phone backup_code")
	w.suspend("tablet", false)
	expect(ForLegacy, "phone")
	w.policy.PasskeyRequired = true
	expect(ForBrowser, "passkey")
	expect(ForLegacy, "")
	expect(ForChange, "passkey phone")
}

func TestSignInThatTakesNoCodeSendsNoneAndAsksNoDevice(t *testing.T) {
	w := newPasskeyWorld(t)
	w.want(Done, w.device("tablet"))
	w.phone("mobile", "+14155550101")
	w.policy.PasskeyRequired = true
	w.beginFor("s1", ForLegacy)
	if told := w.last().Devices; len(told) > 0 {
		t.Errorf("the devices %v are asked", told)
	}
	w.want(RefusedByPolicy, w.send("s1", "mobile"))
}

func TestNamesWithoutAnAccountListEveryUsualSetOfMethods(t *testing.T) {
	w := newPasskeyWorld(t)
	var lists []string
	for range 500 {
		w.state = nil
		x := w.beginFor("s1", ForBrowser)
		lists = append(lists, strings.Join(w.state.Methods(w.policy, x), " "))
	}
	for _, usual := range []string{"otp", "otp backup_code", "passkey", "passkey backup_code", "passkey otp backup_code", "otp push phone backup_code"} {
		if !slices.Contains(lists, usual) {
			t.Errorf("the list %q proves that a name is an account", usual)
		}
	}
}

func TestAbandonedSignInsMakeRoomAndRingNoMore(t *testing.T) {
	w := holder(t, "phone")
	w.beginFor("vpn", ForLegacy)
	for i := range 50 {
		w.beginFor(fmt.Sprint("tab", i), ForBrowser)
	}
	rings := slices.DeleteFunc(w.told(0, NoticeBegun), func(n Notice) bool { return len(n.Devices) == 0 })
	if len(rings) != MaxPrompts {
		t.Errorf("the device is asked %d times", len(rings))
	}
	w.beginFor("second vpn", ForLegacy)
	w.want(Accepted, w.commandOf(func(c *Command) {
		c.Enter = &Enter{SignIn: "vpn", Keys: w.state.Keys, Evaluated: true, Matches: []Match{w.current("phone")}, MACs: 3}
	}))
	w.is("second vpn", SignInBegun)
}

func TestTransportsWithAnUnknownNameSayNothing(t *testing.T) {
	if got := ParseTransports([]string{"nfc", "usb"}).Names(); !slices.Equal(got, []string{"usb", "nfc"}) {
		t.Errorf("usb and nfc are %q", got)
	}
	if got := ParseTransports([]string{"usb", "cable"}).Names(); got != nil {
		t.Errorf("usb and an unknown one are %q", got)
	}
}
