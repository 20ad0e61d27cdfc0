//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"slices"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// browser is somebody's browser: the id that the front-end gave it, and the token that it has.
type browser struct{ cookie, id, token wire.Secret }

// trustBrowser has a browser trusted by the code that signs the person in.
func trustBrowser(t *testing.T, p rig.Person, by rig.Device) *browser {
	t.Helper()
	b := &browser{cookie: secret(rand.Text())}
	rig.Keep("cookie", []byte(b.cookie.Reveal()))
	x := p.Begin(0, wire.NewSignIn{Purpose: wire.PurposeBrowser, Device: &wire.Device{Kind: "browser", Name: "Safari"}})
	v := p.Verify(1, wire.Verification{
		SignIn: x.ID, Code: secret(by.Allowed(0, x)),
		Trust: &wire.NewCredential{Name: "Safari on the Mac", Browser: b.cookie},
	})
	if v.Outcome != wire.Accepted || v.Issued == nil || v.Issued.BrowserToken.IsZero() {
		t.Fatalf("trusting a browser: %+v", v)
	}
	b.id, b.token = secret(v.Issued.Credential), v.Issued.BrowserToken
	return b
}

// opens begins a sign-in in a browser, which keeps the next token if it is trusted.
func (b *browser) opens(p rig.Person, node int) bool {
	x := p.Begin(node, wire.NewSignIn{Purpose: wire.PurposeBrowser, Browser: b.cookie, BrowserToken: b.token})
	if x.State != wire.SignInTrusted {
		return false
	}
	b.token = x.Issued.BrowserToken
	return true
}

// untrusted checks that no node trusts a browser.
func (b *browser) untrusted(t *testing.T, p rig.Person, why string) {
	t.Helper()
	for node := range 3 {
		if v := p.Verify(node, wire.Verification{Browser: b.cookie, BrowserToken: b.token}); v.Outcome != wire.Wrong ||
			v.Issued != nil {
			t.Errorf("%s, node %d: %+v", why, node, v)
		}
	}
}

// TestATrustedBrowserNeedsNoCode, on any node. Each use brings the next token, and an older one ends the trust: two
// browsers have it.
func TestATrustedBrowserNeedsNoCode(t *testing.T) {
	x := tenant(t)
	alice, bob := x.Person(), x.Person()
	phone := alice.Device()
	b := trustBrowser(t, alice, phone)
	told := alice.ToldOf(func(n wire.Notice) bool {
		return n.Type == wire.NoticeCredentialAdded && n.Data.Kind == wire.KindBrowser
	})
	if told.Credential != b.id.Reveal() || told.Name != "Safari on the Mac" ||
		!slices.Equal(told.Devices, []string{phone.ID}) {
		t.Errorf("the phone is told %+v", told)
	}
	first := b.token
	for node := range 3 {
		if before := b.token.Reveal(); !b.opens(alice, node) || b.token.Reveal() == before {
			t.Fatalf("node %d doesn't trust it, or gives it its token again", node)
		}
	}
	if c := alice.Credential(1, b.id.Reveal()); c.ExpiresAt.Sub(c.AddedAt) != 30*24*time.Hour || c.UsedAt.IsZero() {
		t.Errorf("listed: %+v", c)
	}

	// All texts that aren't this browser's token for this account get the same answer, and change nothing.
	changed := []byte(b.token.Reveal())
	changed[60] ^= 1
	for i, c := range []struct {
		what   string
		p      rig.Person
		cookie string
		token  string
	}{
		{"a changed MAC", alice, b.cookie.Reveal(), string(changed)},
		{"another browser", alice, "another cookie ...", b.token.Reveal()},
		{"another account", bob, b.cookie.Reveal(), b.token.Reveal()},
		{"no account", x.Nobody(), b.cookie.Reveal(), b.token.Reveal()},
		{"rubbish", alice, b.cookie.Reveal(), "rubbish"},
	} {
		v := c.p.Verify(i, wire.Verification{Browser: secret(c.cookie), BrowserToken: secret(c.token)})
		if v.Entry = 0; v.Outcome != wire.Wrong || v.Issued != nil || v.Credential != "" || v.Assurance != "" {
			t.Errorf("%s: %+v", c.what, v)
		}
	}
	if !b.opens(alice, 0) {
		t.Error("it isn't trusted any more")
	}

	copied := browser{b.cookie, b.id, first}
	copied.untrusted(t, alice, "the first token")
	if told := alice.Told(wire.NoticeCredentialCopied); told.Credential != b.id.Reveal() ||
		!slices.Equal(told.Devices, []string{phone.ID}) {
		t.Errorf("the phone is told %+v", told)
	}
	b.untrusted(t, alice, "after the first token was shown")
}

