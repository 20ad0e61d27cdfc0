package site

import (
	"crypto/sha256"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

// EnterPassword sends a name with the right password, in a browser without a session.
func (b *Browser) EnterPassword(name string) *Page {
	b.Site.T.Helper()
	return b.Get("/").Submit("/", Fields{"user": name, "password": rig.Password})
}

// EnterCode answers the page that asks for a second factor.
func (p *Page) EnterCode(code string) *Page {
	p.Browser.Site.T.Helper()
	if !p.HasForm("/step/code", Fields{"code": code}) {
		return p.Submit("/step/code", Fields{"backup": code})
	}
	return p.Submit("/step/code", Fields{"code": code})
}

// EnterFirstCode answers the page with the QR code.
func (p *Page) EnterFirstCode(a *App) *Page {
	p.Browser.Site.T.Helper()
	return p.Submit("/enrol", Fields{"code": a.NextCode()})
}

// IsSignedIn reports whether the browser's cookies open "My account".
func (b *Browser) IsSignedIn() bool {
	b.Site.T.Helper()
	return b.Get("/").Name() == "account"
}

// ChangeAccount sends a form of "My account", such as fields{"do": "remove", "id": id}. It agrees if the portal asks first.
func (b *Browser) ChangeAccount(entered Fields) *Page {
	b.Site.T.Helper()
	answer := b.Get("/").RequireName("account").Submit("/change", entered)
	if answer.Name() == "question" {
		return answer.Submit("/change", Fields{"sure": "yes"})
	}
	return answer
}

// OpenLink presses the button on the page of a link. For an invitation, that asks for a seed.
func (b *Browser) OpenLink(link string) *Page {
	b.Site.T.Helper()
	path, _, _ := strings.Cut(strings.TrimPrefix(link, b.Site.PortalURL), "#")
	return b.Get(path).Submit(path, Fields{"link": link})
}

// OpenLinkForPasskey presses the button of an invitation that creates a passkey.
func (b *Browser) OpenLinkForPasskey(link string) *Page {
	b.Site.T.Helper()
	return b.Get("/invitation").Submit("/invitation", Fields{"link": link, "with": "passkey"})
}

// EnrolApp redeems an invitation for an app. An account without backup codes also gets those.
func (s *Site) EnrolApp(link string) (_ *App, backupCodes []string) {
	s.T.Helper()
	qrCode := s.NewBrowser().OpenLink(link)
	a := qrCode.ScanSeed()
	return a, qrCode.EnterFirstCode(a).RequireText("Your app is set up").ReadBackupCodes()
}

// EnrolPasskey redeems an invitation for a passkey. The account gets backup codes if it has none and may use them.
func (s *Site) EnrolPasskey(link string) (_ *passkeytest.Key, backupCodes []string) {
	s.T.Helper()
	key := NewPasskey()
	last := s.NewBrowser().OpenLinkForPasskey(link).CreatePasskey(key)
	if last.Name() == "step" {
		last = last.UsePasskey(key)
	}
	return key, last.RequireText("Your passkey is set up").ReadBackupCodes()
}

// SignInWithCode returns a new browser that shows "My account".
func (s *Site) SignInWithCode(name, code string) *Browser {
	s.T.Helper()
	return s.NewBrowser().EnterPassword(name).EnterCode(code).RequireName("account").Browser
}

// SignInWithPasskey returns a new browser that shows "My account".
func (s *Site) SignInWithPasskey(name string, key *passkeytest.Key) *Browser {
	s.T.Helper()
	return s.NewBrowser().EnterPassword(name).UsePasskey(key).RequireName("account").Browser
}

// AddPasskey needs a session with a fresh second factor, on an account that isn't keys only.
func (b *Browser) AddPasskey() *passkeytest.Key {
	b.Site.T.Helper()
	key := NewPasskey()
	b.ChangeAccount(Fields{"do": "add-passkey"}).CreatePasskey(key).RequireText("Your passkey is added")
	return key
}

// AddInvitedPasskey has officers invite a person to add a passkey, which then doesn't wait.
func (s *Site) AddInvitedPasskey(account string) *passkeytest.Key {
	s.T.Helper()
	token := NewToken()
	hash := sha256.Sum256([]byte(token.Reveal()))
	s.SignAsOfficers(wire.Resets{Accounts: []wire.Reset{{Account: account, InvitationSHA256: hash[:]}}, Invite: true})
	key, _ := s.EnrolPasskey(s.MakeLink("/invitation", account, token))
	return key
}

// AddPhone adds a number and confirms it. It needs a session with a fresh second factor.
func (b *Browser) AddPhone(number string) {
	b.Site.T.Helper()
	code := b.Site.ReceiveCode(number, func() {
		b.ChangeAccount(Fields{"do": "add-phone", "number": number, "channel": wire.ChannelText}).RequireText("requested a code")
	})
	b.ChangeAccount(Fields{"do": "confirm", "code": code}).RequireText("The number is confirmed")
}

// PasswordChange fills in the form that replaces an expired password.
var PasswordChange = Fields{"password": rig.Password, "new": "A newer password 8", "again": "A newer password 8"}

// IsEnrolment reports whether a page asks the user to enrol a factor.
func IsEnrolment(p *Page) bool { return p.Name() == "enrol" || p.Name() == "passkey" }

func (p *Page) CancelSignIn() {
	if p.HasForm("/step/cancel", nil) {
		p.Submit("/step/cancel", nil)
	}
}

// PostCode sends a code, also if the page has no field for one.
func (p *Page) PostCode(code string) *Page {
	p.Browser.Site.T.Helper()
	if p.HasForm("/step/code", nil) {
		return p.EnterCode(code)
	}
	cancel, found := p.FindForm("/step/cancel", nil)
	if !found {
		p.Browser.Site.T.Fatalf("no sign-in is open on %v", p)
	}
	return p.Browser.Post("/step/code", cancel.FillIn(Fields{"code": code}))
}
