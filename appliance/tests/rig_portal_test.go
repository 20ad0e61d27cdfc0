package tests

import (
	"crypto/sha256"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

// enterPassword sends a name with the right password, in a browser without a session.
func (b *browser) enterPassword(name string) *page {
	b.site.t.Helper()
	return b.get("/").submit("/", fields{"user": name, "password": rig.Password})
}

// enterCode answers the page that asks for a second factor.
func (p *page) enterCode(code string) *page {
	p.browser.site.t.Helper()
	if !p.hasForm("/step/code", fields{"code": code}) {
		return p.submit("/step/code", fields{"backup": code})
	}
	return p.submit("/step/code", fields{"code": code})
}

// enterFirstCode answers the page with the QR code.
func (p *page) enterFirstCode(a *app) *page {
	p.browser.site.t.Helper()
	return p.submit("/enrol", fields{"code": a.nextCode()})
}

// isSignedIn reports whether the browser's cookies open "My account".
func (b *browser) isSignedIn() bool {
	b.site.t.Helper()
	return b.get("/").name() == "account"
}

// changeAccount sends a form of "My account", such as fields{"do": "remove", "id": id}. It agrees if the portal asks first.
func (b *browser) changeAccount(entered fields) *page {
	b.site.t.Helper()
	answer := b.get("/").requireName("account").submit("/change", entered)
	if answer.name() == "question" {
		return answer.submit("/change", fields{"sure": "yes"})
	}
	return answer
}

// openLink presses the button on the page of a link. For an invitation, that asks for a seed.
func (b *browser) openLink(link string) *page {
	b.site.t.Helper()
	path, _, _ := strings.Cut(strings.TrimPrefix(link, b.site.portalURL), "#")
	return b.get(path).submit(path, fields{"link": link})
}

// openLinkForPasskey presses the button of an invitation that creates a passkey.
func (b *browser) openLinkForPasskey(link string) *page {
	b.site.t.Helper()
	return b.get("/invitation").submit("/invitation", fields{"link": link, "with": "passkey"})
}

// enrolApp redeems an invitation for an app. An account without backup codes also gets those.
func (s *site) enrolApp(link string) (_ *app, backupCodes []string) {
	s.t.Helper()
	qrCode := s.newBrowser().openLink(link)
	a := qrCode.scanSeed()
	return a, qrCode.enterFirstCode(a).requireText("Your app is set up").readBackupCodes()
}

// enrolPasskey redeems an invitation for a passkey. The account gets backup codes if it has none and may use them.
func (s *site) enrolPasskey(link string) (_ *passkeytest.Key, backupCodes []string) {
	s.t.Helper()
	key := newPasskey()
	last := s.newBrowser().openLinkForPasskey(link).createPasskey(key)
	if last.name() == "step" {
		last = last.usePasskey(key)
	}
	return key, last.requireText("Your passkey is set up").readBackupCodes()
}

// signInWithCode returns a new browser that shows "My account".
func (s *site) signInWithCode(name, code string) *browser {
	s.t.Helper()
	return s.newBrowser().enterPassword(name).enterCode(code).requireName("account").browser
}

// signInWithPasskey returns a new browser that shows "My account".
func (s *site) signInWithPasskey(name string, key *passkeytest.Key) *browser {
	s.t.Helper()
	return s.newBrowser().enterPassword(name).usePasskey(key).requireName("account").browser
}

// addPasskey needs a session with a fresh second factor, on an account that isn't keys only.
func (b *browser) addPasskey() *passkeytest.Key {
	b.site.t.Helper()
	key := newPasskey()
	b.changeAccount(fields{"do": "add-passkey"}).createPasskey(key).requireText("Your passkey is added")
	return key
}

// addInvitedPasskey has officers invite a person to add a passkey, which then doesn't wait.
func (s *site) addInvitedPasskey(account string) *passkeytest.Key {
	s.t.Helper()
	token := newToken()
	hash := sha256.Sum256([]byte(token.Reveal()))
	s.signAsOfficers(wire.Resets{Accounts: []wire.Reset{{Account: account, InvitationSHA256: hash[:]}}, Invite: true})
	key, _ := s.enrolPasskey(s.makeLink("/invitation", account, token))
	return key
}

// addPhone adds a number and confirms it. It needs a session with a fresh second factor.
func (b *browser) addPhone(number string) {
	b.site.t.Helper()
	code := b.site.receiveCode(number, func() {
		b.changeAccount(fields{"do": "add-phone", "number": number, "channel": wire.ChannelText}).requireText("on its way")
	})
	b.changeAccount(fields{"do": "confirm", "code": code}).requireText("The number is confirmed")
}
