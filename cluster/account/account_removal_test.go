package account

import (
	"slices"
	"testing"
)

// delete is a request of support, which waits unless the owner has agreed in the sign-in.
func (w *world) delete(signIn string) *Command {
	return w.commandOf(func(c *Command) { c.Delete = &Delete{SignIn: signIn, WithoutOwner: w.policy.Level >= LevelPermits} })
}

// waitAndApply asks for a removal without a proof, and again when its wait is over.
func (w *world) waitAndApply(removal *Command) {
	w.t.Helper()
	w.now = w.want(NotYet, removal).RetryAt
	removal.Time = w.now
	w.want(Done, removal)
}

// another is a device that a front-end adds on its own.
func (w *world) another(id, signIn string) *Command {
	c := w.device(id)
	c.Enrol.Guarded, c.Enrol.SignIn = true, signIn
	return c
}

// signsIn finishes a sign-in with the phone.
func (w *world) signsIn(id string, purpose Purpose) {
	w.t.Helper()
	c := w.begin(id)
	c.Begin.Purpose = purpose
	w.want(Done, c)
	w.want(Done, w.decide(id, "phone", true))
	w.want(Accepted, w.enter(id, w.live(id, "device/phone")))
}

// Otherwise, anyone with a front-end's certificate could take an account over: delete it, create it again, and add a
// device.
func TestDeletingAnAccountWithAFactorTakesAWait(t *testing.T) {
	for factor, give := range map[string]func(*world){
		"a device":        func(w *world) { w.want(Done, w.device("phone")) },
		"an app":          func(w *world) { w.want(Done, w.enrolKind(Authenticator, "app")) },
		"a phone":         func(w *world) { w.phone("p1", "+14155550101") },
		"two-step phones": func(w *world) { w.want(Done, w.enrolSteps(true, stepPhone("t1", "+14155550120"))) },
	} {
		t.Run(factor, func(t *testing.T) {
			w := newWorld(t)
			w.policy.AllowTwoStepImport = true
			w.want(Done, w.create())
			give(w)
			since, ready := len(w.notices), w.now+7*day
			for range 3 { // the wait doesn't begin again, and nobody is told again
				if r := w.want(NotYet, w.delete("")); r.RetryAt != ready {
					t.Errorf("it can be deleted from %d on, want %d", r.RetryAt, ready)
				}
				w.now += day
			}
			if n := len(w.told(since, NoticeRemovalStarted)); n != 1 {
				t.Errorf("the front-end was told %d times", n)
			}
			w.policy.RemovalDays = 1 // a new policy is for the next wait
			w.now = ready - 1
			w.want(NotYet, w.delete(""))
			w.now++
			w.want(Done, w.delete(""))
			w.want(NotFound, w.delete(""))
		})
	}
	w := ann(t)
	w.want(Done, w.delete("")) // there is nothing to prove it with
}

func TestEverybodyIsToldOfARemoval(t *testing.T) {
	w := holder(t, "phone", "watch")
	w.policy.Platforms = []Platform{{Name: "watchOS", NoCodes: true}}
	c := w.commandOf(func(c *Command) { c.UpdateDevice = &UpdateDevice{Device: "watch", SystemVersion: "9"} })
	w.want(Done, c)
	w.state.Credentials[1].Platform = "watchOS"
	w.phone("p1", "+14155550101")
	w.policy.NoticesFull = true
	w.want(Full, w.delete(""))
	w.policy.NoticesFull = false
	since := len(w.notices)
	r := w.want(NotYet, w.delete(""))
	list := w.notices[since:]
	if len(list) != 2 || !slices.Equal(list[0].Devices, []string{"phone", "watch"}) || list[0].Ready != r.RetryAt ||
		list[1].Kind != NoticeTell || list[1].Number != "+14155550101" || list[1].Ready != r.RetryAt {
		t.Errorf("the notices are %+v", list)
	}
}

func TestTheOwnerDeletesAnAccountAtOnce(t *testing.T) {
	w := holder(t, "phone")
	w.signsIn("s1", ForBrowser)
	w.want(NotYet, w.delete("s1")) // its owner wanted to sign in, and nothing else
	w.signsIn("s2", ForChange)
	w.now += DefaultStepUpMinutes * minute
	w.want(NotYet, w.delete("s2"))
	w.signsIn("s3", ForChange)
	w.want(Done, w.delete("s3"))
}

