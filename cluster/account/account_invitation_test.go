package account

import (
	"crypto/sha256"
	"testing"
)

// newWorldWithTwoTokens has a newcomer with the token "mailed" for a week, and then "second" for an hour.
func newWorldWithTwoTokens(t *testing.T, keepsEarlier bool) *world {
	w := newWorld(t)
	w.policy.AllowReveal = true
	w.want(Done, w.create())
	w.want(Done, w.inviteWith("mailed", InvitationLife, false))
	w.want(Done, w.inviteWith("second", hour, keepsEarlier))
	return w
}

func (w *world) inviteWith(token string, life Time, keepsEarlier bool) *Command {
	c := w.command()
	c.Invite = &Invite{Hash: sha256.Sum256([]byte(token)), Expires: w.now + life, KeepsEarlier: keepsEarlier}
	return c
}

func (w *world) showSeedFor(token string) *Command {
	c := w.enrol("app", totp6)
	c.Enrol.Credential.Kind, c.Enrol.Credential.PublicKey = Authenticator, nil
	c.Enrol.Door, c.Enrol.Invitation = RevealedDoor, token
	return c
}

func TestSecondTokenWorksBesideTheFirstUntilEitherEnds(t *testing.T) {
	for name, c := range map[string]struct {
		keepsEarlier   bool
		then           func(*world)
		mailed, second Outcome
	}{
		"it keeps the earlier one": {true, func(*world) {}, Done, Done},
		"it doesn't":               {false, func(*world) {}, NotInvited, Done},
		"an hour passes":           {true, func(w *world) { w.now += hour }, Done, NotInvited},
		"a third token keeps it":   {true, func(w *world) { w.want(Done, w.inviteWith("third", hour, true)) }, Done, NotInvited},
		"a third token doesn't":    {true, func(w *world) { w.want(Done, w.inviteWith("third", hour, false)) }, NotInvited, NotInvited},
		"a factor is added": {true, func(w *world) {
			w.want(Done, w.showSeedFor("second"))
			w.want(Accepted, w.verify(w.current("app")))
		}, NotInvited, NotInvited},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorldWithTwoTokens(t, c.keepsEarlier)
			c.then(w)

			mailed, second := w.state.Invited(w.policy, "mailed", w.now), w.state.Invited(w.policy, "second", w.now)
			if mailed != c.mailed || second != c.second {
				t.Errorf("the tokens get %v and %v, want %v and %v", mailed, second, c.mailed, c.second)
			}
		})
	}
}

func TestSeedExpiresWithTheTokenThatHasShownIt(t *testing.T) {
	for token, life := range map[string]Time{"mailed": InvitationLife, "second": hour} {
		w := newWorldWithTwoTokens(t, true)
		w.want(Done, w.showSeedFor(token))

		if got := w.state.Find("app").Expires - w.now; got != life {
			t.Errorf("the seed of the token %q lasts %d ms, want %d", token, got, life)
		}
	}
}
