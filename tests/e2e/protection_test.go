//go:build e2e

package e2e

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// protect turns protection on with a new device.
func protect(p rig.Person) rig.Device {
	return p.NewDevice(func(d *wire.Device) *wire.Issued {
		return p.Protect(0, wire.ProtectionChange{Mode: wire.ProtectionTwoFactor, Device: d}).Issued
	})
}

// minimums are the systems whose devices show codes.
func minimums(p *wire.Policy) {
	p.MinimumVersions = map[string]string{
		"iOS": "9", "OS X": "10.11", "watchOS": "2", "tvOS": "",
		"iCloud for Windows": "5",
	}
	p.ListedOnly = true
}

// TestTurningProtectionOnAndOff: it needs a phone, and the device on which it is turned on is trusted in the same step.
// The link in the notice turns it off, once, and gives back the earlier settings.
func TestTurningProtectionOnAndOff(t *testing.T) {
	alice := tenant(t).Person()
	key := newKey(t)
	settings := base64.StdEncoding.EncodeToString([]byte("The first pet? Wellington, of " + alice.Account))
	rig.Keep("earlier settings", []byte(settings))
	on := wire.ProtectionChange{
		Mode: wire.ProtectionTwoFactor, Device: &wire.Device{PublicKey: key.Public(), Name: "iPhone"},
		EarlierSettings: secret(settings),
	}
	if got := alice.TryProtect(0, on); got != "phone-needed" {
		t.Fatalf("without a phone: %q", got)
	}
	if a := alice.Read(1); a.Protection.Mode != wire.ProtectionOff ||
		!slices.Equal(a.Protection.Missing, []string{"phone"}) || len(a.Credentials) != 0 {
		t.Errorf("before: %+v", a)
	}
	alice.Phone("+14155550101")
	a := alice.Keyed("on").Protect(0, on)
	token, p := a.Issued.LinkToken, a.Protection
	if p.Mode != wire.ProtectionTwoFactor || p.Assurance != wire.AssuranceTwoFactor ||
		p.UndoEndsAt.Sub(p.StartedAt) != 14*24*time.Hour {
		t.Fatalf("turned on: %+v", a)
	}
	phone := alice.Hold(key, a.Issued)
	if told := alice.Told(wire.NoticeProtectionOn); told.LinkToken.Reveal() != token.Reveal() ||
		!told.ExpiresAt.Equal(p.UndoEndsAt) {
		t.Errorf("told: %+v", told)
	}
	for node := range 3 {
		if again := alice.Keyed("on").Protect(node, on); again.Issued.LinkToken.Reveal() != token.Reveal() ||
			again.Issued.Credential != phone.ID {
			t.Errorf("node %d answers the repeated request with %+v", node, again)
		}
	}
	if v := alice.Enter(1, phone.Code()); v.Outcome != wire.Accepted || v.Assurance != wire.AssuranceTwoFactor {
		t.Errorf("a code is worth %+v", v)
	}

	off := func(link string) wire.ProtectionChange {
		return wire.ProtectionChange{Mode: wire.ProtectionOff, LinkToken: secret(link)}
	}
	for node, wrong := range []string{strings.ToUpper(token.Reveal()), token.Reveal()[:31], "x"} {
		if got := alice.TryProtect(node, off(wrong)); got != "link" {
			t.Errorf("a wrong link: %q", got)
		}
	}
	a = alice.Keyed("off").Protect(1, off(token.Reveal()))
	if a.Protection.Mode != wire.ProtectionOff || !slices.Contains(a.Lost, "two_factor_assurance") ||
		a.Issued.EarlierSettings.Reveal() != settings {
		t.Fatalf("turned off: %+v", a)
	}
	for node := range 3 {
		if again := alice.Keyed("off").Protect(node, off(token.Reveal())); again.Entry != a.Entry {
			t.Errorf("node %d answers the repeated request with %+v", node, again)
		}
		if got := alice.TryProtect(node, off(token.Reveal())); got != "link" {
			t.Errorf("node %d: the second use of the link: %q", node, got)
		}
	}
	alice.Told(wire.NoticeProtectionOff)
	if v := alice.Enter(2, phone.Code(1)); v.Outcome != wire.Accepted || v.Assurance != wire.AssurancePassword {
		t.Errorf("a code is worth %+v", v)
	}
	alice.Policy(func(p *wire.Policy) { p.NoWayBack = true })
	a = alice.Protect(0, wire.ProtectionChange{Mode: wire.ProtectionTwoFactor, Device: &wire.Device{ID: phone.ID}})
	if a.Protection.Mode != wire.ProtectionTwoFactor || !a.Protection.UndoEndsAt.IsZero() || a.Issued != nil &&
		!a.Issued.LinkToken.IsZero() {
		t.Errorf("turned on where policy allows no way back: %+v", a)
	}
}

