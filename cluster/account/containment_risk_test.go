package account

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"testing"

	"strongroom.internal/cluster/clustertest/passkeytest"
)

func init() {
	goldenCommands["command-dismiss-warnings"] = goldenCommand(func(c *Command) {
		c.DismissWarnings = &DismissWarnings{Version: "1767225600000-1", SignIn: "s1"}
	})
	goldenStates["state-dismissed-warning"] = &State{
		Version: 1, Salt: []byte("0123456789abcdef"), Created: start, Time: start, Keys: 0x303132333436,
		Credentials: []Credential{{ID: "app", Kind: Authenticator, Params: totp6, Added: start, Confirmed: start}},
		Warnings:    Warnings{List: []Warning{{Time: start, IsDismissed: true}}, Count: 1},
	}
}

// newDismissalWorld returns an account whose device "phone" is older than any warning.
func newDismissalWorld(t *testing.T) *world {
	w := holder(t, "phone")
	w.policy.OpenEnrolment, w.policy.AllowReveal = true, true
	w.policy.PasskeyPolicy = PasskeyPolicy{PasskeyRPID: rpID, PasskeyOrigins: []string{origin}}
	w.now += minute
	return w
}

// guessBackupCodes enters different wrong codes after a verified password. Backup codes cause no lockout.
func (w *world) guessBackupCodes(count int) {
	for range count {
		c := w.command()
		c.VerifyBackupCode = &VerifyBackupCode{MAC: fmt.Appendf(nil, "%032d", w.salts)}
		c.Claims.IsPasswordVerified = true
		w.want(Wrong, c)
	}
}

// causeWarning enters wrong codes, a minute after the last event and a minute before the next.
func (w *world) causeWarning() {
	w.now += minute
	w.guessBackupCodes(WrongCodesToWarn)
	w.now += minute
}

func (w *world) dismiss(signIn string) *Command {
	dismissal := &DismissWarnings{Version: w.state.WarningsVersion(), SignIn: signIn}
	return w.commandOf(func(c *Command) { c.DismissWarnings = dismissal })
}

// stepUpWithPhone returns the id of a new step-up with the oldest device.
func (w *world) stepUpWithPhone() string {
	id := fmt.Sprint("s", w.salts)
	w.signsIn(id, ForChange)
	return id
}

func (w *world) signWithPasskey(signIn, action string, key *passkeytest.Key) {
	r := key.Get(rpID, origin, w.challenged(signIn, action))
	w.want(Accepted, w.commandOf(func(c *Command) {
		c.VerifyPasskey = &VerifyPasskey{
			SignIn: signIn, Handle: r.ID, ClientData: r.ClientDataJSON,
			AuthenticatorData: r.AuthenticatorData, Signature: r.Signature,
		}
	}))
}

func (w *world) printBackupCodes(signIn string) {
	codes := &MakeBackupCodes{Codes: [][]byte{backupCodeMAC, make([]byte, MACSize)}, SignIn: signIn}
	w.want(Done, w.commandOf(func(c *Command) { c.MakeBackupCodes = codes }))
}

func (w *world) stepUpWithBackupCode(signIn string) {
	w.challenged(signIn, "")
	attempt := &VerifyBackupCode{MAC: backupCodeMAC, SignIn: signIn}
	w.want(Accepted, w.commandOf(func(c *Command) { c.VerifyBackupCode = attempt }))
}