// TestTrustOfABrowserEnds singly, by signing out, all together, and by policy.
func TestTrustOfABrowserEnds(t *testing.T) {
	alice := tenant(t).Person()
	phone := alice.Device()
	removed, signedOut, other := trustBrowser(t, alice, phone), trustBrowser(t, alice, phone),
		trustBrowser(t, alice, phone)
	alice.Remove(0, removed.id.Reveal())
	rig.Check(t, problemOf(alice.At(1).RemoveCredential(t.Context(), alice.Account, signedOut.cookie.Reveal(),
		wire.Removal{Reason: "signed_out"})))
	removed.untrusted(t, alice, "removed")
	signedOut.untrusted(t, alice, "signed out")
	if !other.opens(alice, 2) {
		t.Error("another browser went with them")
	}
	alice.Policy(func(p *wire.Policy) { p.NoBrowserTrust = true })
	other.untrusted(t, alice, "by policy")
	alice.Policy(func(p *wire.Policy) { p.NoBrowserTrust = false })
	rig.Check(t, alice.At(0).RemoveCredentials(t.Context(), alice.Account, wire.Removals{Kind: wire.KindBrowser}))
	other.untrusted(t, alice, "all removed")
}

// TestADeviceIsTrustedUntil it is signed out, removed, lost or erased: then no node trusts it, takes its codes or
// carries its decisions. No other device can speak for it.
func TestADeviceIsTrustedUntil(t *testing.T) {
	x := tenant(t)
	alice, bob := x.Person(), x.Person()
	phone, others := alice.Device(), bob.Device()
	if v := alice.Verify(0, wire.Verification{Signed: phone.Present()}); v.Outcome != wire.Accepted ||
		v.Credential != phone.ID {
		t.Fatalf("a trusted device: %+v", v)
	}
	named := others.Present()
	named.By = phone.ID
	for what, v := range map[string]*wire.Answer{
		"another's device":   alice.Verify(1, wire.Verification{Signed: others.Present()}),
		"in its name":        alice.Verify(2, wire.Verification{Signed: named}),
		"on another account": bob.Verify(0, wire.Verification{Signed: phone.Present()}),
		"on no account":      x.Nobody().Verify(1, wire.Verification{Signed: phone.Present()}),
	} {
		if v.Outcome != wire.Wrong || v.Assurance != "" || v.Entry == 0 {
			t.Errorf("%s: %+v", what, v)
		}
	}
	ctx := t.Context()
	for what, end := range map[string]func(id string) error{
		"signed out": func(id string) error {
			return problemOf(alice.At(0).RemoveCredential(ctx, alice.Account, id, wire.Removal{Reason: "signed_out"}))
		},
		"removed": func(id string) error {
			return problemOf(alice.At(1).RemoveCredential(alice.Proved(phone).Context(), alice.Account, id, wire.Removal{}))
		},
		"lost": func(id string) error { return change(alice, 2, id, wire.CredentialChange{State: wire.StateLost}) },
		"erased": func(id string) error {
			return change(alice, 0, id,
				wire.CredentialChange{State: wire.StateErased})
		},
	} {
		d := alice.Device()
		signIn := alice.Begin(0, rig.NewMac)
		shown := d.Allowed(1, signIn)
		rig.Check(t, end(d.ID))
		for node := range 3 {
			for how, v := range map[string]*wire.Answer{
				"itself":                  alice.Verify(node, wire.Verification{Signed: d.Present()}),
				"its code":                alice.Enter(node, d.Code()),
				"the code that it showed": alice.Enter(node, shown, signIn),
			} {
				if v.Outcome != wire.Wrong {
					t.Errorf("%s, node %d, %s: %+v", what, node, how, v)
				}
			}
		}
		if got := alice.TryDecide(0, signIn, d.Deny(signIn, "")); got != "not-found" {
			t.Errorf("%s: its decision: %q", what, got)
		}
		if c := alice.Credential(1, d.ID); c.ID != "" &&
			(c.State != what || c.Device.ShowsCodes || c.ReportedAt.IsZero() || c.Device.Serial == "") {
			t.Errorf("%s: listed as %+v", what, c)
		}
		rig.Check(t, alice.At(1).CancelSignIn(ctx, alice.Account, signIn.ID))
	}
	if v := alice.Verify(0, wire.Verification{Signed: phone.Present()}); v.Outcome != wire.Accepted {
		t.Error("the end of others ended its trust")
	}
	if lost := alice.Told(wire.NoticeCredentialLost); !slices.Contains(lost.Devices, phone.ID) ||
		slices.Contains(lost.Devices, lost.Credential) {
		t.Errorf("the other devices are told %+v", lost)
	}
}

