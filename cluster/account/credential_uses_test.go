package account

import (
	"strings"
	"testing"
)

func TestSentCodesCountAsUsesFromTheirLevelOn(t *testing.T) {
	for _, isCounted := range []bool{false, true} {
		w := holder(t, "mac", "pad")
		w.phone("mobile", "+14155550109")
		w.policy.Level = levelEachUseCounts - 1
		if isCounted {
			w.policy.Level++
		}

		w.want(Done, w.begin("s1"))
		w.want(Done, w.decide("s1", "mac", true))
		w.want(Accepted, w.enter("s1", w.live("s1", DeviceChannel("mac"))))
		if (w.state.Find("mac").LastUsed == w.now) != isCounted || w.state.Find("pad").LastUsed != 0 {
			t.Errorf("at level %d, Allow leaves %+v", w.policy.Level, w.state.Credentials)
		}

		w.now += hour
		w.want(Done, w.begin("s2"))
		w.want(Done, w.send("s2", "mobile"))
		if w.state.Phone("mobile").LastUsed != 0 {
			t.Error("a text counts before its code is typed")
		}
		w.want(Accepted, w.enter("s2", w.live("s2", PhoneChannel("mobile"))))
		if (w.state.Phone("mobile").LastUsed == w.now) != isCounted {
			t.Errorf("at level %d, a text leaves %+v", w.policy.Level, w.state.Phones)
		}
	}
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
	w.policy.Level = levelEachUseCounts
	w.wantUse("", Done, w.recoverySend("p2"))
	w.wantUse("", Wrong, w.recoveryCode(RecoveryEvidence, false))
	w.wantUse("p2", Accepted, w.recoveryCode(RecoveryEvidence, true))
	w.wantUse("pad", Done, w.signed(RecoveryCancel, "pad"))

	w.wantUse("", Done, w.begin("s1"))
	w.wantUse("pad", Done, w.decide("s1", "pad", true))
	w.wantUse("mac", Done, w.deny("s1", "mac", NotMe))
	w.wantUse("", Ended, w.decide("s1", "pad", true))

	w.wantUse("", Done, w.beginReset("s2", "mac"))
	w.wantUse("mac", Done, w.reset("s2", "mac", true))
}

func TestUsesOfTwoStepVerificationCount(t *testing.T) {
	w := stepper(t)
	w.policy.Level = levelEachUseCounts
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
	w.policy.Level = levelDenialIsNoUse
	w.wantUse("", Done, w.begin("s1"))
	w.wantUse("pad", Done, w.decide("s1", "pad", true))
	w.wantUse("", Done, w.decide("s1", "mac", false))
	w.wantUse("", Done, w.deny("s1", "mac", NotMe))

	if seen := w.state.Find("mac").Presence.Seen; seen != w.now {
		t.Errorf("the device was last seen at %d, want %d", seen, w.now)
	}
}
