package account

import (
	"strings"
	"testing"
)

func TestSentCodesCountAsUses(t *testing.T) {
	w := holder(t, "mac", "pad")
	w.phone("mobile", "+14155550109")

	w.wantUse("", Done, w.begin("s1"))
	w.wantUse("mac", Done, w.decide("s1", "mac", true))
	w.wantUse("mac", Accepted, w.enter("s1", w.live("s1", DeviceChannel("mac"))))

	w.now += hour
	w.wantUse("", Done, w.begin("s2"))
	w.wantUse("", Done, w.send("s2", "mobile"))
	w.wantUse("mobile", Accepted, w.enter("s2", w.live("s2", PhoneChannel("mobile"))))
}

// wantUse applies a command a second later, and checks that only this credential counts as used then; "": none.
func (w *world) wantUse(id string, o Outcome, c *Command) {
	w.t.Helper()
	w.now += second
	c.Time = w.now
	w.want(o, c)

	var used []string
	note := func(id string, lastUsed Time) {
		if lastUsed == w.now {
			used = append(used, id)
		}
	}
	note(RecoveryKeyID, w.state.TwoStep.KeyUsed)
	for _, k := range w.state.Credentials {
		note(k.ID, k.LastUsed)
	}
	for _, p := range w.state.Phones {
		note(p.ID, p.LastUsed)
	}
	for _, p := range w.state.TwoStep.Phones {
		note(p.ID, p.LastUsed)
	}

	if strings.Join(used, " ") != id {
		w.t.Fatalf("%s has used %q, want %q", c.operationName(), used, id)
	}
}

func TestUsesOutsideAFinishedSignInCount(t *testing.T) {
	w := recovering(t, "mac", "pad")
	w.wantUse("", Done, w.recoverySend("p2"))
	w.wantUse("", Wrong, w.recoveryCode(RecoveryEvidence, false))
	w.wantUse("p2", Accepted, w.recoveryCode(RecoveryEvidence, true))
	w.wantUse("pad", Done, w.signed(RecoveryCancel, "pad"))

	w.wantUse("", Done, w.begin("s1"))
	w.wantUse("pad", Done, w.decide("s1", "pad", true))
	w.wantUse("", Done, w.deny("s1", "mac", NotMe))
	w.wantUse("", Ended, w.decide("s1", "pad", true))

	w.wantUse("", Done, w.beginReset("s2", "mac"))
	w.wantUse("mac", Done, w.reset("s2", "mac", true))
}

func TestUsesOfTwoStepVerificationCount(t *testing.T) {
	w := stepper(t)
	w.wantUse("", Done, w.sendStep("t2"))
	w.wantUse("t2", Accepted, w.verifyStep(true))
	w.wantUse("", Done, w.makeKey("first"))
	w.wantUse("", Wrong, w.recoveryKey("other"))
	w.wantUse(RecoveryKeyID, Accepted, w.recoveryKey("first"))

	if w.want(Done, w.makeKey("second")); w.state.TwoStep.KeyUsed != 0 {
		t.Error("a new recovery key counts as used")
	}
}

func TestDenialIsNotAUseOfTheDevice(t *testing.T) {
	w := holder(t, "mac", "pad")
	w.wantUse("", Done, w.begin("s1"))
	w.wantUse("pad", Done, w.decide("s1", "pad", true))
	w.wantUse("", Done, w.decide("s1", "mac", false))
	w.wantUse("", Done, w.deny("s1", "mac", NotMe))

	if seen := w.state.Find("mac").Presence.Seen; seen != w.now {
		t.Errorf("the device was last seen at %d, want %d", seen, w.now)
	}
}