func TestASignInStopsARemoval(t *testing.T) {
	w := holder(t, "phone")
	w.want(NotYet, w.delete(""))
	w.now += 7*day - minute
	since := len(w.notices)
	w.signsIn("s1", ForBrowser)
	if w.state.Removable != 0 || len(w.told(since, NoticeRemovalCancelled)) != 1 || !w.logged(`"operation":"cancel-removal"`) {
		t.Errorf("after a sign-in it can be removed from %d on; %q", w.state.Removable, w.entries)
	}
	w.now += hour
	w.want(NotYet, w.delete(""))
	w.now += 7*day + RemovalOpen // nobody came
	w.want(NotYet, w.delete(""))
}

func TestTheLastFactorStaysEvenAfterAWait(t *testing.T) {
	w := holder(t, "phone")
	w.now = w.want(NotYet, w.delete("")).RetryAt
	w.want(StepUp, w.remove("phone"))

	w.signsIn("s1", ForChange)
	w.want(LastFactor, citing("s1", w.remove("phone")))
}

// Nobody has to trust a stolen device any longer. But whoever says that it was stolen may be the thief of a
// front-end's certificate.
func TestAnAccountStaysClosedAfterItsLastFactorWasLost(t *testing.T) {
	for how, lose := range map[string]func(*world) *Command{
		"lost":       func(w *world) *Command { return w.lose("phone", false) },
		"signed out": func(w *world) *Command { return w.endTrust(EndTrust{Device: "phone"}) },
		"password reset": func(w *world) *Command {
			return w.changePassword(ChangePassword{Security: true, FollowsReset: true})
		},
	} {
		t.Run(how, func(t *testing.T) {
			w := holder(t, "phone")
			since := len(w.notices)
			w.want(Done, lose(w))
			w.want(Wrong, w.verify(w.current("phone")))
			if list := w.told(since, NoticeRemovalStarted); len(list) != 1 || !slices.Equal(list[0].Devices, []string{"phone"}) {
				t.Errorf("the device is told %+v", list)
			}
			phone := w.addPhone("p1", "+14155550101")
			phone.AddPhone.Guarded = true
			w.want(StepUp, phone)
			w.want(StepUp, w.another("new", ""))
			r := w.want(NotYet, w.delete(""))
			w.now = r.RetryAt
			w.want(Done, w.another("new", ""))
		})
	}
}

// The finder of a lost device may have given the step-up.
func TestStepUpReplacesTheLastFactorAfterAPasswordChangeButNotAfterALoss(t *testing.T) {
	w := holder(t, "phone")
	w.signsIn("s1", ForChange)
	w.want(Done, w.changePassword(ChangePassword{Security: true, SignIn: "s1"}))
	w.want(Done, w.another("new", "s1"))

	w = holder(t, "phone")
	w.signsIn("s1", ForChange)
	loss := w.lose("phone", false)
	loss.Lose.SignIn = "s1"
	w.want(Done, loss)
	w.want(StepUp, w.another("new", "s1"))
}

// A front-end sees the last two digits of a phone number. It must not find the others by trying to add each number.
func TestNobodyLearnsAPhoneNumberByGuessing(t *testing.T) {
	w := holder(t, "phone")
	w.phone("p1", "+14155550101")
	w.now += hour
	add := func(number, signIn string) *Command {
		c := w.addPhone("p9", number)
		c.AddPhone.Guarded, c.AddPhone.SignIn = true, signIn
		return c
	}
	w.want(StepUp, add("+14155550201", ""))
	w.want(StepUp, add("+14155550101", ""))
	w.signsIn("s1", ForChange)
	w.want(Exists, add("+14155550101", "s1"))
}

func TestEveryFactorGuardsAnAccount(t *testing.T) {
	w := newWorld(t)
	w.policy.AllowTwoStepImport = true
	w.want(Done, w.create())
	w.want(Done, w.enrolKind(Authenticator, "app"))
	w.want(StepUp, w.another("mine", ""))
	w.want(StepUp, w.enrolSteps(true, stepPhone("mine", "+14155550120")))
	w = ann(t)
	w.phone("p1", "+14155550101")
	w.now += DefaultStepUpMinutes * minute
	w.want(StepUp, w.another("mine", ""))
	c := w.protectNew("mine", "macOS", "15.1")
	c.Protect.Guarded = true
	w.want(StepUp, c)
}

