package account

import "testing"

func TestVerdictFollowsTheAccountAndThePolicy(t *testing.T) {
	after := func(newUser func(fataler) *world, change func(*world)) func(fataler) *world {
		return func(t fataler) *world {
			w := newUser(t)
			change(w)
			return w
		}
	}
	loseOnlyDevice := func(w *world) {
		w.want(Done, w.device("phone"))
		w.want(Done, w.lose("phone", false))
		w.now += 100 * day
	}

	for name, c := range map[string]struct {
		newUser                func(fataler) *world
		ifOptional, ifRequired SignInVerdict
	}{
		"no account": {newWorld, PasswordIsEnough, RefusedUntilEnrolled},
		"a name at which somebody has guessed": {
			after(newWorld, func(w *world) { w.want(Wrong, w.verify()) }), PasswordIsEnough, RefusedUntilEnrolled,
		},
		"no factor": {newNewcomer, PasswordIsEnough, RefusedUntilEnrolled},
		"an unused QR code": {
			after(newNewcomer, func(w *world) { w.want(Done, w.showQRCode("app")) }), PasswordIsEnough, SecondFactorNeeded,
		},
		"an app": {newAppUser, SecondFactorNeeded, SecondFactorNeeded},
		"a suspended app": {
			after(newAppUser, func(w *world) { w.suspend("app", false) }), RefusedWithoutFactor, RefusedWithoutFactor,
		},
		"a device that was lost long ago": {after(newNewcomer, loseOnlyDevice), RefusedWithoutFactor, RefusedWithoutFactor},
		"suspended without a factor": {
			after(newNewcomer, func(w *world) { w.suspend("", false) }), RefusedAsSuspended, RefusedAsSuspended,
		},
		"suspended with an app": {
			after(newAppUser, func(w *world) { w.suspend("", false) }), RefusedAsSuspended, RefusedAsSuspended,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := c.newUser(t)
			w.wantVerdict(c.ifOptional, Mark{})

			w.policy.SecondFactor = SecondFactorRequired
			w.wantVerdict(c.ifRequired, Mark{})
		})
	}
}

func TestGracePeriodExemptsOnlyNewcomers(t *testing.T) {
	for name, c := range map[string]struct {
		w        *world
		isExempt bool
		want     SignInVerdict
	}{
		"an exempt newcomer":    {newNewcomer(t), true, PasswordIsEnough},
		"another newcomer":      {newNewcomer(t), false, RefusedUntilEnrolled},
		"a user with an app":    {newAppUser(t), true, SecondFactorNeeded},
		"a name with no record": {newWorld(t), false, RefusedUntilEnrolled},
	} {
		c.w.policy.EnrolUntil = Deadline(start + day)
		if got := c.w.state.DecideSignIn(c.w.policy, Mark{}, c.isExempt, c.w.now); got != c.want {
			t.Errorf("%s: the verdict is %d, want %d", name, got, c.want)
		}
	}
}

// Taking the lost device off the list needs no step-up.
func TestAccountFromLevel9RemembersItsLostFactor(t *testing.T) {
	w := newNewcomer(t).atLevel(9)
	w.want(Done, w.device("phone"))
	w.want(Done, w.lose("phone", false))
	w.now += 100 * day

	w.upgrade()
	w.wantVerdict(RefusedWithoutFactor, Mark{})

	w.want(Done, w.remove("phone"))
	w.wantVerdict(RefusedWithoutFactor, Mark{})
}

func TestEndOfTwoStepVerificationMakesThePasswordEnough(t *testing.T) {
	w := newNewcomer(t)
	older := w.state.NewPermit("", w.now)
	w.policy.AllowTwoStepImport = true
	w.want(Done, w.enrolSteps(true, stepPhone("t1", "+14155550120")))
	mark := w.nextMark(Mark{})
	w.wantVerdict(SecondFactorNeeded, mark)

	w.want(Done, w.sendStep("t1"))
	w.want(Accepted, w.verifyStep(true))
	w.want(Done, w.endSteps())
	w.wantVerdict(PasswordIsEnough, mark)
	if w.isValid(older) {
		t.Error("a permit from before the first factor counts again")
	}
}

