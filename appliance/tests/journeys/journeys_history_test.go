package journeys

import (
	"crypto/rand"
	"html"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/push"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestJourneysBesideTheStraightWay(t *testing.T) {
	t.Parallel()
	runJourneys(t, site.Config{
		EnrolWithPassword: true, Policy: site.AllowRecovery, PortalTables: site.OrdinaryClientTables,
	}, []journey{
		{"the history gives no secret away", "ann", searchHistory},
		{"only the same step in the same browser shares a sign-in", "bob", repeatSteps},
		{"a long request gets no long redirect", "cem", sendLongRequest},
		{"the only phone is reported lost", "dan", reportOnlyPhoneLost},
		{"a lost phone keeps its name, and loses its sessions", "ida", loseOneOfTwoPhones},
		{"signing out everywhere ends trusted browsers", "jon", signOutEverywhere},
		{"each page on which somebody is stuck leads on", "eve", lookForHelp},
		{"a newcomer's passkey asks no phone", "fay", leavePasskeyForDevice},
		{"an app shows the login and not the id", "gus", enrolByID},
		{"Back from the try of a first passkey leads to the backup codes", "hal", goBackFromFirstTry},
	})
}

func searchHistory(s *site.Site, name string) {
	qrCode := s.NewBrowser().OpenLink(s.Invite(name))
	app := qrCode.Reload().ScanSeed()
	s.NewBrowser().Get(qrCode.Address).RequireText("no longer shown")
	restarted := qrCode.Browser.Clone()
	restarted.Restart()
	restarted.Get(qrCode.Address).RequireText("no longer shown")
	qrCode.EnterFirstCode(app)
	qrCode.Reload().RequireName("backup-codes").Submit("/backup-codes", nil)
	qrCode.Reload().RequireText("set up already")

	b := s.SignInWithCode(name, app.NextCode())
	password := b.ChangeAccount(site.Fields{"do": "add-app-password", "name": "Wi-Fi"})
	password.Reload().RequireText(password.ReadAppPassword())
	b.Get("/").Submit("/sign-out", nil)
	password.Reload().RequireText("no longer shown")
}

func repeatSteps(s *site.Site, name string) {
	key, _ := s.EnrolPasskey(s.Invite(name))
	requireOpen := func(want int) {
		s.T.Helper()
		isInBrowser := func(in wire.SignIn) bool { return in.Purpose == wire.PurposeBrowser }
		if got := len(site.Filter(s.ReadAccount(name).SignIns, isInBrowser)); got != want {
			s.T.Fatalf("%d sign-ins are open, want %d", got, want)
		}
	}
	b := s.NewBrowser()
	cancelled := b.EnterPassword(name)
	cancelled.Submit("/step/cancel", nil)
	cancelled.Reload().RequireText("This sign-in is over")
	first, second := b.EnterPassword(name), b.EnterPassword(name)
	requireOpen(1)
	tickets := b.Authorise(site.TicketsClient).EnterSSOPassword(name)
	s.NewBrowser().EnterPassword(name)
	requireOpen(3)
	second.UsePasskey(key).RequireName("account")
	first.Reload().RequireName("account")
	tickets.Reload().UsePasskey(key).RequireTokens(site.TicketsClient)
	tickets.Reload().RequireText("Continue to The tickets")
}

func sendLongRequest(s *site.Site, name string) {
	app, _ := s.EnrolApp(s.Invite(name))
	var state string
	for len(state) < 2000 {
		state += rand.Text()
	}
	step := s.NewBrowser().Authorise(site.TicketsClient, site.Fields{"state": state}).EnterSSOPassword(name)
	if step.Address != "/oidc/password" {
		s.T.Errorf("the portal redirects to an address of %d bytes", len(step.Address))
	}
	step.Browser.Get(site.ReadAttribute(step.HTML, "data-address")).EnterCode(app.NextCode()).RequireTokens(site.TicketsClient)
}

func reportOnlyPhoneLost(s *site.Site, name string) {
	phone := s.NewBrowser().Get("/invitation").
		Submit("/invitation", site.Fields{"link": s.Invite(name), "with": "device"}).ScanDeviceCode()
	b := s.SignInWithCode(name, phone.Offline.NextCode())
	b.ChangeAccount(site.Fields{"do": "lost", "id": phone.ID}).RequireText("only second factor")
	codes := b.ChangeAccount(site.Fields{"do": "add-backup-codes"}).ReadBackupCodes()
	s.SignInWithCode(name, codes[0]).ChangeAccount(site.Fields{"do": "lost", "id": phone.ID}).RequireText("It is reported lost")
	s.SignInWithCode(name, codes[1]).ChangeAccount(site.Fields{"do": "add-device"}).ScanDeviceCode()
}

