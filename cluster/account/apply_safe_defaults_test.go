package account

import "testing"

// Each default changes with LevelSafeDefaults. Below it, old commands replay as they did.

func atBothLevels(t *testing.T, check func(w *world, isSafe bool)) {
	t.Helper()
	for _, level := range []uint32{LevelSafeDefaults - 1, LevelSafeDefaults} {
		w := newManagedWorld(t)
		w.policy.Level, w.policy.NoResetWait, w.policy.AllowAppPasswords = level, false, true
		check(w, level == LevelSafeDefaults)
	}
}

func TestResetWaitsFifteenMinutesByDefault(t *testing.T) {
	atBothLevels(t, func(w *world, isSafe bool) {
		w.resetByOfficers("token")

		if waits := w.state.Invitation.From == w.now+15*minute; waits != isSafe {
			t.Errorf("at level %d, the link waits: %t", w.policy.Level, waits)
		}
		w.now += 15 * minute
		w.showSeed("app", "token")
	})
}

func TestClientLiftsNoSuspensionByStaff(t *testing.T) {
	for requester, isStaff := range map[string]bool{
		"operator/olga": true, "officer/0a1b": true, "helpdesk/desk": true, "frontend/portal": false, "": false,
	} {
		atBothLevels(t, func(w *world, isSafe bool) {
			setSuspension := func(by string, suspend Suspend) *Command {
				return w.commandOf(func(c *Command) { c.Suspend, c.Claims.Requester.Client = &suspend, by })
			}
			w.want(Done, setSuspension(requester, Suspend{}))

			want := Done
			if isSafe && isStaff {
				want = RefusedByPolicy
			}
			w.want(want, setSuspension("frontend/portal", Suspend{Lift: true}))

			resumed := Apply(w.policy, w.state, w.commandOf(func(c *Command) { c.Resume = &Resume{} }))
			if resumed.Result.Outcome != Done || resumed.Next.Suspended != 0 {
				t.Errorf("officers' approval after a suspension by %q is %v", requester, resumed.Result.Outcome)
			}
		})
	}
}

func TestEachOfManySuspensionsByStaffIsRecorded(t *testing.T) {
	w := newManagedWorld(t)
	w.policy.AllowAppPasswords = true
	for i := range MaxSuspenders + 2 {
		id := string(rune('a' + i))
		w.now += minute
		w.want(Done, w.asOwner(w.createAppPassword(id, id)))
		w.want(Done, w.commandOf(func(c *Command) { c.Suspend, c.Claims.Requester.Client = &Suspend{Credential: id}, "helpdesk/desk" }))

		if !w.state.IsSuspendedByStaff(id) {
			t.Fatalf("a client can lift suspension number %d", i+1)
		}
	}
}

func TestAppPasswordFromBeforeTheUpgradeKeepsAllItsServices(t *testing.T) {
	atBothLevels(t, func(w *world, isSafe bool) {
		w.want(Done, w.asOwner(w.createAppPassword("wifi", "secret")))
		w.policy.Level = LevelSafeDefaults
		useAt := func(service string) *Command {
			c := w.verifyAppPassword("secret")
			c.VerifyAppPassword.Service = service
			return c
		}

		w.want(Accepted, useAt("wifi"))
		if isSafe {
			w.want(OutOfScope, useAt("sshd"))
		} else {
			w.want(Accepted, useAt("sshd"))
		}
	})
}
