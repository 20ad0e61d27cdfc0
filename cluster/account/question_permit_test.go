package account

import (
	"testing"

	"strongroom.internal/cluster/clustertest/passkeytest"
)

func TestPermitEndsWithWhateverEndsItsProof(t *testing.T) {
	send := func(makeCommand func(*world) *Command) func(*world) {
		return func(w *world) { w.want(Done, makeCommand(w)) }
	}
	suspendAndResume := func(id string) func(*world) {
		return func(w *world) {
			w.suspend(id, false)
			w.suspend(id, true)
		}
	}
	remove := func(id string) func(*world) {
		return func(w *world) { w.want(Done, citing(w.signInWith("phone", ForChange), w.remove(id))) }
	}

	for name, c := range map[string]struct {
		event func(*world)
		ends  bool
	}{
		"a year":                         {func(w *world) { w.now += 365 * day }, false},
		"another sign-in":                {func(w *world) { w.signInWith("app", ForBrowser) }, false},
		"a wrong code":                   {func(w *world) { w.want(Wrong, w.verifyWithMAC()) }, false},
		"another factor's suspension":    {suspendAndResume("blue"), false},
		"another factor's removal":       {remove("blue"), false},
		"its factor's lifted suspension": {suspendAndResume("app"), true},
		"its factor's removal":           {remove("app"), true},
		"a lifted suspension":            {func(w *world) { w.suspend("", false); w.suspend("", true) }, true},
		"a new password":                 {send((*world).newPassword), true},
		"a lost device":                  {send(func(w *world) *Command { return w.lose("phone", false) }), true},
		"the end of all sessions":        {send((*world).signOutEverywhere), true},
		"a policy that requires passkeys": {
			func(w *world) { w.state = w.state.ApplyTightenings(Tightenings{Codes: 1}) }, true,
		},
		"a deletion": {func(w *world) { w.want(Done, w.delete(w.signInWith("phone", ForChange))) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := newEquippedUser(t)
			permit := w.permitOf(w.signInWith("app", ForBrowser))

			c.event(w)
			if w.isValid(permit) == c.ends {
				t.Errorf("the permit must end: %t", c.ends)
			}
		})
	}
}

func TestPermitOfThePasswordAloneEndsWhenThatIsNotEnough(t *testing.T) {
	addApp := func(w *world) { w.want(Done, w.authenticator("app", ImportedDoor)) }

	for name, c := range map[string]struct {
		event func(*world)
		ends  bool
	}{
		"a year":                   {func(w *world) { w.now += 365 * day }, false},
		"an unused QR code":        {func(w *world) { w.want(Done, w.showQRCode("app")) }, false},
		"a first factor":           {addApp, true},
		"a required second factor": {func(w *world) { w.policy.SecondFactor = SecondFactorRequired }, true},
		"a lifted suspension":      {func(w *world) { w.suspend("", false); w.suspend("", true) }, true},
		"a new password":           {func(w *world) { w.want(Done, w.changePassword(ChangePassword{})) }, true},
		"the end of all sessions":  {func(w *world) { w.want(Done, w.signOutEverywhere()) }, true},
		"two-factor on and off": {func(w *world) {
			addApp(w)
			w.want(Done, w.turnOff(TurnOff{SignIn: w.signInWith("app", ForChange)}))
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			permit := w.state.NewPermit("", w.now)
			if !w.isValid(permit) {
				t.Fatal("the permit needs an account")
			}

			w.want(Done, w.create())
			c.event(w)
			if w.isValid(permit) == c.ends {
				t.Errorf("the permit must end: %t", c.ends)
			}
		})
	}
}

func TestPermitOfABrowserEndsWithItsTrust(t *testing.T) {
	w := newAppUser(t)
	w.policy.BrowserDays = 1
	w.want(Done, w.trustBrowser("laptop", "laptop", w.signInWith("app", ForBrowser)))
	permit := w.state.NewPermit("laptop", w.now)

	if w.now += day - 1; !w.isValid(permit) {
		t.Error("the permit has ended early")
	}
	if w.now++; w.isValid(permit) {
		t.Error("the permit outlasts its browser")
	}
}

