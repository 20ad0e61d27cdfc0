package account

import (
	"crypto/sha256"
	"testing"
)

// newManagedWorld has an account of a managed tenant, with a device named phone.
func newManagedWorld(t *testing.T) *world {
	w := newWorld(t)
	w.policy.Managed, w.policy.NoResetWait, w.policy.Recovery = true, true, RecoveryPolicy{Allow: true}
	w.want(Done, w.create())
	w.want(Done, w.device("phone"))
	return w
}

func (w *world) resetByOfficers(token string, credentials ...string) {
	w.t.Helper()
	c := w.commandOf(func(c *Command) { c.Reset = &Reset{Credentials: credentials, Invitation: sha256.Sum256([]byte(token))} })
	d := Apply(w.policy, w.state, c) // a reset has no encoding
	if d.Result.Outcome != Done {
		w.t.Fatalf("the reset is %v", d.Result.Outcome)
	}
	w.state, w.notices = d.Next, append(w.notices, d.Notices...)
}

func (w *world) showSeed(id, invitation string) {
	w.t.Helper()
	c := w.authenticator(id, RevealedDoor)
	c.Enrol.Invitation = invitation
	w.want(Done, c)
}

func TestRecoveryOpensNoAccountThatWaitsForOfficers(t *testing.T) {
	w := newManagedWorld(t)
	w.resetByOfficers("token")
	w.want(RefusedByPolicy, w.recover("r1"))

	// One that has started before the last factor was lost isn't granted.
	w = newManagedWorld(t)
	w.want(Done, w.recover("r1"))
	w.want(Done, w.says(PasswordEvidence))
	w.want(Done, w.lose("phone", true))
	w.now += 15 * day
	w.want(RefusedByPolicy, w.claim())
}

func TestResetEndsARecoveryAndItsGrant(t *testing.T) {
	w := newManagedWorld(t)
	w.want(Done, w.device("tablet"))
	w.want(Done, w.recover("r1"))
	w.want(Done, w.says(PasswordEvidence))
	w.now += 15 * day
	w.want(Done, w.claim())
	redeem := w.rebind("thief", true)
	w.resetByOfficers("token", "tablet")
	w.recovery(RecoveryCancelled)
	w.want(Wrong, redeem)
}

func TestCompletedRecoveryEndsTheInvitationOfAReset(t *testing.T) {
	w := newManagedWorld(t)
	w.want(Done, w.device("tablet"))
	w.policy.Recovery.WaitDays, w.policy.Recovery.FloorDays = 3, 3
	w.resetByOfficers("token", "tablet")
	w.want(RefusedByPolicy, w.recover("r0"))
	w.want(Accepted, w.verify(w.current("phone"))) // the owner is back

	w.want(Done, w.recover("r1"))
	w.want(Done, w.says(PasswordEvidence))
	w.now += 4 * day
	w.want(Done, w.claim())
	w.want(Done, w.rebind("new", true))
	if got := w.state.Invited(w.policy, "token", w.now); got != NotInvited {
		t.Errorf("the invitation is %v", got)
	}
}

func TestResetWarnsThePhonesAndDevicesThatItRemoves(t *testing.T) {
	w := newManagedWorld(t)
	w.phone("mobile", "+14155550101")
	before := len(w.notices)
	w.resetByOfficers("token")

	texts, devices := w.told(before, NoticeTell), w.told(before, NoticeReset)[0].Devices
	if len(texts) != 1 || len(devices) != 1 || !w.state.LinkWorks(w.policy, texts[0].Link, w.now) {
		t.Errorf("the reset sends the texts %+v, and tells the devices %v", texts, devices)
	}
}

func TestUnusedSeedWorksUntilItsEnd(t *testing.T) {
	for name, c := range map[string]struct {
		invitation string
		then       func(w *world)
		want       Outcome
	}{
		"within its invitation": {"token", func(w *world) { w.now += InvitationLife - second }, Accepted},
		"after its invitation":  {"token", func(w *world) { w.now += InvitationLife }, Wrong},
		"after a restore": {"token", func(w *world) {
			w.state = w.state.Enter(newEpoch(2, w.now))
			w.now += hour
		}, Wrong},
		"without an invitation, after 29 days": {"", func(w *world) { w.now += 29 * day }, Accepted},
		"without an invitation, after 30 days": {"", func(w *world) { w.now += 30 * day }, Wrong},
	} {
		t.Run(name, func(t *testing.T) {
			w := newManagedWorld(t)
			if c.invitation != "" {
				w.resetByOfficers(c.invitation)
			}
			w.showSeed("app", c.invitation)
			c.then(w)
			w.want(c.want, w.verify(w.current("app")))
			w.now += 100 * day
			w.want(c.want, w.verify(w.current("app"))) // one that was used stays
			if isGone := w.state.Find("app") == nil; isGone != (c.want == Wrong) {
				t.Errorf("the seed is gone: %v", isGone)
			}
		})
	}
}

// The wrong code is remembered, and the end of the last seed forgets all wrong codes, in one command.
func TestWrongCodeThatFindsTheLastSeedExpired(t *testing.T) {
	w := ann(t)
	w.showSeed("app", "")
	w.now += UnusedSeedLife
	c := w.verify()
	c.Verify.Repeat = make([]byte, RepeatSize)
	w.want(Wrong, c)
	if len(w.state.Credentials) > 0 || len(w.state.WrongTexts) > 0 {
		t.Errorf("the account still has %+v and %+v", w.state.Credentials, w.state.WrongTexts)
	}
}

func TestExpiredSeedCannotBeResynchronised(t *testing.T) {
	w := newManagedWorld(t)
	w.showSeed("app", "")
	w.now += UnusedSeedLife
	w.want(NotFound, w.resync("app", w.step()))
}