// Somebody who has a front-end's key can keep the account locked until the wait is over. The owner has two other ways.
func TestTheOwnerStopsARemovalWhileTheAccountIsLocked(t *testing.T) {
	veto := func(w *world, link []byte, right bool) *Command {
		return w.commandOf(func(c *Command) { c.Veto = &Veto{Link: link, Matched: right, MACs: 1} })
	}
	for name, x := range map[string]struct {
		give func(*world)
		stop func(*world, Notice)
	}{
		"with a device": {func(*world) {}, func(w *world, _ Notice) {
			w.want(Done, w.begin("s1"))
			w.want(Done, w.decide("s1", "mac", true))
		}},
		"with the link, as the device was reported as lost": {
			func(w *world) {
				w.want(Done, w.enrolKind(Authenticator, "app"))
				w.want(Done, w.lose("mac", false))
			},
			func(w *world, n Notice) {
				for range 100 { // tries are free, so nobody can use them up
					w.want(Wrong, veto(w, n.Link, false))
				}
				w.want(Done, veto(w, n.Link, true))
				w.want(Wrong, veto(w, n.Link, true))
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := holder(t, "mac")
			x.give(w)
			since := len(w.notices)
			ready := w.want(NotYet, w.delete("")).RetryAt
			for range 40 {
				w.guess()
			}
			w.want(Locked, w.verify(w.current("mac")))
			x.stop(w, w.told(since, NoticeRemovalStarted)[0])
			w.now = ready
			w.want(NotYet, w.delete(""))
		})
	}

	w := holder(t, "mac") // without a factor, the account has to stay closed
	since := len(w.notices)
	w.want(Done, w.lose("mac", false))
	first := w.told(since, NoticeRemovalStarted)[0]
	w.now = first.Ready - minute
	w.want(Done, veto(w, first.Link, true))
	w.now = first.Ready
	w.want(StepUp, w.another("evil", ""))
	second := w.told(since, NoticeRemovalStarted)[1]
	w.want(Done, veto(w, second.Link, true))
}

// Five wrong tries end a code that could cancel a recovery. The link goes on working.
func TestTheOwnerStopsARecoveryWhoseCodesAreUsedUp(t *testing.T) {
	w := newWorld(t)
	w.policy.Recovery.Allow = true
	w.want(Done, w.create())
	w.phone("p1", "+14155550101")
	since := len(w.notices)
	w.want(Done, w.recover("r1"))
	w.want(Done, w.recoverySend("p1"))
	for range RecoveryTries {
		w.want(Wrong, w.recoveryCode(RecoveryCancel, false))
	}
	w.want(Ended, w.recoveryCode(RecoveryCancel, true))
	link := w.told(since, NoticeTell)[0].Link
	w.want(Done, w.commandOf(func(c *Command) { c.Veto = &Veto{Link: link, Matched: true, MACs: 1} }))
	if state := w.state.Access.Recovery.State(w.now); state != RecoveryCancelled {
		t.Errorf("the recovery is %v", state)
	}
}

// The new device was told of no wait. So a wait that began before must not let anybody take it away at once.
func TestTheFirstFactorEndsTheWaitsThatBeganBefore(t *testing.T) {
	holder(t, "old").deleteAfterANewFirstFactor(NotYet)
	ann(t).claimRecoveryAfterAFirstFactor(Ended)
}

// deleteAfterANewFirstFactor loses the only device "old", waits, adds another one, and deletes the account.
func (w *world) deleteAfterANewFirstFactor(want Outcome) {
	w.want(Done, w.lose("old", false))
	w.now += 7 * day
	w.want(Done, w.another("new", ""))
	w.now += 13 * day
	w.want(want, w.delete(""))
}

// claimRecoveryAfterAFirstFactor starts a recovery of an account without a factor, waits, adds one, and claims it.
func (w *world) claimRecoveryAfterAFirstFactor(want Outcome) {
	w.policy.Recovery = recoverable
	w.want(Done, w.recover("r1")) // there is nobody to tell
	w.now += 14 * day
	w.want(Done, w.another("first", ""))
	w.apply(w.says(EmailEvidence))
	w.want(want, w.claim())
}

func TestManagedDeletionWaitsDuringAnImport(t *testing.T) {
	for name, c := range map[string]struct {
		isManaged, hasFactor bool
		want                 Outcome
	}{
		"managed":        {true, true, NotYet},
		"never enrolled": {true, false, Done},
		"not managed":    {false, true, Done},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.policy.Managed, w.policy.OpenEnrolment = c.isManaged, true
			w.want(Done, w.create())
			if c.hasFactor {
				w.want(Done, w.device("phone"))
			}
			if w.want(c.want, w.delete("")); c.want == Done {
				return
			}

			w.want(Done, w.commandOf(func(c *Command) { c.Suspend = &Suspend{Lift: true} }))
			w.now += 7 * day
			w.signsIn("back", ForBrowser)

			// Taking the factor away first is no way around the wait.
			w.want(Done, w.lose("phone", false))
			w.want(NotYet, w.delete(""))
			w.now += 7 * day
			w.want(Done, w.delete(""))
		})
	}
}