// A node passes the zero permit if the MAC is wrong.
func TestZeroPermitIsNeverValid(t *testing.T) {
	w := newNewcomer(t)
	if w.isValid(Permit{}) {
		t.Error("the zero permit is valid")
	}
	w.want(StepUp, withPermit(Permit{}, w.showQRCode("app")))
}

func TestSignInGivesAPermitOnlyIfItLetsItsUserIn(t *testing.T) {
	type key = *passkeytest.Key
	withApp := func(purpose Purpose) func(*world, key) string {
		return func(w *world, _ key) string { return w.signInWith("app", purpose) }
	}
	withPasskey := func(action string) func(*world, key) string {
		return func(w *world, passkey key) string {
			w.signWithPasskey("signed", action, passkey)
			return "signed"
		}
	}
	underRequiredPasskeys := func(age Time, signIn func(*world, key) string) func(*world, key) string {
		return func(w *world, passkey key) string {
			w.policy.PasskeyRequired = true
			w.now += age
			return signIn(w, passkey)
		}
	}

	for name, c := range map[string]struct {
		signIn      func(*world, key) string
		givesPermit bool
	}{
		"in a browser":         {withApp(ForBrowser), true},
		"for a change":         {withApp(ForChange), true},
		"with a passkey":       {withPasskey(""), true},
		"unknown":              {func(*world, key) string { return "unknown" }, false},
		"open":                 {func(w *world, _ key) string { return w.beginPlain(ForBrowser) }, false},
		"for legacy software":  {withApp(ForLegacy), false},
		"for a password reset": {withApp(ForPasswordReset), false},
		"for one change":       {withPasskey(actionDelete), false},
		"with a session's key": {func(w *world, _ key) string { return w.openSession("phone", hourOfSSO).signIn }, false},
		"finished elsewhere": {func(w *world, _ key) string {
			return w.finishElsewhere(w.beginPlain(ForBrowser))
		}, false},
		"of a renamed account": {func(w *world, _ key) string {
			w.state.Person = Person{ID: "id-1", Renamed: true}
			return w.signInWith("app", ForBrowser)
		}, false},
		"with a code where passkeys are required":    {underRequiredPasskeys(passkeyWait, withApp(ForChange)), false},
		"with a required passkey that is still new":  {underRequiredPasskeys(0, withPasskey("")), false},
		"with a required passkey whose wait is over": {underRequiredPasskeys(passkeyWait, withPasskey("")), true},
	} {
		t.Run(name, func(t *testing.T) {
			w, passkey := newEquippedUser(t)
			signIn := c.signIn(w, passkey)
			if _, isGiven := w.state.FindPermitOfSignIn(w.policy, signIn, w.now); isGiven != c.givesPermit {
				t.Errorf("it gives a permit: %t", isGiven)
			}
		})
	}
}

// changesWithNextPermit end the permit with which they are made.
var changesWithNextPermit = map[string]func(*world) *Command{
	"a new password":   (*world).newPassword,
	"new backup codes": (*world).newBackupCodes,
	"two-factor off":   func(w *world) *Command { return w.turnOff(TurnOff{}) },
}

// signInWithBackupCode returns an account with an app, and the permit of a sign-in with its backup code.
func signInWithBackupCode(t *testing.T) (*world, Permit) {
	w := newAppUser(t)
	w.want(Done, citing(w.signInWith("app", ForChange), w.newBackupCodes()))
	return w, w.permitOf(w.useBackupCode(ForChange))
}

func TestNextPermitKeepsItsUserSignedIn(t *testing.T) {
	for name, change := range changesWithNextPermit {
		t.Run(name, func(t *testing.T) {
			w, old := signInWithBackupCode(t)
			c := w.with(requestID(1), withPermit(old, change(w)))
			next, isNeeded := c.NextPermit()
			if !isNeeded || w.isValid(next) {
				t.Fatalf("before the change, the next permit is needed: %t, and valid: %t", isNeeded, w.isValid(next))
			}

			w.want(Done, c)
			if w.isValid(old) || !w.isValid(next) {
				t.Errorf("the old permit is valid: %t, and the next one: %t", w.isValid(old), w.isValid(next))
			}
			if retry := w.want(Done, c); !retry.Replayed || !w.isValid(next) {
				t.Errorf("a retry is answered %+v, and the next permit is valid: %t", retry, w.isValid(next))
			}
		})
	}
}

