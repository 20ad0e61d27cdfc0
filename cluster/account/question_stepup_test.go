package account

import "testing"

// finishElsewhere has the device "phone" allow a sign-in, and types its code after a password, as at a VPN.
func (w *world) finishElsewhere(signIn string) string {
	w.t.Helper()
	w.want(Done, w.decide(signIn, "phone", true))
	c := w.enter("", w.live(signIn, "device/phone"))
	c.Enter.Repeat = c.Salt[:RepeatSize]
	w.want(Accepted, c)
	w.is(signIn, SignInVerified)
	return signIn
}

func TestGuardedChangesNeedTheSecretOrThePermitOfAFreshSignIn(t *testing.T) {
	forEachGuardedChange(t, func(t *testing.T, change func(*world) *Command) {
		w, _ := newEquippedUser(t)
		stale := w.permitOf(w.signInWith("app", ForChange))
		w.now += DefaultStepUpMinutes * minute
		fresh := w.signInWith("app", ForChange)

		w.want(StepUp, change(w))
		w.want(StepUp, citing("made up", change(w)))
		w.want(StepUp, withBareID(fresh, change(w)))
		w.want(StepUp, withPermit(stale, change(w)))
		w.want(StepUp, citing(fresh, withPermit(stale, change(w))))

		withSecret := *w
		withSecret.want(Done, citing(fresh, change(&withSecret)))
		w.want(Done, withPermit(w.permitOf(fresh), change(w)))
	})
}

// The rows are those of "Step-ups" in PERMITS.md.
func TestSignInIsAStepUpOnlyForWhoShowsMoreThanItsID(t *testing.T) {
	const (
		bareID = 1 << iota
		sameClient
		secret
		permit
		signature
	)
	withOptions := func(hasSecret bool) func(*world) string {
		return func(w *world) string {
			c := w.begin("options")
			c.Begin.Purpose, c.Begin.Passkey, c.Begin.HasSecret = ForBrowser, &ChallengeRequest{}, hasSecret
			w.want(Done, c)
			w.want(Accepted, w.enterCodeOf("app", "options"))
			return "options"
		}
	}
	elsewhereWithKey := func(w *world) string {
		c := w.begin("keyed")
		key := newHeldKey("keyed", SessionSSO)
		c.Begin.Purpose = ForBrowser
		c.Begin.Session = &NewSession{Key: []byte(key.PrivateKey[32:]), Uses: []SessionUse{hourOfSSO}}
		w.want(Done, c)
		return w.finishElsewhere("keyed")
	}

	senders := map[int]func(w *world, signIn string, c *Command){
		bareID:     func(*world, string, *Command) {},
		sameClient: func(w *world, _ string, c *Command) { c.Actor = w.command().Actor },
		secret:     func(_ *world, _ string, c *Command) { c.HasStepUpSecret = true },
		signature:  func(_ *world, signIn string, c *Command) { newHeldKey(signIn, SessionSSO).signStepUp(c) },
		permit: func(w *world, signIn string, c *Command) {
			forged := w.state.NewPermit(w.state.SignIn(signIn).Prover(), w.now)
			forged.SignIn = signIn
			withPermit(forged, c)
		},
	}

	for name, row := range map[string]struct {
		signIn     func(*world) string
		countsWith int
	}{
		"with a session's key":      {func(w *world) string { return w.openSession("phone", hourOfSSO).signIn }, signature},
		"with options":              {withOptions(false), sameClient | permit | secret}, // whose secret nobody is shown
		"with options and a secret": {withOptions(true), secret | permit},
		"any other":                 {func(w *world) string { return w.signInWith("app", ForBrowser) }, secret | permit},
		"for legacy software":       {func(w *world) string { return w.signInWith("app", ForLegacy) }, 0},
		"finished elsewhere": {func(w *world) string {
			return w.finishElsewhere(w.beginPlain(ForChange))
		}, 0},
		"with a key, elsewhere": {elsewhereWithKey, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := newEquippedUser(t)
			signIn := row.signIn(w)

			for shown, show := range senders {
				c := withBareID(signIn, w.showQRCode(w.newID("app")))
				c.Actor = "spiffe://strongroom.example/frontend/acme/other"
				show(w, signIn, c)

				if got := w.apply(c).Outcome; (got == Done) != (row.countsWith&shown != 0) {
					t.Errorf("the sender %05b is answered %v", shown, got)
				}
			}
		})
	}
}

func TestPasskeysApprovalCountsForItsChangeFromAnyClient(t *testing.T) {
	w, passkey := newEquippedUser(t)
	w.signWithPasskey("approval", actionDelete, passkey)
	fromAnotherClient := func(c *Command) *Command {
		c.Actor = "spiffe://strongroom.example/frontend/acme/other"
		return withBareID("approval", c)
	}

	w.want(StepUp, fromAnotherClient(w.remove("app")))
	w.want(StepUp, fromAnotherClient(w.turnOff(TurnOff{})))
	w.want(Done, fromAnotherClient(w.delete("")))
}

func TestJustConfirmedPhoneIsAProofOnlyForWhoHasTypedItsCode(t *testing.T) {
	w := newNewcomer(t)
	w.phone("mobile", "+14155550101")

	w.want(StepUp, w.another("thief", ""))
	w.want(StepUp, withBareID("mobile", w.another("thief", "")))
	w.want(Done, withPermit(w.permitOf("mobile"), w.another("own", "")))
}

func TestPasskeyThatIsReportedLostWithoutAStepUpIsOnlySuspended(t *testing.T) {
	for _, isErased := range []bool{false, true} {
		w, _ := newEquippedUser(t)
		w.want(Done, w.lose("blue", isErased))
		if w.state.Passkey("blue") == nil || w.state.SuspendedAt("blue") == 0 {
			t.Fatalf("erased: %t. The state is %+v", isErased, w.state)
		}

		w.want(Done, citing(w.signInWith("app", ForChange), w.lose("blue", isErased)))
		if w.state.Passkey("blue") != nil {
			t.Errorf("erased: %t. The passkey outlasts the owner's report", isErased)
		}
	}
}

func TestDeletionThatIsAskedForTwiceNeedsSupport(t *testing.T) {
	w := newAppUser(t)
	session := w.permitOf(w.signInWith("app", ForBrowser))
	fromSession := func() *Command {
		return withPermit(session, w.commandOf(func(c *Command) { c.Delete = &Delete{} }))
	}

	w.want(StepUp, fromSession())
	if w.state.Removable != 0 {
		t.Error("the refusal has begun a wait")
	}

	w.now = w.want(NotYet, w.delete("")).RetryAt
	w.want(StepUp, fromSession())
	w.want(Done, w.delete(""))
}

func TestDeletionEndsNoSuspensionUnnoticed(t *testing.T) {
	w := newNewcomer(t)
	w.suspend("", false)
	w.want(Suspended, w.delete(""))

	knowing := w.delete("")
	knowing.Delete.EvenIfSuspended = true
	w.want(Done, knowing)
}