// TestTheCodeOfAPhoneTurnsProtectionOn in one step, or does nothing.
func TestTheCodeOfAPhoneTurnsProtectionOn(t *testing.T) {
	alice := tenant(t, minimums).Person()
	id, code := alice.NewPhone("+14155550102", wire.ChannelVoice)
	key := newKey(t)
	confirm := func(p rig.Person, node int, code, system string) (*wire.Answer, error) {
		return p.At(node).ConfirmCredential(p.Context(), p.Account, id,
			wire.Confirmation{Code: secret(code), Protection: &wire.ProtectionChange{
				Mode: wire.ProtectionTwoFactor, Device: &wire.Device{
					PublicKey: key.Public(), Platform: "iOS",
					SystemVersion: system,
				},
			}})
	}
	if a, err := confirm(alice, 0, rig.Other(code), "9.1"); err != nil || a.Outcome != wire.Wrong || a.Issued != nil {
		t.Errorf("a wrong code: %+v, %v", a, err)
	}
	if got := problem(confirm(alice, 1, code, "8.4")); got != "not-eligible" {
		t.Errorf("a system that is too old: %q", got)
	}
	for node := range 3 {
		if a := alice.Read(node); a.Protection.Mode != wire.ProtectionOff || len(a.Credentials) != 1 ||
			a.Credentials[0].State != wire.StatePending {
			t.Errorf("node %d has half of it: %+v", node, a)
		}
	}
	a, err := confirm(alice.Keyed("on"), 2, code, "9.1")
	rig.Check(t, err)
	if a.Outcome != wire.Done || a.Protection.Mode != wire.ProtectionTwoFactor || a.Issued.LinkToken.IsZero() {
		t.Fatalf("the code: %+v", a)
	}
	phone := alice.Hold(key, a.Issued)
	if again, err := confirm(alice.Keyed("on"), 0, code, "9.1"); err != nil || !again.Replayed ||
		again.Issued.Credential != phone.ID {
		t.Errorf("the request repeated: %+v, %v", again, err)
	}
	if v := alice.Enter(1, phone.Code()); v.Outcome != wire.Accepted || v.Assurance != wire.AssuranceTwoFactor {
		t.Errorf("the device's code: %+v", v)
	}
}

// TestAccountsAreBornProtected where policy says so: it is complete with the first phone, and for good.
func TestAccountsAreBornProtected(t *testing.T) {
	x := tenant(t)
	earlier := x.Person()
	x.Policy(func(p *wire.Policy) { p.BornProtected, p.ExcludedClasses = true, []string{"kiosk"} })
	alice, kiosk := x.Person(), x.Nobody()
	class := "kiosk"
	_, err := kiosk.At(1).PutAccount(t.Context(), kiosk.Account, wire.NewAccount{Class: &class})
	rig.Check(t, err)
	for p, want := range map[rig.Person]string{
		alice: wire.ProtectionPending, earlier: wire.ProtectionOff,
		kiosk: wire.ProtectionOff,
	} {
		if got := p.Read(2).Protection; got.Mode != want || got.Born != (want == wire.ProtectionPending) {
			t.Errorf("%+v, want %s", got, want)
		}
	}
	alice.Phone("+14155550103")
	if p := alice.Read(0).Protection; p.Mode != wire.ProtectionTwoFactor || !p.UndoEndsAt.IsZero() {
		t.Errorf("with its first phone: %+v", p)
	}
	if told := alice.Told(wire.NoticeProtectionOn); !told.LinkToken.IsZero() {
		t.Error("the notice has a link")
	}
	off := wire.ProtectionChange{Mode: wire.ProtectionOff, LinkToken: secret(strings.Repeat("abcdefgh", 4))}
	if got := alice.TryProtect(1, off); got != "permanent" && got != "link" {
		t.Errorf("turning it off: %q", got)
	}
}