func TestNextPermitRevivesNoEndedPermit(t *testing.T) {
	for name, change := range changesWithNextPermit {
		t.Run(name, func(t *testing.T) {
			w, old := signInWithBackupCode(t)
			w.want(Done, w.signOutEverywhere())

			c := withPermit(old, change(w))
			outcome := w.apply(c).Outcome
			if next, _ := c.NextPermit(); outcome == Done && w.isValid(next) {
				t.Error("the next permit is valid")
			}
		})
	}
}

// Otherwise, a thief could get the owner's next permit by repeating their idempotency key.
func TestRetryWithAnotherPermitIsAConflict(t *testing.T) {
	w := newNewcomer(t)
	stolen := w.state.NewPermit("", w.now)
	w.now += minute
	own := w.state.NewPermit("", w.now)

	w.want(Done, w.with(requestID(1), withPermit(own, w.changePassword(ChangePassword{}))))
	w.want(Conflict, w.with(requestID(1), withPermit(stolen, w.changePassword(ChangePassword{}))))
}

func TestOtherChangesNeedNoNextPermit(t *testing.T) {
	w := newAppUser(t)
	permit := w.permitOf(w.signInWith("app", ForChange))

	for _, c := range []*Command{withPermit(permit, w.newBackupCodes()), withPermit(permit, w.showQRCode("other"))} {
		w.want(Done, c)
		if _, isNeeded := c.NextPermit(); isNeeded || !w.isValid(permit) {
			t.Errorf("after %s, a next permit is needed: %t, and the old one is valid: %t",
				kindOf(c), isNeeded, w.isValid(permit))
		}
	}
	if _, isNeeded := w.changePassword(ChangePassword{}).NextPermit(); isNeeded {
		t.Error("a request without a permit gets one")
	}
}

func TestPermitOfThePasswordAloneAddsAWayInForTenMinutes(t *testing.T) {
	for name, add := range additions {
		t.Run(name, func(t *testing.T) {
			for age, want := range map[Time]Outcome{10*minute - 1: Done, 10 * minute: StepUp, -hour: StepUp} {
				w := newNewcomer(t)
				w.want(want, withPermit(w.state.NewPermit("", w.now-age), add(w)))
			}

			imported := newNewcomer(t)
			imported.now += day
			imported.want(Done, add(imported))
		})
	}
}

func TestNextPermitIsNoYoungerThanTheOldOne(t *testing.T) {
	for _, name := range []string{"a new password", "two-factor off"} {
		w := newNewcomer(t)
		old := w.state.NewPermit("", w.now)
		w.now += hour

		c := withPermit(old, changesWithNextPermit[name](w))
		w.want(Done, c)
		next, _ := c.NextPermit()
		w.want(StepUp, withPermit(next, w.showQRCode("thief")))
	}
}

// After the wait, the account takes a first factor without a proof.
func TestPermitOfTheLastBackupCodeAddsAFactorOnlyWhileItIsFresh(t *testing.T) {
	for age, want := range map[Time]Outcome{minute: Done, hour: StepUp, 8 * day: StepUp} {
		w, signIn := newUserWithoutCodes(t)
		permit := w.permitOf(signIn)
		w.now += age
		w.want(want, withPermit(permit, w.showQRCode("new")))
	}
}

func TestEndedPermitStillShutsAnIntruderOut(t *testing.T) {
	for name, shutOut := range map[string]func(*world) *Command{
		"a suspension":            (*world).suspendAccount,
		"a lost device":           func(w *world) *Command { return w.lose("phone", false) },
		"a new password":          (*world).newPassword,
		"the end of all sessions": (*world).signOutEverywhere,
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := newEquippedUser(t)
			permit := w.permitOf(w.signInWith("app", ForChange))
			w.want(Done, w.signOutEverywhere())
			w.want(Done, withPermit(permit, shutOut(w)))
		})
	}
}

func TestEndedPermitLiftsNoSuspension(t *testing.T) {
	w := newAppUser(t)
	permit := w.permitOf(w.signInWith("app", ForChange))
	w.suspend("", false)

	w.want(StepUp, withPermit(permit, w.resume("")))
	w.want(Done, w.resume(""))
}