func TestDismissalNeedsAFactorThatWorkedBeforeTheFirstWarning(t *testing.T) {
	key := passkeytest.New(passkeytest.Ed25519, "blue")
	for name, factor := range map[string]struct{ begin, finish, prove func(w *world) }{
		"device": {
			finish: func(w *world) { w.want(Done, w.device("tablet")) },
			prove:  func(w *world) { w.challenged("proof", ""); w.signInByAllow("proof", "tablet") },
		},
		"app": {
			begin:  func(w *world) { w.showSeed("app", "") },
			finish: func(w *world) { w.want(Accepted, w.verify(w.current("app"))) },
			prove: func(w *world) {
				w.now += minute
				w.challenged("proof", "")
				enter := w.enter("proof")
				enter.Enter.Matches = []Match{w.current("app")}
				w.want(Accepted, enter)
			},
		},
		"phone number": {
			begin: func(w *world) { w.want(Done, w.addPhone("mobile", "+14155550100")) },
			finish: func(w *world) {
				w.want(Done, w.sendPhone("mobile"))
				w.want(Accepted, w.verifyPhone("mobile", true))
			},
			prove: func(w *world) {
				w.now += minute
				w.challenged("proof", "")
				w.want(Done, w.send("proof", "mobile"))
				w.want(Accepted, w.enter("proof", w.live("proof", PhoneChannel("mobile"))))
			},
		},
		"passkey": {
			finish: func(w *world) { w.want(Done, w.addPasskey("blue", "creation", key)) },
			prove:  func(w *world) { w.signWithPasskey("proof", "", key) },
		},
		"replaced backup codes": {
			begin:  func(w *world) { w.printBackupCodes(w.stepUpWithPhone()) },
			finish: func(w *world) { w.printBackupCodes(w.stepUpWithPhone()) },
			prove:  func(w *world) { w.stepUpWithBackupCode("proof") },
		},
	} {
		warn := (*world).causeWarning
		waitAWeek := func(w *world) { w.now += HistoryPeriod }
		runAhead := func(w *world) { w.now += clockError }
		correctClocks := func(w *world) { w.setClocksBack(clockError); w.now += 2 * clockError }

		for order, c := range map[string]struct {
			steps []func(*world)
			want  Outcome
		}{
			"before":                   {[]func(*world){factor.begin, factor.finish, warn}, Done},
			"before a dropped warning": {[]func(*world){factor.begin, factor.finish, warn, waitAWeek}, Done},
			"after":                    {[]func(*world){warn, factor.begin, factor.finish}, FactorTooNew},
			"finished after":           {[]func(*world){factor.begin, warn, factor.finish}, FactorTooNew},
			"between two":              {[]func(*world){warn, factor.begin, factor.finish, warn}, FactorTooNew},
			"after a dropped warning": {
				[]func(*world){warn, waitAWeek, factor.begin, factor.finish, warn}, FactorTooNew,
			},
			"after, with wrong clocks": {
				[]func(*world){runAhead, warn, factor.begin, factor.finish, correctClocks}, FactorTooNew,
			},
		} {
			t.Run(name+" "+order, func(t *testing.T) {
				w := newDismissalWorld(t)
				for _, step := range c.steps {
					if step != nil {
						step(w)
					}
				}

				factor.prove(w)
				w.want(c.want, w.dismiss("proof"))
				if (w.state.WarnedSince() == 0) != (c.want == Done) {
					t.Errorf("the warnings are %+v", w.state.Warnings)
				}
			})
		}
	}
}

func TestDismissalNeedsAFreshStepUp(t *testing.T) {
	for name, prove := range map[string]func(w *world) (signIn string){
		"none":                func(*world) string { return "" },
		"an open one":         func(w *world) string { w.challenged("proof", ""); return "proof" },
		"an ordinary sign-in": func(w *world) string { w.verified("proof"); return "proof" },
		"an old one":          func(w *world) string { w.signsIn("proof", ForChange); w.now += hour; return "proof" },
		"one from before the last warning": func(w *world) string {
			w.signsIn("proof", ForChange)
			w.causeWarning()
			return "proof"
		},
		"one that was finished elsewhere": func(w *world) string { return w.finishElsewhere(w.beginPlain(ForChange)) },
		"old backup codes that it has replaced": func(w *world) string {
			w.stepUpWithBackupCode("proof")
			w.printBackupCodes("proof")
			return "proof"
		},
		"a temporary pass": func(w *world) string {
			proof := make([]byte, MACSize)
			w.state.Pass = Pass{
				Left: [][sha256.Size]byte{sha256.Sum256(proof), {}}, Added: start, From: start, Expires: w.now + hour,
			}
			w.beginFor("proof", ForBrowser) // a pass finishes no sign-in for a change
			attempt := &VerifyBackupCode{MAC: proof, SignIn: "proof", PassAdded: start, PassProof: proof}
			w.want(Accepted, w.commandOf(func(c *Command) { c.VerifyBackupCode = attempt }))
			return "proof"
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDismissalWorld(t)
			w.printBackupCodes(w.stepUpWithPhone())
			w.causeWarning()

			outcome := w.apply(w.dismiss(prove(w))).Outcome
			isRefused := outcome == StepUp || outcome == FactorTooNew
			if !isRefused || w.state.WarnedSince() == 0 {
				t.Errorf("the outcome is %v, and the warnings are %+v", outcome, w.state.Warnings)
			}
		})
	}
}

