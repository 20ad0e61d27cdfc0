package account

import (
	"bytes"
	"testing"
)

// click sends a proof as a new request. The same number is the same proof from the same browser session.
func (w *world) click(number byte, proof *Command) *Command {
	w.salts++
	c := *proof
	c.Time, c.Request, c.ProofMAC = w.now, requestID(byte(w.salts)), bytes.Repeat([]byte{number}, RepeatSize)
	return &c
}

// forEachProof runs a subtest for each kind of proof that a double click can repeat. No click has been sent yet.
func forEachProof(t *testing.T, test func(t *testing.T, w *world, proof *Command)) {
	t.Run("a code", func(t *testing.T) {
		w := newAppUser(t)
		test(t, w, w.enterCodeOf("app", w.beginPlain(ForBrowser)))
	})
	t.Run("a backup code", func(t *testing.T) {
		w := newAppUser(t)
		w.want(Done, citing(w.signInWith("app", ForChange), w.newBackupCodes()))
		attempt := &VerifyBackupCode{MAC: backupCodeMAC, SignIn: w.beginPlain(ForBrowser)}
		test(t, w, w.commandOf(func(c *Command) { c.VerifyBackupCode = attempt }))
	})
	for name, prepare := range confirmations {
		t.Run("the first code of "+name, func(t *testing.T) {
			w := newNewcomer(t)
			test(t, w, prepare(w))
		})
	}
}

func (w *world) wantRefused(c *Command) {
	w.t.Helper()
	if result := w.apply(c); result.Outcome == Accepted {
		w.t.Fatalf("the answer is %+v", result)
	}
}

func TestSecondClickGetsTheFirstAnswer(t *testing.T) {
	forEachProof(t, func(t *testing.T, w *world, proof *Command) {
		first := w.want(Accepted, w.click(1, proof))
		w.now += 10*second - 1

		first.Replayed = true
		if again := w.want(Accepted, w.click(1, proof)); again != first {
			t.Errorf("the second answer is %+v, want %+v", again, first)
		}
	})
}

func TestSecondClickWithAnotherProofCountsAndEndsTheRepetitions(t *testing.T) {
	forEachProof(t, func(t *testing.T, w *world, proof *Command) {
		w.want(Accepted, w.click(1, proof))

		if w.want(Ended, w.click(2, proof)); w.state.Failures != 1 {
			t.Errorf("the account has %d failures", w.state.Failures)
		}
		w.wantRefused(w.click(1, proof))
		w.permitOf(proof.findSignInOfProof()) // the first click's user stays signed in
	})
}

func TestSecondClickIsRefusedAfterAnEvent(t *testing.T) {
	for name, event := range map[string]func(*world){
		"ten seconds":             func(w *world) { w.now += 10 * second },
		"a suspension":            func(w *world) { w.suspend("", false) },
		"a lifted suspension":     func(w *world) { w.suspend("", false); w.suspend("", true) },
		"the end of all sessions": func(w *world) { w.want(Done, w.signOutEverywhere()) },
		"a lock":                  func(w *world) { w.state.Failures, w.state.RetryAt = 40, w.now+minute },
	} {
		t.Run(name, func(t *testing.T) {
			forEachProof(t, func(_ *testing.T, w *world, proof *Command) {
				w.want(Accepted, w.click(1, proof))
				event(w)
				w.wantRefused(w.click(1, proof))
			})
		})
	}
}

func TestSecondClickNeedsAProofMACInBothRequests(t *testing.T) {
	forEachProof(t, func(_ *testing.T, w *world, proof *Command) {
		withoutFirst := *w
		withoutFirst.want(Accepted, w.with(requestID(255), proof))
		withoutFirst.wantRefused(w.click(1, proof))

		w.want(Accepted, w.click(1, proof))
		w.wantRefused(proof)
	})
}

func TestPermitThatConfirmsTheFirstFactorLastsForTheSecondClick(t *testing.T) {
	w := newNewcomer(t)
	stolen := w.state.NewPermit("", w.now)
	w.now += minute
	own := w.state.NewPermit("", w.now)
	w.want(Accepted, w.click(1, withPermit(own, confirmations["an app"](w))))

	if !w.isValid(own) || w.isValid(stolen) {
		t.Errorf("the own permit is valid: %t, and another session's: %t", w.isValid(own), w.isValid(stolen))
	}
	w.want(StepUp, withPermit(own, w.showQRCode("other")))

	if w.now += 10 * second; w.isValid(own) {
		t.Error("the permit outlasts the double click")
	}
}