func change(p rig.Person, node int, id string, q wire.CredentialChange) error {
	_, err := p.At(node).ChangeCredential(context.Background(), p.Account, id, q)
	return err
}

// TestThePasswordWasChanged: app passwords and open sign-ins end. If it was for security, everything else ends too,
// except the device that the person uses.
func TestThePasswordWasChanged(t *testing.T) {
	alice := tenant(t).Person()
	phone, mac := alice.Device(), alice.Device()
	b := trustBrowser(t, alice, phone)
	mail := alice.Proved(phone).Add(1, wire.NewCredential{Name: "Mail", AppPassword: &wire.AppPassword{}}).Issued.Password
	x := alice.Begin(0, rig.NewMac)
	code := phone.Allowed(1, x)
	changed := func(by rig.Person, q wire.PasswordChange) {
		t.Helper()
		if a, err := alice.At(2).ChangePassword(by.Context(), alice.Account, q); err != nil || a.Outcome != wire.Done {
			t.Fatalf("changed: %+v, %v", a, err)
		}
	}
	changed(alice, wire.PasswordChange{})
	if v := alice.Verify(0, wire.Verification{AppPassword: mail}); v.Outcome != wire.Wrong {
		t.Errorf("an app password: %+v", v)
	}
	if v := alice.Enter(1, code, x); v.Outcome != wire.Ended {
		t.Errorf("a sign-in that was open: %+v", v)
	}
	if !b.opens(alice, 1) {
		t.Error("the browser's trust went with them")
	}
	changed(alice.Proved(mac), wire.PasswordChange{Security: true, Device: mac.ID})
	b.untrusted(t, alice, "changed for security")
	for d, want := range map[rig.Device]string{phone: wire.Wrong, mac: wire.Accepted} {
		if v := alice.Verify(2, wire.Verification{Signed: d.Present()}); v.Outcome != want {
			t.Errorf("a device is %s, want %s", v.Outcome, want)
		}
	}
	if told := alice.ToldOf(func(n wire.Notice) bool {
		return n.Type == wire.NoticePasswordChanged &&
			n.Data.Credential == mac.ID
	}); len(told.Devices) != 2 {
		t.Errorf("told: %+v", told)
	}
}

// TestAddingNeedsASecondFactor: with its key alone, a front-end adds nothing of its own to an account that has a device
// or protection, and changes no phone. After a sign-in for it, the person does.
func TestAddingNeedsASecondFactor(t *testing.T) {
	x := tenant(t)
	alice, bob := x.Person(), x.Person()
	phone := alice.Device()
	number := bob.Phone("+14155550120")
	bobs := protect(bob)
	x.Policy(func(p *wire.Policy) { p.OpenEnrolment = false })
	ctx := t.Context()
	own := wire.NewCredential{Device: &wire.Device{PublicKey: newKey(t).Public(), Name: "the front-end's own"}}
	second := wire.NewCredential{Phone: &wire.Phone{Number: secret("+14155550121"), Channel: wire.ChannelText}}
	for what, got := range map[string]string{
		"a device":            alice.TryAdd(0, own),
		"an authenticator":    alice.TryAdd(1, wire.NewCredential{Authenticator: &wire.Authenticator{Issuer: "x"}}),
		"a phone":             bob.TryAdd(2, second),
		"without bob's phone": problem(bob.At(0).RemoveCredential(ctx, bob.Account, number, wire.Removal{})),
		"by an open sign-in": alice.StepUp(alice.Begin(0, wire.NewSignIn{Purpose: wire.PurposeChange}).ID).TryAdd(1,
			own),
		"by a sign-in unknown": alice.StepUp("nosuchsignin").TryAdd(1, own),
	} {
		if got != "step-up" {
			t.Errorf("%s: %q", what, got)
		}
	}
	proved := alice.Proved(phone)
	watch := proved.Device()
	if told := alice.ToldOf(func(n wire.Notice) bool { return n.Data.Credential == watch.ID }); !slices.Contains(told.Devices, phone.ID) {
		t.Errorf("the phone is told %+v", told)
	}
	if v := alice.Enter(1, watch.Code()); v.Outcome != wire.Accepted {
		t.Errorf("the new device: %+v", v)
	}
	if a := bob.Proved(bobs).Add(1, second); a.Outcome != wire.Sent {
		t.Errorf("bob's second phone: %+v", a)
	}
}

