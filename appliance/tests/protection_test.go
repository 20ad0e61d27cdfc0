package tests

import (
	"slices"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

func (s *site) requireProtection(account, want string) {
	s.t.Helper()
	if got := s.readAccount(account).Protection.Mode; got != want {
		s.t.Fatalf("the protection of %s is %s, want %s", account, got, want)
	}
}

func TestProtectionTurnsOnAndItsLinkWorksForTwoWeeks(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	authenticator, _ := s.enrolApp(s.invite("ann"))
	b := s.signInWithCode("ann", authenticator.nextCode())
	b.get("/").requireText("first add a trusted device")
	phone := s.addDevice("ann", s.stepUp("ann", authenticator.nextCode())).openInBrowser()
	b.get("/").requireText("first confirm a phone number")
	b.addPhone(annsNumber)

	phone.signIfAsked(phone.browser.enterPassword("ann"))
	link := phone.browser.changeAccount(fields{"do": "protection-on"}).requireText("Confirm that it’s you").
		enterCode(authenticator.nextCode()).requireText("Lockout protection is on").readElement("code", "undo-link")
	s.requireProtection("ann", wire.ProtectionTwoFactor)
	for _, name := range []string{"ann", "bob", "nobody"} {
		s.newBrowser().openLink(s.makeLink("/protection-off", name, newToken())).requireText("This link no longer works")
	}
	s.clock.advance(13 * day)
	s.newBrowser().openLink(link).requireText("Lockout protection is off")
	s.requireProtection("ann", wire.ProtectionOff)
	s.newBrowser().enterPassword("ann").requireName("step")

	second := s.signInWithCode("ann", authenticator.nextCode()).changeAccount(fields{"do": "protection-on"}).readElement("code", "undo-link")
	s.newBrowser().openLink(link).requireText("This link no longer works")
	s.clock.advance(15 * day)
	s.newBrowser().openLink(second).requireText("This link no longer works")
	s.signInWithCode("ann", authenticator.nextCode()).get("/").requireText("It can’t be turned off")
}

func TestBornProtectedAccountEndsItsEnrolmentWithAPhone(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{people: []string{"ann", "bob", "tim"}, policy: func(p *wire.Policy) {
		p.BornProtected, p.ExcludedClasses = true, []string{"child"}
	}})
	qrCode := s.newBrowser().openLink(s.invite("ann"))
	asked := qrCode.enterFirstCode(qrCode.scanSeed()).submit("/first-phone", nil).
		submit("/first-phone", fields{"number": "555", "channel": wire.ChannelText}).requireText("country code")
	var sent *page
	code := s.receiveCode(annsNumber, func() { sent = asked.submit("/first-phone", fields{"number": annsNumber, "channel": wire.ChannelText}) })
	s.requireProtection("ann", wire.ProtectionPending)
	sent.submit("/first-phone", fields{"code": code}).requireText("Lockout protection is on")
	s.requireProtection("ann", wire.ProtectionTwoFactor)
	before := len(s.readAccount("ann").Credentials)
	asked.submit("/first-phone", fields{"number": "+41445550199", "channel": wire.ChannelText})
	if len(s.readAccount("ann").Credentials) != before {
		t.Error("the page of the enrolment adds a second phone")
	}

	later := s.signInWithCode("bob", s.inviteOwnApp("bob", false).offline.nextCode())
	later.get("/").requireText("Confirm a phone number to complete it")
	later.addPhone("+41445550188")
	later.get("/").requireText("has had it from the start")

	_, err := s.frontend.PutAccount(t.Context(), "tim", wire.NewAccount{Class: new("child")})
	rig.Check(t, err)
	s.signInWithCode("tim", s.inviteOwnApp("tim", false).offline.nextCode()).get("/").requireText("doesn’t allow it for this kind of account")
}

func TestDirectoryLeaverChangesNoProtectionOrRecovery(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{company: true, policy: allowRecovery})
	session := s.signInWithCode("ann", s.inviteOwnApp("ann", false).offline.nextCode())
	session.addPhone(annsNumber)
	link := session.changeAccount(fields{"do": "protection-on"}).readElement("code", "undo-link")
	recovery := s.newBrowser().startRecovery("ann", rig.Password)
	s.clock.advance(time.Minute)
	var sent *page
	code := s.receiveCode(annsNumber, func() { sent = recovery.submit("/recovery/send", fields{"channel": wire.ChannelText}) })
	s.directory.Disable("ann")
	s.newBrowser().openLink(link).requireText("This link no longer works")
	s.requireProtection("ann", wire.ProtectionTwoFactor)
	sent.submit("/recovery/code", fields{"code": code}).requireText("You can’t sign in any more")
	if evidence := s.readAccount("ann").Recovery.Evidence; slices.Contains(evidence, "phone_code") {
		t.Errorf("a leaver's recovery has the evidence %q", evidence)
	}

	s.changePolicy(func(p *wire.Policy) { p.BornProtected = true })
	qrCode := s.newBrowser().openLink(s.invite("bob"))
	asked := qrCode.enterFirstCode(qrCode.scanSeed()).submit("/first-phone", nil)
	s.directory.Disable("bob")
	asked.submit("/first-phone", fields{"number": "+41445550199", "channel": wire.ChannelText}).requireText("You can’t sign in any more")
}
