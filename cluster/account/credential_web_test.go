package account

import (
	"slices"
	"testing"
)

// newWebWorld has an account whose only device is the web app "app".
func newWebWorld(t *testing.T, isLocked bool) *world {
	w := holder(t)
	w.want(Done, w.addWebApp("app", isLocked))
	return w
}

func (w *world) addWebApp(id string, isLocked bool) *Command {
	c := w.device(id)
	c.Enrol.Credential.Platform, c.Enrol.Credential.Locked = " Web", isLocked
	return c
}

func (w *world) setPush(device, push string) *Command {
	return w.commandOf(func(c *Command) { c.UpdateDevice = &UpdateDevice{Device: device, Push: push, ClearPush: push == ""} })
}

func (w *world) signInByAllow(signIn, device string) Result {
	w.t.Helper()
	w.want(Done, w.decide(signIn, device, true))
	return w.want(Accepted, w.enter(signIn, w.live(signIn, DeviceChannel(device))))
}

func TestWebAppIsUnreachableWithoutPush(t *testing.T) {
	w := newWebWorld(t, false)
	isUnreachable := func() bool { return w.state.Options(w.policy, &SignIn{}).Unreachable }
	noticesBefore, generation := len(w.notices), w.state.ProofGeneration("app")
	for _, push := range []string{"", "sealed", ""} {
		if w.want(Done, w.setPush("app", push)); isUnreachable() != (push == "") {
			t.Errorf("with the push %q, unreachable is %v", push, isUnreachable())
		}
	}
	if len(w.notices) != noticesBefore || w.state.ProofGeneration("app") != generation {
		t.Error("a new push has caused a notice, or ended the app's proofs")
	}
	if w.want(Done, w.device("phone")); isUnreachable() {
		t.Error("a device of another platform needs no push, and is unreachable")
	}
}

func TestWebAppProvesTwoFactorsWhileProtectionIsOff(t *testing.T) {
	w := newWebWorld(t, false)
	w.want(Done, w.device("phone"))
	for device, want := range map[string]Assurance{"app": TwoFactorLevel, "phone": PasswordLevel} {
		w.want(Done, w.begin(device))
		if got := w.signInByAllow(device, device).Assurance; got != want {
			t.Errorf("the code of %s is worth %v, want %v", device, got, want)
		}
	}
}

func TestWebAppProvesNothingWhilePolicyRefusesIt(t *testing.T) {
	w := newWebWorld(t, false)
	w.want(Done, w.begin("allowed"))
	w.want(Done, w.decide("allowed", "app", true))
	w.policy.NoWebDevices = true
	w.want(RefusedByPolicy, w.addWebApp("another", false))
	w.want(Suspended, w.enter("allowed", w.live("allowed", DeviceChannel("app"))))
	w.want(Suspended, w.checkDevice("app", challenge))
	if w.want(Done, w.begin("next")); len(w.last().Devices) != 0 {
		t.Errorf("%v are asked", w.last().Devices)
	}
	w.want(Suspended, w.decide("next", "app", true))
	w.policy.NoWebDevices = false
	w.signInByAllow("next", "app")
}

func TestWebAppNeedsACodeWhereBrowsersAreNotTrusted(t *testing.T) {
	w := newWebWorld(t, false)
	w.want(Done, w.device("phone"))
	w.want(Accepted, w.checkDevice("app", challenge))
	w.policy.NoBrowserTrust = true
	w.want(RefusedByPolicy, w.checkDevice("app", challenge))
	w.want(Accepted, w.checkDevice("phone", challenge))
}

func TestWebAppResetsAPasswordOnlyWithEveryGuard(t *testing.T) {
	type setting struct {
		isAllowed, isLocked, isPresent, isOfficer bool
		age                                       Time
	}
	for name, x := range map[string]struct {
		change func(*setting)
		want   Outcome
	}{
		"all guards pass": {func(*setting) {}, Done},
		"no policy":       {func(s *setting) { s.isAllowed = false }, RefusedByPolicy},
		"no lock":         {func(s *setting) { s.isLocked = false }, RefusedByPolicy},
		"not unlocked":    {func(s *setting) { s.isPresent = false }, RefusedByPolicy},
		"an officer":      {func(s *setting) { s.isOfficer = true }, RefusedByPolicy},
		"too young":       {func(s *setting) { s.age-- }, RefusedByPolicy},
	} {
		t.Run(name, func(t *testing.T) {
			s := setting{isAllowed: true, isLocked: true, isPresent: true, age: 7 * day}
			x.change(&s)
			w := newWebWorld(t, s.isLocked)
			w.policy.AllowWebReset, w.policy.IsOfficer = s.isAllowed, s.isOfficer
			w.now += s.age
			begin := w.begin("reset")
			begin.Begin.Purpose, begin.Begin.Own = ForPasswordReset, "app"
			w.want(Done, begin)
			if w.want(x.want, w.reset("reset", "app", s.isPresent)); x.want != Done {
				return
			}
			w.policy.AllowWebReset = false
			w.want(RefusedByPolicy, w.redeem(GrantReset, true))
			w.policy.AllowWebReset = true
			w.want(Done, w.redeem(GrantReset, true))
		})
	}
}

// countPrompts begins sign-ins that nobody answers, and returns how many of them have asked a device.
func (w *world) countPrompts(signIns int, purpose Purpose, cancels bool) (prompts int) {
	w.t.Helper()
	for range signIns {
		w.now += second
		c := w.begin(Pseudonym(w.command().Salt, "a", "sign-in"))
		c.Begin.Purpose = purpose
		if w.want(Done, c); slices.Contains(w.last().Devices, "app") {
			prompts++
		}
		if cancels {
			w.want(Done, w.cancel(c.Begin.SignIn))
		}
	}
	return prompts
}

func TestPromptsStopAfterFiveUnansweredAndResumeByThemselves(t *testing.T) {
	for _, cancels := range []bool{false, true} {
		w := newWebWorld(t, false)
		if n := w.countPrompts(50, ForBrowser, cancels); n != 5 {
			t.Errorf("50 sign-ins cause %d prompts", n)
		}
		w.want(Done, w.begin("owner"))
		w.signInByAllow("owner", "app")
		if n := w.countPrompts(5, ForLegacy, cancels); n != 0 {
			t.Errorf("the owner's sign-in gives a stranger %d more prompts", n)
		}
		w.now += 10 * minute
		if n := w.countPrompts(1, ForLegacy, cancels); n != 1 {
			t.Error("no device is asked after ten minutes")
		}
	}
}

func TestPromptsThatAreAnsweredDoNotCount(t *testing.T) {
	w := newWebWorld(t, false)
	for _, id := range []string{"a", "b", "c", "d", "e", "f", "g"} {
		if w.want(Done, w.begin(id)); len(w.last().Devices) == 0 {
			t.Fatalf("sign-in %s asks no device", id)
		}
		w.signInByAllow(id, "app")
	}
}

func TestPromptsAreLeftAfterPasswordResets(t *testing.T) {
	w := newWebWorld(t, false)
	resets := w.countPrompts(10, ForPasswordReset, true)
	if others := w.countPrompts(10, ForLegacy, true); resets != 2 || others != 3 {
		t.Errorf("resets cause %d prompts, and other sign-ins then %d", resets, others)
	}
}