func TestDismissalNeedsTheSignatureOfItsStepUpsSession(t *testing.T) {
	w := newDismissalWorld(t)
	w.causeWarning()
	key := newHeldKey("proof", SessionAccount)
	begin := w.begin("proof")
	begin.Begin.Purpose = ForChange
	begin.Begin.Session = &NewSession{
		Key: key.Public().(ed25519.PublicKey), Uses: []SessionUse{{Kind: SessionAccount, Minutes: 10}},
	}
	w.want(Done, begin)
	w.signInByAllow("proof", "phone")

	w.want(StepUp, w.dismiss("proof"))
	w.want(Done, key.signStepUp(w.dismiss("proof")))
}

func TestDismissalInAKeysOnlyAccountNeedsASignatureForIt(t *testing.T) {
	w, key := newDismissalWorld(t), passkeytest.New(passkeytest.Ed25519, "blue")
	w.want(Done, w.addPasskey("blue", "creation", key))
	w.causeWarning()
	w.state.Passkeys.Only = true

	w.signWithPasskey("plain", "", key)
	w.want(StepUp, w.dismiss("plain"))
	w.signWithPasskey("other", actionKeysOnlyOff, key)
	w.want(StepUp, w.dismiss("other"))
	w.signWithPasskey("proof", actionDismiss, key)
	w.want(Done, w.dismiss("proof"))

	w.causeWarning()
	w.want(StepUp, w.dismiss("proof"))
}

func TestDismissalCoversNoWarningThatTheOwnerHasNotSeen(t *testing.T) {
	w := newDismissalWorld(t)
	w.guessBackupCodes(WrongCodesToWarn)
	dismissal := w.dismiss(w.stepUpWithPhone())
	w.guessBackupCodes(WrongCodesToWarn) // in the same millisecond

	w.want(WarningsChanged, dismissal)
}

func TestDismissalRestartsTheCountOfWrongCodes(t *testing.T) {
	w := newDismissalWorld(t)
	w.causeWarning()
	w.guessBackupCodes(WrongCodesToWarn - 1)
	w.want(Done, w.dismiss(w.stepUpWithPhone()))

	w.guessBackupCodes(WrongCodesToWarn - 1)
	if w.state.WarnedSince() != 0 {
		t.Fatalf("earlier codes still count: %+v", w.state.Warnings)
	}
	w.guessBackupCodes(1)
	if w.state.WarnedSince() == 0 {
		t.Error("later codes don't warn")
	}
}

func TestDismissedDenialWarnsAgainIfItWasNotTheOwner(t *testing.T) {
	w := newDismissalWorld(t)
	w.want(Done, w.begin("denied"))
	w.want(Done, w.deny("denied", "phone", NoReason))
	w.want(Done, w.dismiss(w.stepUpWithPhone()))

	w.want(Done, w.deny("denied", "phone", NotMe))
	if w.state.WarnedSince() == 0 {
		t.Errorf("the warnings are %+v", w.state.Warnings)
	}
}

func TestDismissalMakesAPasswordChangeRoutineUnlessAnotherRiskRemains(t *testing.T) {
	for _, c := range []struct {
		before, after string
		isKept        bool
	}{
		{"warning", "change", true},
		{"warning, idle week", "change", true},
		{"warning", "suspension, change", false},
		{"warning, suspension", "change", false},
		{"disabling, warning", "change", false},
	} {
		t.Run(c.before+", dismissal, "+c.after, func(t *testing.T) {
			w := newStockedWorld(t)
			w.play(c.before)
			w.want(Done, w.dismiss(w.stepUpWithPhone()))
			w.play(c.after)

			hasBrowser, hasPassword := w.state.Browser("laptop") != nil, w.state.AppPassword("mail") != nil
			if hasBrowser != c.isKept || hasPassword != c.isKept {
				t.Errorf("%q is left", w.listAccess())
			}
		})
	}
}

func TestDismissalNeedsAPasskeyWhereTheTenantRequiresOne(t *testing.T) {
	w, key := newDismissalWorld(t), passkeytest.New(passkeytest.Ed25519, "blue")
	w.want(Done, w.addPasskey("blue", "creation", key))
	w.causeWarning()
	w.policy.PasskeyRequired = true

	w.want(StepUp, w.dismiss(w.stepUpWithPhone()))
	w.signWithPasskey("proof", "", key)
	w.want(Done, w.dismiss("proof"))
}
