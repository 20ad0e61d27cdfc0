package server

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/node"
)

var cookie = wire.NewSecret("a cookie: 0123456789") // the front-end's own id of a browser

// show shows the token of a browser.
func (o *owner) show(t *testing.T, key, name string, browser, token wire.Secret) *wire.Answer {
	t.Helper()
	ctx := t.Context()
	if key != "" {
		ctx = client.WithIdempotencyKey(ctx, key)
	}
	answer, err := o.Verify(ctx, name, wire.Verification{Browser: browser, BrowserToken: token})
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

func TestATrustedBrowserGetsANewTokenEachTime(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	new := wire.NewCredential{Name: "Safari", Browser: cookie}
	_, err := o.AddCredential(t.Context(), o.name, new)
	problem(t, err, "step-up")
	ctx := client.WithIdempotencyKey(client.WithStepUp(t.Context(), o.finish(t, wire.PurposeBrowser, o.code(0))), "once")
	made, err := o.AddCredential(ctx, o.name, new)
	if err != nil || made.Issued.ExpiresAt.IsZero() {
		t.Fatalf("%+v, %v", made, err)
	}
	id := made.Issued.Credential
	again, err := o.AddCredential(ctx, o.name, new)
	if err != nil || again.Issued.Credential != id || again.Entry != made.Entry {
		t.Errorf("the same request again: %+v, %v", again, err)
	}
	// Both tokens are for the same number: either is right.
	first := o.show(t, "first", o.name, cookie, again.Issued.BrowserToken)
	if first.Outcome != wire.Accepted || first.Credential != id || first.Assurance != wire.AssurancePassword {
		t.Fatalf("%+v", first)
	}
	if repeated := o.show(t, "first", o.name, cookie, again.Issued.BrowserToken); !repeated.Replayed ||
		repeated.Outcome != wire.Accepted ||
		repeated.Issued.BrowserToken.IsZero() {
		t.Errorf("the same request again: %+v", repeated)
	}
	token := first.Issued.BrowserToken
	stranger := o.rig.owner(t, wire.Policy{}) // has an account of the same name
	if _, err := o.PutAccount(t.Context(), "bob", wire.NewAccount{}); err != nil {
		t.Fatal(err)
	}
	spoilt := []byte(token.Reveal())
	spoilt[40] ^= 1
	for what, answer := range map[string]*wire.Answer{
		"another browser": o.show(t, "", o.name, wire.NewSecret("another cookie: 01234"), token),
		"another account": o.show(t, "", "bob", cookie, token),
		"another tenant":  stranger.show(t, "", o.name, cookie, token),
		"no account":      o.show(t, "", "nobody", cookie, token),
		"a changed token": o.show(t, "", o.name, cookie, wire.NewSecret(string(spoilt))),
		"rubbish":         o.show(t, "", o.name, cookie, wire.NewSecret("rubbish")),
	} {
		if answer.Outcome != wire.Wrong || answer.Issued != nil || answer.Credential != "" || answer.Entry == 0 {
			t.Errorf("%s: %+v", what, answer)
		}
	}
	_, err = o.Verify(client.WithIdempotencyKey(t.Context(), "first"), o.name, wire.Verification{
		Browser:      cookie,
		BrowserToken: token,
	})
	problem(t, err, "idempotency-key-reused")

	second := o.show(t, "second", o.name, cookie, token)
	if old := o.show(t, "", o.name, cookie, made.Issued.BrowserToken); second.Outcome != wire.Accepted ||
		old.Outcome != wire.Wrong {
		t.Errorf("the next token: %+v, the one before the last: %+v", second, old)
	}
	if answer := o.show(t, "", o.name, cookie, second.Issued.BrowserToken); answer.Outcome != wire.Wrong {
		t.Errorf("after two browsers had one token: %+v", answer)
	}
	if answer := o.show(t, "second", o.name, cookie, token); answer.Outcome != wire.Wrong || !answer.Replayed {
		t.Errorf("a request that was answered before that: %+v", answer)
	}
	_, err = o.AddCredential(ctx, o.name, new)
	problem(t, err, "not-found")
}

func TestTrustInABrowserEnds(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	for i, end := range []func(id string) error{
		func(id string) error { return errorOf(o.RemoveCredential(t.Context(), o.name, id, wire.Removal{})) },
		func(string) error {
			return errorOf(o.RemoveCredential(t.Context(), o.name, cookie.Reveal(), wire.Removal{Reason: "signed_out"}))
		},
		func(string) error {
			return o.RemoveCredentials(t.Context(), o.name, wire.Removals{Kind: wire.KindBrowser})
		},
	} {
		x, err := o.BeginSignIn(t.Context(), o.name, wire.NewSignIn{Purpose: wire.PurposeBrowser})
		if err != nil {
			t.Fatal(err)
		}
		answer, err := o.Verify(t.Context(), o.name, wire.Verification{
			Code: o.code(i - 1), SignIn: x.ID, Trust: &wire.NewCredential{Name: "Safari", Browser: cookie},
		})
		if err != nil || answer.Outcome != wire.Accepted {
			t.Fatalf("end %d: %+v, %v", i, answer, err)
		}
		if k := o.credential(t, answer.Issued.Credential); k == nil || k.Kind != wire.KindBrowser || k.Name != "Safari" {
			t.Errorf("end %d: it is listed as %+v", i, k)
		}
		if err := end(answer.Issued.Credential); err != nil {
			t.Fatal(err)
		}
		if after := o.show(t, "", o.name, cookie, answer.Issued.BrowserToken); after.Outcome != wire.Wrong {
			t.Errorf("end %d: %+v", i, after)
		}
	}
	// A browser that is not trusted can sign out too.
	expect(t, wire.Done)(o.RemoveCredential(t.Context(), o.name, cookie.Reveal(), wire.Removal{Reason: "signed_out"}))
}

func TestWhatTimeDoesToCredentials(t *testing.T) {
	var ahead atomic.Int64
	r := newRigWith(t, func(c *node.Config) {
		c.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	pass := func(d time.Duration) { ahead.Add(int64(d)) }
	// Before time passes: the server takes no certificates from the future.
	alice, bob := r.owner(t, wire.Policy{}), r.owner(t, wire.Policy{BrowserDays: 7})

	t.Run("a device is noted as seen once an hour", func(t *testing.T) {
		o, in, out := alice, true, false
		report := func(signedIn *bool) (entry int64) {
			t.Helper()
			answer, err := o.ChangeCredential(t.Context(), o.name, o.device, wire.CredentialChange{SignedIn: signedIn})
			if err != nil {
				t.Fatal(err)
			}
			return answer.Entry
		}
		if k := o.credential(t, o.device); k.Device.SignedIn != nil {
			t.Errorf("before anybody said so: %+v", k.Device)
		}
		for i, noted := range []bool{true, false, true} {
			if got := report(&in); (got != 0) != noted {
				t.Errorf("report %d has the entry %d", i, got)
			}
			pass(35 * time.Minute)
		}
		report(&out)
		if k := o.credential(t, o.device); *k.Device.SignedIn || !k.Device.SignedInAt.After(k.Device.SeenAt) {
			t.Errorf("signed out: %+v", k.Device)
		}
		_, err := o.ChangeCredential(t.Context(), o.name, "none", wire.CredentialChange{SignedIn: &in})
		problem(t, err, "not-found")
	})

	t.Run("trust in a browser runs out", func(t *testing.T) {
		o := bob
		ctx := client.WithStepUp(t.Context(), o.finish(t, wire.PurposeBrowser, o.code(0)))
		made, err := o.AddCredential(ctx, o.name, wire.NewCredential{Browser: cookie})
		if err != nil {
			t.Fatal(err)
		}
		pass(7*24*time.Hour - time.Minute)
		answer := o.show(t, "", o.name, cookie, made.Issued.BrowserToken)
		if answer.Outcome != wire.Accepted {
			t.Fatalf("on the last day: %+v", answer)
		}
		pass(time.Minute)
		if k := o.credential(t, made.Issued.Credential); k != nil {
			t.Errorf("it is still listed: %+v", k)
		}
		if answer = o.show(t, "", o.name, cookie, answer.Issued.BrowserToken); answer.Outcome != wire.Wrong {
			t.Errorf("after that: %+v", answer)
		}
	})
}

func TestTokensOfBrowsersHaveTheirForm(t *testing.T) {
	for version, want := range map[byte]string{
		signedToken: "AWFyZXRlc3RpbmcAAAAHc2lnbmF0dXJlIQ", macToken: "AmFyZXRlc3RpbmcAAAAHc2lnbmF0dXJlIQ",
	} {
		token, err := browserToken{version, "mfzgk5dfon2gs3th", 7, []byte("signature!")}.encode()
		if err != nil {
			t.Fatal(err)
		}
		if string(token.Reveal()) != want {
			t.Errorf("the token is %s, not %s", token.Reveal(), want)
		}
	}
	if _, err := (browserToken{id: "not an id"}).encode(); err == nil {
		t.Error("a token has an id that nobody drew")
	}
}

func FuzzParseBrowserToken(f *testing.F) {
	for _, s := range []string{
		"", "AWFyZXRlc3RpbmcAAAAHc2lnbmF0dXJlIQ", "AWFyZXRlc3RpbmcAAAAHc2lnbmF0dXJlIQ==",
		"AWFyZXRlc3RpbmcAAAAHc2lnbmF0dXJlIR",
		"AmFyZXRlc3RpbmcAAAAHc2lnbmF0dXJlIQ", "AWFyZXRlc3RpbmcAAAA", "AWFyZXRlc3RpbmcAAAAHc2lnbmF0dXJl\nIQ",
		strings.Repeat("A", 200),
		"AWFyZXRlc3RpbmcAAAAHc2lnbmF0dXJl+/", "AWFyZXRlc3RpbmcAAAAH",
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		token, ok := parseBrowserToken(text)
		if !ok {
			if token.id != "" || token.n != 0 || token.proof != nil {
				t.Errorf("%q is none, and gives %+v", text, token)
			}
			return
		}
		again, err := token.encode()
		if err != nil || !bytes.Equal(again.Reveal(), text) || len(token.proof) == 0 ||
			len(token.proof) > maxBrowserProof {
			t.Errorf("%q is read as %+v, which is %q, %v", text, token, again.Reveal(), err)
		}
	})
}

// A name without an account remembers no request, so an account must not show that it does.
func TestARepeatedWrongProofTellsNotWhoHasAnAccount(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	for what, q := range map[string]wire.Verification{
		"device": {Signed: &wire.Signed{
			By: o.device, TimeMS: 1, Signature: []byte("forged"), Challenge: []byte("0123456789abcdef"),
		}},
		"browser": {Browser: wire.NewSecret("a cookie of 16 bytes"), BrowserToken: wire.NewSecret("forged")},
	} {
		for _, name := range []string{o.name, "nobody"} {
			once := client.WithIdempotencyKey(t.Context(), what)
			first := expect(t, wire.Wrong)(o.Verify(once, name, q))
			again := expect(t, wire.Wrong)(o.Verify(once, name, q))
			if again.Replayed || again.Entry == first.Entry {
				t.Errorf("%s of %s: %+v, then %+v", what, name, first, again)
			}
		}
	}
}