func loseOneOfTwoPhones(s *site.Site, name string) {
	_, codes := s.EnrolApp(s.Invite(name))
	old := s.AddDevice(name, s.StepUp(name, codes[0]))
	s.AddDevice(name, s.StepUp(name, codes[1]))
	onPhone, trusted := s.NewBrowser(), s.NewBrowser()
	onPhone.Authorise(site.TicketsClient).EnterSSOPassword(name).EnterCode(codes[2]).RequireTokens(site.TicketsClient)
	trusted.TicksTrust = true
	trusted.EnterPassword(name).EnterCode(codes[3]).RequireName("account")
	laptop := s.SignInWithCode(name, codes[4])
	laptop.Authorise(site.TicketsClient).EnterSSOPassword(name).EnterCode(codes[5]).RequireTokens(site.TicketsClient)
	laptop.AddPhone(site.AnnsNumber)
	laptop.ChangeAccount(site.Fields{"do": "protection-on"}) // under which the cluster demands the most

	reported := laptop.ChangeAccount(site.Fields{"do": "lost", "id": old.ID}).RequireName("account")
	reported.RequireText("All other sessions have ended").RequireText("Was your number")
	reported.RequireText("Phone lost").RequireText("Phone (2) Trusted device")
	if onPhone.HasSSOSession(site.TicketsClient) || trusted.IsSignedIn() || !laptop.IsSignedIn() {
		s.T.Error("another browser keeps its session, or the laptop has lost its own")
	}
	trusted.EnterPassword(name).RequireName("step")
}

func signOutEverywhere(s *site.Site, name string) {
	key, _ := s.EnrolPasskey(s.Invite(name))
	b := s.NewBrowser()
	b.TicksTrust = true
	b.EnterPassword(name).UsePasskey(key).Submit("/sign-out", nil)
	home := b.EnterPassword(name).RequireText("on your work computer")
	if home.HasForm("/change", site.Fields{"do": "keys-only-on"}) {
		s.T.Error("passkeys only is offered with one passkey")
	}
	home.Submit("/end-session", site.Fields{"session": wire.AllSessions}).RequireText("no browser is trusted")
	b.EnterPassword(name).RequireName("step")
}

func lookForHelp(s *site.Site, name string) {
	s.EnrolPasskey(s.Invite(name))
	b := s.NewBrowser()
	pages := []*site.Page{
		b.Get("/"), b.Get("/forgot"), b.Authorise(site.TicketsClient), b.EnterPassword(name), b.OpenPrompt(name),
	}
	for _, k := range s.ReadAccount(name).Credentials {
		s.SuspendCredential(name, k.ID)
	}
	for _, p := range append(pages, b.EnterPassword(name).RequireText("is suspended")) {
		before, _, found := strings.Cut(p.HTML, `href="/lost"`)
		if !found || strings.Count(before, "<details") != strings.Count(before, "</details>") {
			s.T.Errorf("the link is missing or folded away on %v", p)
		}
	}
	b.Get("/lost").RequireText("Ask for a reset").RequireText("Recover your account")
	start := b.Get("/recovery").RequireText("can reset it instead")
	for range 2 {
		start.Submit("/recovery/start", site.Fields{"user": name, "password": rig.Password}).
			RequireText("Your recovery is waiting")
	}
}

func leavePasskeyForDevice(s *site.Site, name string) {
	qrCode := s.NewBrowser().EnterPassword(name).RequireName("passkey").Submit("/invitation", site.Fields{"with": "device"})
	_, button, _ := strings.Cut(qrCode.HTML, `id="this-device"`)
	phone := s.NewWebApp()
	if problem := phone.Enrol(site.ReadAttribute(button, "href"), false); problem != "" {
		s.T.Fatal(problem)
	}
	if s.FindNewestSignIn(name, time.Time{}) != nil {
		s.T.Fatal("the passkey's sign-in outlasts the first factor")
	}

	// The app must not list a sign-in that only creates a passkey.
	_, err := s.Frontend.BeginSignIn(s.T.Context(), name, wire.NewSignIn{
		Purpose: wire.PurposeChange, Device: &wire.Device{Kind: push.CodelessKind}, Passkey: &wire.PasskeyRequest{},
	})
	rig.Check(s.T, err)
	if requests := phone.AwaitInbox("").Requests; len(requests) > 0 {
		s.T.Errorf("the app lists %+v", requests)
	}
}

func enrolByID(s *site.Site, name string) {
	s.NewBrowser().EnterPassword(name) // which stores the person's id
	id := s.ReadAccount(name).Person.ID
	link := s.Invite(id)
	qrCode := s.NewBrowser().OpenLink(link)
	if !strings.Contains(html.UnescapeString(qrCode.HTML), "otpauth://totp/ACME:"+name+"?") {
		s.T.Errorf("the app gets another label from %v", qrCode)
	}
	invitation := s.NewBrowser().Get("/invitation")
	invitation.Submit("/invitation", site.Fields{"link": link, "with": "device"}).RequireText("sign-ins for " + name)
	invitation.Submit("/invitation", site.Fields{
		"link": s.MakeLink("/invitation", id, site.NewToken()), "with": "device",
	}).RequireText("sign-ins for " + id)
}

func goBackFromFirstTry(s *site.Site, name string) {
	key, creation := site.NewPasskey(), s.NewBrowser().OpenLinkForPasskey(s.Invite(name))
	creation.Reload().CreatePasskey(key)
	creation.Reload().RequireText("no backup codes yet").Submit("/step/back", nil).
		UsePasskey(key).RequireText("Save your backup codes")
}
