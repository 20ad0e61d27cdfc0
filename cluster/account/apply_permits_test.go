package account

import (
	"testing"

	"strongroom.internal/cluster/clustertest/passkeytest"
)

func creatingAccount(c *Command) *Command {
	c.CreateAccount = true
	return c
}

func TestCommandCreatesAMissingAccountIfItSaysSo(t *testing.T) {
	for name, makeCommand := range map[string]func(*world) *Command{
		"a suspension":            (*world).suspendAccount,
		"a new password":          (*world).newPassword,
		"the end of all sessions": (*world).signOutEverywhere,
		"a first app":             additions["add an app"],
		"a first number":          additions["add a number"],
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.want(NotFound, makeCommand(w))
			w.atLevel(9).want(NotFound, creatingAccount(makeCommand(w)))

			w.upgrade()
			w.want(Done, creatingAccount(makeCommand(w)))
			if w.state == nil || w.state.Phantom || !w.logged(`"operation":"create-account"`, `"outcome":"done"`) {
				t.Errorf("the state is %+v, and the log %q", w.state, w.entries)
			}
		})
	}
}

func TestRefusedCommandCreatesNoAccount(t *testing.T) {
	w := newWorld(t)
	stale := w.state.NewPermit("", w.now-FirstFactorWithin)
	w.want(StepUp, creatingAccount(withPermit(stale, w.showQRCode("app"))))
	w.want(NotFound, creatingAccount(w.changePassword(ChangePassword{Device: "unknown"})))

	if w.state != nil {
		t.Errorf("the name has the record %+v", w.state)
	}
}

func TestFirstPasskeyCreatesItsAccount(t *testing.T) {
	w := newWorld(t)
	w.policy.PasskeyPolicy = PasskeyPolicy{PasskeyRPID: rpID, PasskeyOrigins: []string{origin}}
	strangers := w.beginPlain(ForBrowser)
	c := creatingAccount(w.addPasskey("blue", "registration", passkeytest.New(passkeytest.Ed25519, "blue")))

	forged := *c
	forged.AddPasskey = &AddPasskey{
		ID: "blue", Challenge: "registration", ClientData: []byte("{}"), Attestation: []byte("x"),
	}
	if w.want(BadSignature, &forged); !w.state.Phantom {
		t.Fatal("a refused passkey has created the account")
	}

	w.want(Done, c)
	if w.state.Phantom || w.state.Passkey("blue") == nil || w.state.SignIn(strangers) != nil {
		t.Fatalf("the state is %+v", w.state)
	}
	w.wantVerdict(SecondFactorNeeded, Mark{})
}

// confirmations add a first factor with the id "new", and return the command that has its first code.
var confirmations = map[string]func(*world) *Command{
	"an app": func(w *world) *Command {
		w.want(Done, w.showQRCode("new"))
		return w.confirmApp("new")
	},
	"a number": func(w *world) *Command {
		w.want(Done, w.addGuardedPhone("new"))
		w.want(Done, w.sendPhone("new"))
		return w.verifyPhone("new", true)
	},
}

func TestConfirmationGivesAPermitThatIsAStepUp(t *testing.T) {
	for name, prepare := range confirmations {
		t.Run(name, func(t *testing.T) {
			w := newNewcomer(t)
			w.want(Accepted, prepare(w))
			w.wantVerdict(SecondFactorNeeded, Mark{})

			w.want(StepUp, withBareID("new", w.newBackupCodes()))
			w.want(Done, withPermit(w.permitOf("new"), w.newBackupCodes()))
		})
	}
}

func TestConfirmationUnderRequiredPasskeysGivesNoPermit(t *testing.T) {
	for name, prepare := range confirmations {
		t.Run(name, func(t *testing.T) {
			w := newNewcomer(t)
			w.policy.PasskeyRequired = true
			w.want(Accepted, prepare(w))

			if _, isGiven := w.state.FindPermitOfSignIn(w.policy, "new", w.now); isGiven {
				t.Error("a code lets the user in")
			}
		})
	}
}

func TestWrongFirstCodeConfirmsNothing(t *testing.T) {
	w := newNewcomer(t)
	w.want(Done, w.showQRCode("new"))
	c := w.confirmApp("new")
	c.Verify.Matches = nil

	if w.want(Wrong, c); w.state.SignIn("new") != nil || w.state.Failures != 1 {
		t.Errorf("the sign-ins are %+v, after %d failures", w.state.SignIns, w.state.Failures)
	}
	w.wantVerdict(PasswordIsEnough, Mark{})
}

// Otherwise, any code would be a sign-in for a change, also where the policy refuses codes.
func TestConfirmationTakesOnlyTheCodeOfAnUnusedSeed(t *testing.T) {
	w := newAppUser(t)
	w.want(Done, citing(w.signInWith("app", ForChange), w.showQRCode("new")))
	w.now += minute

	w.want(Exists, w.confirmApp("app"))
	w.want(NotFound, w.confirmApp("unknown"))

	withOtherCode := w.confirmApp("app")
	withOtherCode.Verify.Device = "new"
	if w.want(Wrong, withOtherCode); w.state.SignIn("app") != nil || w.state.SignIn("new") != nil {
		t.Errorf("the sign-ins are %+v", w.state.SignIns)
	}
}

func TestConfirmationFindsAPlaceAmongOpenSignIns(t *testing.T) {
	w := newNewcomer(t)
	c := confirmations["an app"](w)
	for range MaxSignIns {
		w.beginPlain(ForBrowser)
	}

	w.want(Accepted, c)
	if w.permitOf("new"); len(w.state.SignIns) > MaxSignIns {
		t.Errorf("the account has %d sign-ins", len(w.state.SignIns))
	}
}