// TestAppPasswords are shown once, as four groups of four letters. They are bound to a service and a network, and there
// are 25 at most.
func TestAppPasswords(t *testing.T) {
	alice := tenant(t).Person()
	phone := alice.Device()
	alice = alice.Proved(phone)
	limits := &wire.AppPassword{Service: "imap", Network: "192.0.2.0/24"}
	made := alice.Keyed("mail").Add(0, wire.NewCredential{Name: "Mail", AppPassword: limits})
	mail, calendar := made.Issued, alice.Add(1,
		wire.NewCredential{Name: "Calendar", AppPassword: &wire.AppPassword{}}).Issued
	text := mail.Password.Reveal()
	if len(text) != 19 || text[4] != '-' || text[9] != '-' || text[14] != '-' {
		t.Fatalf("it has %d characters", len(text))
	}
	again := alice.Keyed("mail").Add(2, wire.NewCredential{Name: "Mail", AppPassword: limits})
	if again.Entry != made.Entry || again.Issued.Credential != mail.Credential || !again.Issued.Password.IsZero() {
		t.Errorf("the same request at another node: %+v", again)
	}
	typed := secret(text[:4] + " " + text[5:9] + text[10:])
	for node, c := range []struct{ service, address, want string }{
		{"imap", "192.0.2.7", wire.Accepted},
		{"", "", wire.Wrong},
		{"smtp", "192.0.2.7", wire.Wrong},
		{"imap", "198.51.100.7", wire.Wrong},
	} {
		if v := alice.Verify(node, wire.Verification{
			AppPassword: typed, Service: c.service,
			Address: c.address,
		}); v.Outcome != c.want {
			t.Errorf("%+v: %+v", c, v)
		}
	}
	if c := alice.Credential(1, mail.Credential); c.Name != "Mail" || c.AppPassword.UsedFrom != "192.0.2.7" ||
		c.UsedAt.IsZero() {
		t.Errorf("listed: %+v", c)
	}
	alice.Remove(2, mail.Credential)
	for node := range 3 {
		gone := alice.Verify(node, wire.Verification{AppPassword: typed, Service: "imap", Address: "192.0.2.7"})
		kept := alice.Verify(node, wire.Verification{AppPassword: calendar.Password})
		if gone.Outcome != wire.Wrong || kept.Outcome != wire.Accepted || kept.Credential != calendar.Credential {
			t.Errorf("node %d, the removed one: %+v, the other: %+v", node, gone, kept)
		}
	}
	results := atOnce(30, func(i int) string {
		return alice.TryAdd(i, wire.NewCredential{Name: "App", AppPassword: &wire.AppPassword{}})
	})
	if results[""] != 24 || results["limit"] != 6 {
		t.Errorf("30 more at once: %v, want 24 made and 6 refused", results)
	}
	rig.Check(t, alice.At(0).RemoveCredentials(t.Context(), alice.Account, wire.Removals{Kind: wire.KindAppPassword}))
	if v := alice.Verify(1, wire.Verification{AppPassword: calendar.Password}); v.Outcome != wire.Wrong ||
		len(alice.Read(2).Credentials) != 1 {
		t.Errorf("all removed: %+v", v)
	}
	if v := alice.Enter(0, phone.Code()); v.Outcome != wire.Accepted {
		t.Errorf("the device's code: %+v", v)
	}
}

// TestWhoIsSignedIn: the list says it of each device, and a front-end that says it with each request leaves one entry.
func TestWhoIsSignedIn(t *testing.T) {
	alice := tenant(t).Person()
	phone := alice.Device()
	before := alice.Rack.Head(t)
	yes, no := true, false
	for i, in := range []*bool{nil, &yes, &yes, &yes, &no, &no, &yes} {
		if in != nil {
			rig.Check(t, change(alice, i, phone.ID, wire.CredentialChange{SignedIn: in}))
		}
		d := alice.Credential(i+1, phone.ID).Device
		if (d.SignedIn == nil) != (in == nil) || in != nil &&
			(*d.SignedIn != *in || d.SignedInAt.IsZero() || d.SeenAt.IsZero()) {
			t.Errorf("report %d: listed as %+v", i, d)
		}
	}
	seen := 0
	for _, e := range alice.Rack.Since(t, 0, before).Entries {
		if e.Subject == phone.ID {
			seen++
		}
	}
	if seen != 3 {
		t.Errorf("six reports with three changes have %d entries", seen)
	}
	if v := alice.Enter(0, phone.Code()); v.Outcome != wire.Accepted {
		t.Errorf("who is signed in decides nothing: %+v", v)
	}
}