func TestMarkRefusesAfterARestoreHasLostTheFirstFactor(t *testing.T) {
	w := newNewcomer(t)
	backup := w.state
	w.want(Done, w.authenticator("app", ImportedDoor))
	mark := w.nextMark(Mark{})

	w.restore(backup)
	w.wantVerdict(PasswordIsEnough, Mark{})
	w.wantVerdict(RefusedByMark, mark)
	w.wantVerdict(RefusedByMark, w.nextMark(mark))

	w.want(Done, w.authenticator("new", ImportedDoor))
	w.wantVerdict(SecondFactorNeeded, mark)
}

func TestMarkRefusesAtAnotherCluster(t *testing.T) {
	mark := newAppUser(t).nextMark(Mark{})

	staging := newWorld(t)
	staging.wantVerdict(RefusedByMark, mark)

	// Its account of that name has turned two-factor off, with a later stamp than the mark's.
	staging.salts = 1000
	staging.want(Done, staging.create())
	staging.want(Done, staging.turnOff(TurnOff{}))
	staging.wantVerdict(RefusedByMark, mark)
	staging.wantVerdict(RefusedByMark, staging.nextMark(mark))
}

func TestMarkKeepsASuspensionThatARestoreHasLost(t *testing.T) {
	w := newAppUser(t)
	w.suspend("", false)
	w.suspend("", true)
	backup := w.state
	w.suspend("", false)
	mark := w.nextMark(Mark{})

	w.restore(backup)
	w.wantVerdict(SecondFactorNeeded, Mark{})
	w.wantVerdict(RefusedByMark, mark)

	w.want(Done, w.resume("app"))
	w.wantVerdict(RefusedByMark, mark)

	w.state.Person.ID = "id-1"
	w.want(Done, w.commandOf(func(c *Command) { c.Suspend = &Suspend{Lift: true, Directory: true} }))
	w.wantVerdict(RefusedByMark, mark)

	w.want(Done, w.resume(""))
	w.wantVerdict(SecondFactorNeeded, mark)
}

func TestMarkForgetsASuspensionThatWasLifted(t *testing.T) {
	w := newNewcomer(t)
	w.suspend("", false)
	mark := w.nextMark(Mark{})
	if !mark.IsSuspended {
		t.Fatalf("the mark is %+v", mark)
	}

	w.suspend("", true)
	w.wantVerdict(PasswordIsEnough, mark)
}

func TestMarkForgetsAFactorOnlyIfItWasTurnedOffSince(t *testing.T) {
	w := newAppUser(t)
	first := w.nextMark(Mark{})
	w.want(Done, w.turnOff(TurnOff{SignIn: w.signInWith("app", ForChange)}))
	w.wantVerdict(PasswordIsEnough, first)

	backup := w.state
	w.want(Done, w.authenticator("new", ImportedDoor))
	later := w.nextMark(first)
	w.restore(backup)
	w.wantVerdict(RefusedByMark, later)

	w.want(Done, w.turnOff(TurnOff{WithoutOwner: true}))
	w.wantVerdict(PasswordIsEnough, later)
}

// The restored account counts its changes from a lower number than the mark has.
func TestMarkAcceptsATurnOffAfterARestoreHasLostOthers(t *testing.T) {
	w := newNewcomer(t)
	backup := w.state
	for range 3 {
		w.want(Done, w.turnOff(TurnOff{}))
	}
	w.want(Done, w.authenticator("app", ImportedDoor))
	mark := w.nextMark(Mark{})

	w.restore(backup)
	w.want(Done, w.turnOff(TurnOff{WithoutOwner: true}))
	w.wantVerdict(PasswordIsEnough, mark)
}
