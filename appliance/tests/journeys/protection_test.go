package journeys

import (
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func requireProtection(s *site.Site, account, want string) {
	s.T.Helper()
	if got := s.ReadAccount(account).Protection.Mode; got != want {
		s.T.Fatalf("the protection of %s is %s, want %s", account, got, want)
	}
}

func TestProtectionTurnsOnAndItsLinkWorksForTwoWeeks(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	authenticator, _ := s.EnrolApp(s.Invite("ann"))
	b := s.SignInWithCode("ann", authenticator.NextCode())
	b.Get("/").RequireText("first add a trusted device")
	phone := s.AddDevice("ann", s.StepUp("ann", authenticator.NextCode())).OpenInBrowser()
	b.Get("/").RequireText("first confirm a phone number")
	b.AddPhone(site.AnnsNumber)

	phone.SignIfAsked(phone.Browser.EnterPassword("ann"))
	link := phone.Browser.ChangeAccount(site.Fields{"do": "protection-on"}).RequireText("Confirm that it’s you").
		EnterCode(authenticator.NextCode()).RequireText("Lockout protection is on").ReadElement("code", "undo-link")
	requireProtection(s, "ann", wire.ProtectionTwoFactor)
	for _, name := range []string{"ann", "bob", "nobody"} {
		s.NewBrowser().OpenLink(s.MakeLink("/protection-off", name, site.NewToken())).RequireText("This link no longer works")
	}
	s.Clock.Advance(13 * site.Day)
	s.NewBrowser().OpenLink(link).RequireText("Lockout protection is off")
	requireProtection(s, "ann", wire.ProtectionOff)
	s.NewBrowser().EnterPassword("ann").RequireName("step")

	second := s.SignInWithCode("ann", authenticator.NextCode()).
		ChangeAccount(site.Fields{"do": "protection-on"}).ReadElement("code", "undo-link")
	s.NewBrowser().OpenLink(link).RequireText("This link no longer works")
	s.Clock.Advance(15 * site.Day)
	s.NewBrowser().OpenLink(second).RequireText("This link no longer works")
	s.SignInWithCode("ann", authenticator.NextCode()).Get("/").RequireText("It can’t be turned off")
}

func TestBornProtectedAccountEndsItsEnrolmentWithAPhone(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{People: []string{"ann", "bob", "tim"}, Policy: func(p *wire.Policy) {
		p.BornProtected, p.ExcludedClasses = true, []string{"child"}
	}})
	qrCode := s.NewBrowser().OpenLink(s.Invite("ann"))
	asked := qrCode.EnterFirstCode(qrCode.ScanSeed()).Submit("/first-phone", nil).
		Submit("/first-phone", site.Fields{"number": "555", "channel": wire.ChannelText}).RequireText("country code")
	var sent *site.Page
	code := s.ReceiveCode(site.AnnsNumber, func() {
		sent = asked.Submit("/first-phone", site.Fields{"number": site.AnnsNumber, "channel": wire.ChannelText})
	})
	requireProtection(s, "ann", wire.ProtectionPending)
	sent.Submit("/first-phone", site.Fields{"code": code}).RequireText("Lockout protection is on")
	requireProtection(s, "ann", wire.ProtectionTwoFactor)
	before := len(s.ReadAccount("ann").Credentials)
	asked.Submit("/first-phone", site.Fields{"number": "+41445550199", "channel": wire.ChannelText})
	if len(s.ReadAccount("ann").Credentials) != before {
		t.Error("the page of the enrolment adds a second phone")
	}

	later := s.SignInWithCode("bob", s.InviteOwnApp("bob", false).Offline.NextCode())
	later.Get("/").RequireText("Confirm a phone number to complete it")
	later.AddPhone("+41445550188")
	later.Get("/").RequireText("has had it from the start")

	_, err := s.Frontend.PutAccount(t.Context(), "tim", wire.NewAccount{Class: new("child")})
	rig.Check(t, err)
	s.SignInWithCode("tim", s.InviteOwnApp("tim", false).Offline.NextCode()).
		Get("/").RequireText("doesn’t allow it for this kind of account")
}

func TestDirectoryLeaverChangesNoProtectionOrRecovery(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, Policy: site.AllowRecovery})
	session := s.SignInWithCode("ann", s.InviteOwnApp("ann", false).Offline.NextCode())
	session.AddPhone(site.AnnsNumber)
	link := session.ChangeAccount(site.Fields{"do": "protection-on"}).ReadElement("code", "undo-link")
	recovery := s.NewBrowser().StartRecovery("ann", rig.Password)
	s.Clock.Advance(time.Minute)
	var sent *site.Page
	code := s.ReceiveCode(site.AnnsNumber, func() {
		sent = recovery.Submit("/recovery/send", site.Fields{"channel": wire.ChannelText})
	})
	s.Directory.Disable("ann")
	s.NewBrowser().OpenLink(link).RequireText("This link no longer works")
	requireProtection(s, "ann", wire.ProtectionTwoFactor)
	sent.Submit("/recovery/code", site.Fields{"code": code}).RequireText("You can’t sign in any more")
	if running := s.ReadAccount("ann").Recovery; running != nil {
		t.Errorf("a leaver still has the recovery %+v", running)
	}

	s.ChangePolicy(func(p *wire.Policy) { p.BornProtected = true })
	qrCode := s.NewBrowser().OpenLink(s.Invite("bob"))
	asked := qrCode.EnterFirstCode(qrCode.ScanSeed()).Submit("/first-phone", nil)
	s.Directory.Disable("bob")
	asked.Submit("/first-phone", site.Fields{"number": "+41445550199", "channel": wire.ChannelText}).
		RequireText("You can’t sign in any more")
}
