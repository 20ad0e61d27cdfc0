//go:build !race

package account

import (
	"testing"

	"pgregory.net/rapid"
)

// lockouts are the ways in which an honest owner loses every working factor, in a tenant without officers.
var lockouts = map[string]struct {
	lockOut func(*rapid.T) *world
	// helpBack is what operators or support do. It must give the owner the working seed "app".
	helpBack func(w *world, mark Mark)
}{
	"the only factor was suspended by mistake": {
		func(rt *rapid.T) *world {
			w := newAppUser(rt)
			w.suspend("app", false)
			return w
		},
		func(w *world, _ Mark) {
			w.want(StepUp, w.resume("app"))

			approved := w.commandOf(func(c *Command) { c.Resume = &Resume{Credentials: []string{"app"}} })
			d := Apply(w.policy, w.state, approved) // it has no encoding
			if d.Result.Outcome != Done {
				w.t.Fatalf("the operators' approval is answered %v", d.Result.Outcome)
			}
			w.state = d.Next
		},
	},
	"the backup codes ran out": {
		func(rt *rapid.T) *world {
			w, _ := newUserWithoutCodes(rt)
			return w
		},
		func(w *world, mark Mark) {
			w.want(StepUp, w.turnOff(TurnOff{}))
			w.now = max(w.now, w.state.Removable)
			w.want(Done, w.turnOff(TurnOff{WithoutOwner: true}))
			w.wantVerdict(PasswordIsEnough, mark)

			w.want(Done, withPermit(w.state.NewPermit("", w.now), w.showQRCode("app")))
			w.want(Accepted, w.confirmApp("app"))
		},
	},
}

// eventsOfALockout need no proof, so they can happen while the owner waits for help.
var eventsOfALockout = []func(*world){
	func(w *world) { w.now += hour },
	func(w *world) { w.now += 8 * day },
	func(w *world) { w.now += 400 * day },
	func(w *world) { w.beginPlain(ForBrowser) },
	func(w *world) { w.apply(w.verifyWithMAC()) },
	func(w *world) { w.want(Done, w.changePassword(ChangePassword{})) },
	func(w *world) { w.want(Done, w.signOutEverywhere()) },
	func(w *world) { w.suspend("", false); w.suspend("", true) },
	func(w *world) { w.apply(w.remove("app")) },
	func(w *world) { w.apply(w.remove("phone")) }, // from the list of lost devices
	func(w *world) { w.apply(w.remove(BackupCodesID)) },
	func(w *world) { w.restore(w.state) },
}

// TestPromisesToALockedOutOwner checks that the password alone never lets such an owner in, even at a site that has
// lost its mark, and that the way back works whatever has happened meanwhile.
func TestPromisesToALockedOutOwner(t *testing.T) {
	for name, lockout := range lockouts {
		t.Run(name, func(t *testing.T) {
			rapid.Check(t, func(rt *rapid.T) {
				w := lockout.lockOut(rt)
				mark := w.nextMark(Mark{})

				for range rapid.IntRange(0, 8).Draw(rt, "events") {
					evenly(eventsOfALockout).Draw(rt, "event")(w)
					if w.state.DecideSignIn(w.policy, Mark{}, false, w.now) == PasswordIsEnough {
						rt.Fatalf("the password is enough")
					}
				}

				w.now = max(w.now, w.state.RetryAt) // a guess after a restore locks the account for a while
				lockout.helpBack(w, mark)
				w.wantVerdict(SecondFactorNeeded, mark)
				w.permitOf(w.signInWith("app", ForBrowser))
			})
		})
	}
}
