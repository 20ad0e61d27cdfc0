package account

import (
	"testing"

	"strongroom.internal/cluster/audit"
)

// browserWithToken is a single sign-on session that has redeemed one grant.
type browserWithToken struct {
	heldKey
	grant *TokenGrant
}

func (w *world) signInForToken(device string) browserWithToken {
	w.t.Helper()
	key := w.openSession(device, hourOfSSO)
	issue := w.grantToken(key)
	w.want(Done, issue)
	return browserWithToken{key, &issue.IssueToken.Grant}
}

func (w *world) endSessionFor(id, successor string) {
	w.t.Helper()
	w.want(Done, w.commandOf(func(c *Command) { c.EndSession = &EndSession{Session: id, Successor: successor} }))
}

func (w *world) signInAgain(former browserWithToken, device string) browserWithToken {
	w.t.Helper()
	next := w.signInForToken(device)
	w.endSessionFor(former.keyID, next.keyID)
	return next
}

func (w *world) hasToken(b browserWithToken) bool {
	return w.state.IsGrantRedeemed(w.policy, b.grant, w.now)
}

func TestReplacedSessionKeepsItsTokensAndGetsNoMore(t *testing.T) {
	w := newSessionWorld(t)
	first := w.signInForToken("phone")
	unredeemed := w.grantToken(first.heldKey).IssueToken.Grant
	w.signInAgain(first, "tablet")

	if !w.hasToken(first) || w.hasSession(first.heldKey) {
		t.Errorf("the token counts: %t; the session counts: %t", w.hasToken(first), w.hasSession(first.heldKey))
	}
	if w.state.IsGrantRedeemed(w.policy, &unredeemed, w.now) {
		t.Error("a grant that was never redeemed is confirmed")
	}
	w.want(Ended, w.grantToken(first.heldKey))
}

func TestPassedOnTokensEnd(t *testing.T) {
	type chain struct{ first, last browserWithToken }
	for name, row := range map[string]struct {
		event  func(*world, chain)
		goesOn bool
	}{
		"sign-out":                 {event: func(w *world, c chain) { w.endSessionFor(c.last.keyID, "") }},
		"sign-out with the old id": {event: func(w *world, c chain) { w.endSessionFor(c.first.keyID, "") }},
		"sign-out everywhere":      {event: func(w *world, _ chain) { w.endSessionFor(audit.AllSessions, "") }},
		"unknown successor":        {event: func(w *world, c chain) { w.endSessionFor(c.last.keyID, "other") }},
		"its own successor":        {event: func(w *world, c chain) { w.endSessionFor(c.last.keyID, c.last.keyID) }},
		"own credential":           {event: func(w *world, _ chain) { w.suspend("phone", false) }},
		"successor's credential":   {event: func(w *world, _ chain) { w.suspend("tablet", false) }},
		"own expiry":               {event: func(w *world, _ chain) { w.now += 31 * minuteInMilliseconds }},
		"ended successor continued": {event: func(w *world, c chain) {
			w.suspend("tablet", false)
			w.openSession("phone", SessionUse{Kind: SessionSSO, Minutes: 60, Continues: c.last.keyID})
		}},
		"ended successor replaced": {event: func(w *world, c chain) {
			next := w.signInForToken("phone")
			w.suspend("tablet", false)
			w.endSessionFor(c.last.keyID, next.keyID)
		}},
		"second replacement from another tab": {
			event: func(w *world, c chain) { w.signInAgain(c.first, "tablet") }, goesOn: true,
		},
		"sign-out of another browser": {
			event: func(w *world, _ chain) { w.endSessionFor(w.signInForToken("phone").keyID, "") }, goesOn: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSessionWorld(t)
			first := w.signInForToken("phone")
			w.now += 30 * minuteInMilliseconds
			last := w.signInAgain(w.signInAgain(first, "tablet"), "tablet")
			if !w.hasToken(first) {
				t.Fatal("the token hasn't passed through two sign-ins")
			}

			row.event(w, chain{first, last})
			if w.hasToken(first) != row.goesOn {
				t.Errorf("the token counts: %t", !row.goesOn)
			}
		})
	}
}

func TestTokensPassThroughALimitedNumberOfSignIns(t *testing.T) {
	w := newSessionWorld(t)
	first := w.signInForToken("phone")
	second := w.signInAgain(first, "phone")
	last := second
	for range maxReplacedSessions - 1 {
		last = w.signInAgain(last, "phone")
	}
	if !w.hasToken(first) {
		t.Error("the oldest token ends before the limit")
	}

	w.signInAgain(last, "phone")
	if w.hasToken(first) || !w.hasToken(second) {
		t.Error("a sign-in beyond the limit must end just the oldest token")
	}
}
