package account

import "testing"

func TestTurnOffRemovesEveryCredentialAndKeepsTheAccount(t *testing.T) {
	w, _ := newEquippedUser(t)
	w.want(Done, w.trustBrowser("laptop", "laptop", w.signInWith("app", ForBrowser)))
	stepUp := w.signInWith("app", ForChange)
	w.want(Done, citing(stepUp, w.newBackupCodes()))
	w.want(Done, citing(stepUp, w.createAppPassword("mail", "secret")))
	w.want(Done, citing(stepUp, w.showQRCode("unused")))
	w.want(Done, citing(stepUp, w.addGuardedPhone("pending")))
	before, entries, notices := w.state, len(w.entries), len(w.notices)

	w.want(Done, w.turnOff(TurnOff{SignIn: stepUp}))
	if left := w.state.listAdditions(); len(left) > 0 || w.state.Created != before.Created {
		t.Errorf("the account from %d has %+v", w.state.Created, left)
	}
	w.wantVerdict(PasswordIsEnough, Mark{})

	if got, removed := len(w.entries)-entries, len(before.listAdditions()); got < 1+removed {
		t.Errorf("%d entries record the removal of %d credentials", got, removed)
	}
	if len(w.told(notices, NoticeDeviceRemoved)) < 5 || len(w.told(notices, NoticePhoneRemoved)) != 1 {
		t.Errorf("the owner is told %+v", w.notices[notices:])
	}
}

func TestTurnOffNeedsASignInForAChange(t *testing.T) {
	w := newAppUser(t)
	w.want(StepUp, w.turnOff(TurnOff{SignIn: w.signInWith("app", ForBrowser)}))
	w.want(Done, w.turnOff(TurnOff{SignIn: w.signInWith("app", ForChange)}))
}

func TestTurnOffIsRefusedWhereTwoFactorMustStay(t *testing.T) {
	for name, c := range map[string]struct {
		prepare            func(*world)
		byOwner, bySupport Outcome
	}{
		"nothing speaks against it": {func(*world) {}, Done, NotYet},
		"the cluster is at level 9": {func(w *world) { w.atLevel(9) }, RefusedByPolicy, RefusedByPolicy},
		"a second factor is required": {
			func(w *world) { w.policy.SecondFactor = SecondFactorRequired }, RefusedByPolicy, NotYet,
		},
		"the account is managed": {
			func(w *world) { w.policy.Managed, w.state.Management.From = true, start }, Done, RefusedByPolicy,
		},
		"protection is on":    {func(w *world) { w.want(Done, w.protect("phone")) }, AlreadyOn, AlreadyOn},
		"only passkeys count": {func(w *world) { w.state.Passkeys.Only = true }, KeysOnly, KeysOnly},
		"two-step verification is on": {func(w *world) {
			w.policy.AllowTwoStepImport = true
			w.want(Done, citing(w.signInWith("app", ForChange), w.enrolSteps(true, stepPhone("t1", "+14155550120"))))
		}, TwoStepOn, TwoStepOn},
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := newEquippedUser(t)
			stepUp := w.signInWith("app", ForChange)
			c.prepare(w)

			w.want(c.bySupport, w.turnOff(TurnOff{WithoutOwner: true}))
			w.want(c.byOwner, w.turnOff(TurnOff{SignIn: stepUp}))
		})
	}
}

func TestTurnOffWithoutTheOwnerTakesAWait(t *testing.T) {
	w := newAppUser(t)
	ready := w.want(NotYet, w.turnOff(TurnOff{WithoutOwner: true})).RetryAt
	if told := w.told(0, NoticeRemovalStarted); len(told) != 1 || ready != w.now+7*day {
		t.Fatalf("the wait ends at %d, and the owner is told %+v", ready, told)
	}

	w.now = ready - 1
	w.want(NotYet, w.turnOff(TurnOff{WithoutOwner: true}))
	w.now++
	w.want(StepUp, w.turnOff(TurnOff{}))
	w.want(Done, w.turnOff(TurnOff{WithoutOwner: true}))
	w.wantVerdict(PasswordIsEnough, Mark{})
}

func TestOwnersSignInStopsATurnOff(t *testing.T) {
	w := newAppUser(t)
	ready := w.want(NotYet, w.turnOff(TurnOff{WithoutOwner: true})).RetryAt
	w.signInWith("app", ForBrowser)

	w.now = ready
	w.want(NotYet, w.turnOff(TurnOff{WithoutOwner: true}))
}

func TestTurnOffKeepsASuspension(t *testing.T) {
	w := newAppUser(t)
	w.suspend("", false)
	w.waitAndApply(w.turnOff(TurnOff{WithoutOwner: true}))
	w.wantVerdict(RefusedAsSuspended, Mark{})
}

func TestTurnOffOpensNoTenantThatRequiresASecondFactor(t *testing.T) {
	w := newAppUser(t)
	w.policy.SecondFactor = SecondFactorRequired
	w.waitAndApply(w.turnOff(TurnOff{WithoutOwner: true}))
	w.wantVerdict(RefusedUntilEnrolled, Mark{})
}

func TestEndOfTwoStepForgetsADeviceThatWasLostBefore(t *testing.T) {
	w := newNewcomer(t)
	w.policy.AllowTwoStepImport = true
	w.want(Done, w.device("phone"))
	w.want(Done, w.lose("phone", false))
	w.now = w.state.Removable + RemovalOpen

	w.want(Done, w.enrolSteps(true, stepPhone("home", "+14155550121")))
	w.want(Done, w.sendStep(""))
	w.want(Accepted, w.verifyStep(true))
	w.want(Done, w.endSteps())

	w.wantVerdict(PasswordIsEnough, Mark{})
}
