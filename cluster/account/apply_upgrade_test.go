package account

import "testing"

// Each test here makes a state at an older feature level, and checks what today's rules do with it.

func (w *world) upgrade() { w.policy.Level = NewestLevel }

func TestUpgradeFromLevel1RestartsTheRemovalWaitOfAnEarlierRestore(t *testing.T) {
	w := holder(t, "phone").atLevel(1)
	w.want(NotYet, w.delete(""))
	w.now += 6 * day
	restored := w.now
	w.state = w.state.Enter(Epoch{Number: 2, Gap: restored})

	w.upgrade()
	w.now += day
	if r := w.want(NotYet, w.delete("")); r.RetryAt != restored+7*day {
		t.Errorf("the account can be removed from %d on, and was restored at %d", r.RetryAt, restored)
	}
}

// The phone was two minutes behind, and its clock is corrected: before the upgrade, that breaks it.
func TestUpgradeFromLevel3LetsARightClockCountAtItsCost(t *testing.T) {
	w := ann(t, "phone").atLevel(3)
	w.want(Accepted, w.resync("phone", w.step()-5))
	w.now += minute
	w.want(Wrong, w.verify(w.current("phone")))

	w.upgrade()
	w.want(Accepted, w.verify(w.current("phone")))
	for range Budget / 400 {
		w.want(Wrong, w.verify())
	}
	w.want(Locked, w.verify())
}

func TestUpgradeFromLevel4ExpiresOnlyTheOldSeedOfAnInvitation(t *testing.T) {
	for invitation, want := range map[string]Outcome{"": Accepted, "token": Wrong} {
		w := newManagedWorld(t).atLevel(4)
		if invitation != "" {
			w.resetByOfficers(invitation)
		}
		w.showSeed("app", invitation)
		w.now += 365 * day
		w.upgrade()
		w.want(want, w.verify(w.current("app")))
	}
}

func TestUpgradeFromLevel7CountsOnlyLaterRisks(t *testing.T) {
	for _, c := range []struct{ before, after, want string }{
		{"suspension", "change", pausedAccess + " recovery"},
		{"", "disabling, change two days ago", pausedAccess},
		{"", "suspension, change an hour ago", pausedAccess},
		{"", "suspension, change", ""},
		{"", "idle week, disabling, change an hour ago", ""},
		{"", "idle week, disabling with a change", ""},
	} {
		t.Run(c.before+"; "+c.after, func(t *testing.T) {
			w := stock(newSessionWorld(t).atLevel(7))
			if c.before != "" {
				w.play(c.before)
			}

			w.upgrade()
			w.play(c.after)
			if got := w.listAccess(); got != c.want {
				t.Errorf("%q is left, want %q", got, c.want)
			}
		})
	}
}

func TestUpgradeFromLevel8DoubtsNoPasswordChangeOfAnEarlierRestore(t *testing.T) {
	w := stock(newSessionWorld(t).atLevel(8))
	w.play("idle week")
	w.state = w.state.Enter(Epoch{Number: 2, Gap: w.now, EndsRemovals: true})

	w.upgrade()
	w.play("change an hour ago")
	if got := w.listAccess(); got != "app-password" {
		t.Errorf("%q is left, want the app password", got)
	}
}
