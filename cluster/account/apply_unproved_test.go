package account

import (
	"testing"

	"strongroom.internal/cluster/clustertest/passkeytest"
)

// newUnenrolledWorld has an account without a factor, whose tenant allows every kind of credential.
func newUnenrolledWorld(t *testing.T) *world {
	w := newPasskeyWorld(t)
	w.policy.OpenEnrolment = false
	w.policy.AllowAppPasswords, w.policy.AllowTwoStepImport = true, true
	w.policy.Platforms = []Platform{{Name: "old", Minimum: "9"}}
	return w
}

var firstFactors = map[string]func(*world){
	"device":       func(w *world) { w.want(Done, w.device("first")) },
	"phone number": func(w *world) { w.phone("first", "+14155550100") },
	"app": func(w *world) {
		w.showSeed("first", "")
		w.want(Accepted, w.verify(w.current("first")))
	},
	"passkey": func(w *world) {
		w.want(Done, w.addPasskey("first", "own", passkeytest.New(passkeytest.Ed25519, "owner")))
	},
}

// unprovedBeginnings are what somebody with only the password can leave on an account, and whether that is still there.
var unprovedBeginnings = map[string]struct {
	begin  func(*world)
	isLeft func(*world) bool
}{
	"unconfirmed number": {
		func(w *world) { w.want(Done, w.addPhone("planted", "+14155550166")) },
		func(w *world) bool { return w.state.Phone("planted") != nil },
	},
	"unconfirmed number of two-step verification": {
		func(w *world) {
			c := w.enrolSteps(false, StepPhone{ID: "planted", Number: "+14155550166"})
			c.EnrolTwoStep.Platform, c.EnrolTwoStep.SystemVersion = "old", "1"
			w.want(Done, c)
		},
		func(w *world) bool { return len(w.state.TwoStep.Phones) > 0 },
	},
	"app password": {
		func(w *world) { w.want(Done, w.createAppPassword("planted", "secret")) },
		func(w *world) bool { return w.state.AppPassword("planted") != nil },
	},
	"passkey registration": {
		func(w *world) { w.challenged("planted", "") },
		func(w *world) bool { return w.state.SignIn("planted").canRegisterPasskey(w.now) },
	},
}

func TestFirstFactorEndsWhatWasBegunWithoutAProof(t *testing.T) {
	for factor, addFactor := range firstFactors {
		for name, planted := range unprovedBeginnings {
			w := newUnenrolledWorld(t)
			planted.begin(w)
			addFactor(w)
			if planted.isLeft(w) {
				t.Errorf("after a first %s, the %s is left", factor, name)
			}
		}
	}
}

func TestFirstFactorOfAnImportEndsNothing(t *testing.T) {
	for name, planted := range unprovedBeginnings {
		w := newUnenrolledWorld(t)
		w.policy.OpenEnrolment = true
		planted.begin(w)
		w.want(Done, w.authenticator("token", ImportedDoor))
		if !planted.isLeft(w) {
			t.Errorf("the %s has ended", name)
		}
	}
}

func TestFactorAfterAResetKeepsTheAppPasswordThatOfficersLeft(t *testing.T) {
	w := newManagedWorld(t)
	w.policy.AllowAppPasswords = true
	w.want(Done, w.asOwner(w.createAppPassword("mail", "secret")))
	w.resetByOfficers("token", "phone")

	w.showSeed("app", "token")
	w.want(Accepted, w.verify(w.current("app")))
	w.want(Accepted, w.verifyAppPassword("secret"))
}
