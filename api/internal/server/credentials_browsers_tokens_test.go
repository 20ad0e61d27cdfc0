package server

import (
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/node/nodetest"
)

// trustOwnBrowser returns the first token of the browser with the id cookie.
func (o *owner) trustOwnBrowser(t *testing.T) wire.Secret {
	t.Helper()
	ctx := client.WithStepUp(t.Context(), o.finish(t, wire.PurposeBrowser, o.code(0)))
	made, err := o.AddCredential(ctx, o.name, wire.NewCredential{Browser: cookie})
	if err != nil {
		t.Fatal(err)
	}
	return made.Issued.BrowserToken
}

// exchangeToken shows a token that must be accepted, and returns the next one, which must have this version.
func (o *owner) exchangeToken(t *testing.T, token wire.Secret, version byte) wire.Secret {
	t.Helper()
	answer := o.show(t, "", o.name, cookie, token)
	if answer.Outcome != wire.Accepted {
		t.Fatalf("the outcome is %s", answer.Outcome)
	}

	next, _ := parseBrowserToken([]byte(answer.Issued.BrowserToken.Reveal()))
	if next.version != version {
		t.Fatalf("the next token has version %d, want %d", next.version, version)
	}
	return answer.Issued.BrowserToken
}

// expectForgeriesRefused changes each part of a valid token.
func (o *owner) expectForgeriesRefused(t *testing.T, valid wire.Secret) {
	t.Helper()
	for name, forge := range map[string]func(*browserToken){
		"the other version": func(b *browserToken) { b.version = signedToken + macToken - b.version },
		"the next number":   func(b *browserToken) { b.n++ },
		"the number before": func(b *browserToken) { b.n-- },
		"a changed proof":   func(b *browserToken) { b.proof[len(b.proof)-1] ^= 1 },
		"a shorter proof":   func(b *browserToken) { b.proof = b.proof[:1] },
		"a longer proof":    func(b *browserToken) { b.proof = append(b.proof, 0) },
		"a proof of zeros":  func(b *browserToken) { clear(b.proof) },
	} {
		token, _ := parseBrowserToken([]byte(valid.Reveal()))
		forge(&token)
		forged, err := token.encode()
		if err != nil {
			t.Fatal(err)
		}

		answer := o.show(t, "", o.name, cookie, wire.NewSecret(string(forged.Reveal())))
		if answer.Outcome != wire.Wrong || answer.Issued != nil {
			t.Errorf("%s: %+v", name, answer)
		}
	}
}

func TestTrustedBrowserStaysTrustedWhenTokensBecomeMACs(t *testing.T) {
	earlier, raiseLevel := nodetest.NewAtEarlierLevel(t, withBodies)
	o := (&rig{Node: earlier}).over(t).owner(t, wire.Policy{})
	signed := o.exchangeToken(t, o.trustOwnBrowser(t), signedToken) // nodes of the last release must be able to check it

	raiseLevel()
	o.expectForgeriesRefused(t, signed)
	first := o.exchangeToken(t, signed, macToken)
	if again := o.exchangeToken(t, signed, macToken); again.Reveal() != first.Reveal() {
		t.Error("a second page that loads at the same time gets another token")
	}

	o.expectForgeriesRefused(t, first)
	o.exchangeToken(t, first, macToken)
}

func TestRepeatedRequestGetsTheBrowsersPresentToken(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	first := o.trustOwnBrowser(t)
	second := o.show(t, "once", o.name, cookie, first).Issued.BrowserToken
	third := o.exchangeToken(t, second, macToken)

	repeated := o.show(t, "once", o.name, cookie, first)
	if !repeated.Replayed || repeated.Issued.BrowserToken.Reveal() != third.Reveal() {
		t.Errorf("the repeated request gets %+v", repeated)
	}
}
