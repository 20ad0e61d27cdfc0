package account

import "testing"

func TestTrustedBrowserKeepsOnlyTheRecoveryThatItNames(t *testing.T) {
	proofs := map[string]func(w *world, kept string) *Command{
		"browser": func(w *world, kept string) *Command {
			c := w.checkBrowser("b1", "mac", w.number("b1"))
			c.CheckBrowser.KeptRecovery = kept
			return c
		},
		"device": func(w *world, kept string) *Command {
			c := w.checkDevice("phone", "0123456789abcdef")
			c.CheckDevice.KeptRecovery = kept
			return c
		},
	}
	cases := []struct {
		name, kept string
		level      uint32
		want       RecoveryState
	}{
		{"it is named", "r1", NewestLevel, RecoveryWaiting},
		{"none is named", "", NewestLevel, RecoveryCancelled},
		{"an earlier one is named", "r0", NewestLevel, RecoveryCancelled},
		{"the level is too low", "r1", LevelRecoveryChoices - 1, RecoveryCancelled},
	}

	for kind, prove := range proofs {
		for _, c := range cases {
			t.Run(kind+"/"+c.name, func(t *testing.T) {
				w := surfer(t)
				w.policy.Recovery, w.policy.Level = recoverable, c.level
				w.want(Done, w.recover("r1"))

				w.want(Accepted, prove(w, c.kept))
				w.recovery(c.want)
			})
		}
	}
}

func TestRecoveryThatThePasswordCancelsIsFollowedByThePause(t *testing.T) {
	w := recovering(t, "phone")
	w.want(Done, w.act(RecoveryCancel, PasswordEvidence))
	w.recovery(RecoveryCancelled)

	w.now += DefaultRecoveryPause*day - second
	w.want(TooSoon, w.recover("r2"))
	w.now += second
	w.want(Done, w.recover("r2"))
}