// TestWhoAndWhatIsEligible: classes of accounts unless policy excludes them, and systems from their first version on.
// An older device is listed, and gets neither codes nor notices until its system is new enough.
func TestWhoAndWhatIsEligible(t *testing.T) {
	x := tenant(t, minimums, func(p *wire.Policy) { p.ExcludedClasses = []string{"kiosk"} })
	ask := func(q wire.EligibilityQuery) *wire.Eligibility {
		t.Helper()
		e, err := x.At(1).GetEligibility(t.Context(), q)
		rig.Check(t, err)
		return e
	}
	for system, want := range map[string]string{
		"iOS 9": "", "iOS 8.4.1": "version_below_minimum", "OS X 10.11": "", "OS X 10.9": "version_below_minimum",
		"watchOS 2.0": "", "tvOS ": "",
		"iCloud for Windows 5": "", "iCloud for Windows 4.9.10": "version_below_minimum",
		"Android 6": "platform_not_listed",
		"iOS nine":  "version_not_readable", "iOS 99999999999999999999999": "",
	} {
		i := strings.LastIndex(system, " ")
		e := ask(wire.EligibilityQuery{Platform: system[:i], Version: system[i+1:]})
		if e.Eligible != (want == "") || e.ShowsCodes != e.Eligible || want != "" &&
			!slices.Equal(e.Reasons, []string{want}) {
			t.Errorf("%s: %+v, want %q", system, e, want)
		}
	}
	for class, want := range map[string]string{"child": "", "managed": "", "kiosk": "account-not-eligible"} {
		p := x.Nobody()
		_, err := p.At(0).PutAccount(t.Context(), p.Account, wire.NewAccount{Class: &class})
		rig.Check(t, err)
		p.Phone("+14155550104")
		if e := ask(wire.EligibilityQuery{
			Account: p.Account, Platform: "iOS",
			Version: "9",
		}); e.Eligible != (want == "") {
			t.Errorf("%s: %+v", class, e)
		}
		q := wire.ProtectionChange{
			Mode: wire.ProtectionTwoFactor, Device: &wire.Device{
				PublicKey: newKey(t).Public(), Platform: "iOS",
				SystemVersion: "9",
			},
		}
		if got := p.TryProtect(2, q); got != want {
			t.Errorf("%s: %q, want %q", class, got, want)
		}
	}

	alice := x.Person()
	key := newKey(t)
	old := alice.Hold(key, alice.Add(0, wire.NewCredential{Device: &wire.Device{
		PublicKey: key.Public(),
		Platform:  "iOS", SystemVersion: "8.4",
	}}).Issued)
	signIn := alice.Begin(1, rig.NewMac)
	if told := alice.Told(wire.NoticeSignInBegun); old.Seed != nil || signIn.Devices || len(told.Devices) != 1 ||
		alice.Credential(0, old.ID).Device.ShowsCodes {
		t.Errorf("an old system: it is told %+v", told)
	}
	if got := alice.TryDecide(2, signIn, old.Allow(signIn)); got != "not-eligible" {
		t.Errorf("its Allow: %q", got)
	}
	a, err := alice.At(1).ChangeCredential(t.Context(), alice.Account, old.ID,
		wire.CredentialChange{SystemVersion: "9.0.1"})
	rig.Check(t, err)
	updated := alice.Hold(key, a.Issued)
	signIn = alice.Begin(0, rig.NewMac)
	if len(updated.Allowed(1, signIn)) != 6 {
		t.Error("after its update it shows no code")
	}
}

// TestPhones are confirmed by text or call, listed masked, and told when one of them is removed. The last one stays.
func TestPhones(t *testing.T) {
	alice := tenant(t, func(p *wire.Policy) { p.TellPhones = true }).Person()
	ctx := t.Context()
	for _, bad := range []string{"+14155550", "4155550132", "+1 415 555 0132", "+41446681800x", "+99912345678"} {
		q := wire.NewCredential{Phone: &wire.Phone{Number: secret(bad)}}
		if got := alice.TryAdd(0, q); got != "invalid" {
			t.Errorf("%q: %q", bad, got)
		}
	}
	mine := alice.Phone("+14155550141")
	hers, code := alice.NewPhone("+14155550142", wire.ChannelVoice)
	stepUp := alice.Begin(0, wire.NewSignIn{Purpose: wire.PurposeChange})
	stepUpCode, _ := alice.Send(0, wire.CodeRequest{SignIn: stepUp.ID, Phone: mine})
	alice.Enter(0, stepUpCode, stepUp)
	proved := alice.StepUp(stepUp.ID)
	if got := problem(alice.At(1).RemoveCredential(proved.Context(), alice.Account, mine,
		wire.Removal{})); got != "last-factor" {
		t.Errorf("removing the only confirmed one: %q", got)
	}
	for _, c := range []struct{ code, want string }{{rig.Other(code), wire.Wrong}, {code, wire.Done}} {
		if a, err := alice.At(2).ConfirmCredential(ctx, alice.Account, hers,
			wire.Confirmation{Code: secret(c.code)}); err != nil || a.Outcome != c.want {
			t.Errorf("%+v, %v, want %s", a, err, c.want)
		}
	}
	name, first := "Mum's", 0
	rig.Check(t, change(alice, 0, hers, wire.CredentialChange{Name: &name, Position: &first}))
	c := alice.Read(1).Credentials
	if len(c) != 2 || c[0].ID != hers || c[0].Name != name || c[0].Phone.Masked != "•••• •• 42" ||
		c[0].Phone.VerifiedAt.IsZero() {
		t.Errorf("listed: %+v", c)
	}
	x := alice.Begin(0, rig.NewMac)
	underWay, _ := alice.Send(1, wire.CodeRequest{SignIn: x.ID, Phone: mine})
	proved.Remove(1, mine)
	for node := range 3 {
		if v := alice.Enter(node, underWay, x); v.Outcome != wire.Wrong {
			t.Errorf("node %d: the code of a removed phone: %+v", node, v)
		}
	}
	alice.Told(wire.NoticeCredentialRemoved)
	left, gone := alice.Texted(hers, wire.NoticeCredentialRemoved), alice.Texted(mine, wire.NoticeCredentialRemoved)
	if !strings.Contains(left.Text.Reveal(), "•••• •• 41") || gone.To.Reveal() != "+14155550141" ||
		strings.Contains(gone.Text.Reveal(), alice.Account) {
		t.Errorf("the phones are told %q and %q", left.Text.Reveal(), gone.Text.Reveal())
	}
}
