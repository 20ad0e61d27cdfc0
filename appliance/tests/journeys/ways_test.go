package journeys

import (
	"strings"
	"testing"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// startWithAllWays enrols ann with an app, backup codes, a phone number and a passkey.
func startWithAllWays(t *testing.T) (*site.Site, *site.App) {
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	laptop := s.SignInWithCode("ann", app.NextCode())
	laptop.AddPhone(site.AnnsNumber)
	laptop.AddPasskey()
	return s, app
}

func TestErrorBelongsToTheWayThatWasTried(t *testing.T) {
	t.Parallel()
	s, _ := startWithAllWays(t)
	step := s.NewBrowser().EnterPassword("ann").RequireText("Use your passkey")
	s.ReceiveCode(site.AnnsNumber, func() { step = step.Submit("/step/send", site.Fields{"channel": "text"}) })

	for _, c := range []struct {
		entered        site.Fields
		heading, error string
	}{
		{site.Fields{"way": "sent", "code": "000000"}, "Enter the code from your phone", "Check the newest message"},
		{site.Fields{"way": "code", "code": "000001"}, "Enter your code", "try the next one"},
		{site.Fields{"backup": "abc"}, "Enter a backup code", "one whole code from your list"},
	} {
		page := step.Submit("/step/code", c.entered).Reload().RequireText(c.heading).RequireText(c.error)
		if page.Shows("Use your passkey") || strings.Count(page.HTML, `aria-invalid="true"`) != 1 {
			t.Errorf("%v leads to %v", c.entered, page)
		}
	}
}

func TestSMSCanBeSentAgain(t *testing.T) {
	t.Parallel()
	s, _ := startWithAllWays(t)
	step := s.NewBrowser().EnterPassword("ann")

	var code string
	for range 2 {
		code = s.ReceiveCode(site.AnnsNumber, func() { step = step.Submit("/step/send", site.Fields{"channel": "text"}) })
		step.RequireText("Text me again")
	}
	step.EnterCode(code).RequireName("account")
}

func TestChosenWayDoesNotDecideWhatCounts(t *testing.T) {
	t.Parallel()
	s, app := startWithAllWays(t)
	step := s.NewBrowser().OpenPrompt("ann")
	s.ReceiveCode(site.AnnsNumber, func() { step = step.Submit("/step/send", site.Fields{"channel": "text"}) })

	answer := step.Submit("/step/code", site.Fields{"way": "sent", "code": app.NextCode()}).ReadRedirect()
	if token := s.RedeemCode(answer.Get("code")); token == nil || strings.Join(token.AMR, " ") != "otp" {
		t.Errorf("the app's code in the field for an SMS gets the token %+v", token)
	}
}

func TestPasskeyPageSaysThatAPhoneWasAsked(t *testing.T) {
	t.Parallel()
	s, app := startWithAllWays(t)
	const notice = "Your trusted device was asked too"
	if step := s.NewBrowser().EnterPassword("ann"); step.Shows(notice) {
		t.Errorf("she has no device, and sees %v", step)
	}

	s.AddDevice("ann", s.StepUp("ann", app.NextCode()))
	s.NewBrowser().EnterPassword("ann").RequireText("Use your passkey").RequireText(notice)
}

func TestExpiredSingleSignOnAsksForThePasswordAgain(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalTables: site.OrdinaryClientTables})
	app, _ := s.EnrolApp(s.Invite("ann"))
	browser := s.NewBrowser()
	step := browser.Authorise(site.TicketsClient).EnterSSOPassword("ann")
	s.Clock.Advance(site.SignInLife + time.Minute)

	again := step.EnterCode(app.NextCode()).RequireName("sso-password").RequireText("That took too long")
	if browser.HasSSOSession(site.TicketsClient) {
		t.Error("the late code has begun a session")
	}
	again.Submit("/oidc/password", site.Fields{"user": "ann", "password": "wrong"}).RequireName("sso-password")
	again.EnterSSOPassword("ann").EnterCode(app.NextCode()).RequireTokens(site.TicketsClient)
}

func TestDeniedSingleSignOnKeepsItsError(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalTables: site.OrdinaryClientTables})
	app, _ := s.EnrolApp(s.Invite("ann"))
	phone := s.AddDevice("ann", s.StepUp("ann", app.NextCode()))
	began := s.Clock.Now()
	step := s.NewBrowser().Authorise(site.TicketsClient).EnterSSOPassword("ann")
	phone.Deny(s.FindNewestSignIn("ann", began))

	answer := step.Submit("/step/ended", nil).RequireText("was not allowed").Submit("/step/back", nil).ReadRedirect()
	if answer.Get("error") != "access_denied" {
		t.Errorf("she comes back with %v", answer)
	}
}

func TestLogHasOneNameInAllLanguages(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	german := s.NewBrowser()
	german.AcceptLanguage, german.Language = "de", "de"
	german.EnterPassword("ann").EnterCode(app.NextCode()).RequireName("account")

	history, err := s.Frontend.GetHistory(t.Context(), "ann")
	rig.Check(t, err)
	if newest := history.SignIns[0]; newest.Application != "My account" || newest.Browser != "A browser" {
		t.Errorf("the log has %+v", newest)
	}
	if shown := german.Get("/sign-ins").Text(); !strings.Contains(shown, "Ein Browser") || strings.Contains(shown, "My account") {
		t.Errorf("she reads %s", shown)
	}
}

func TestTimesAreInTheReadersZone(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	browser := s.SignInWithCode("ann", app.NextCode())

	serversZone := time.Now().Format("MST")
	for cookie, want := range map[string]string{"Asia/Tokyo": "JST", "Mars/Olympus": serversZone, "../UTC": serversZone} {
		browser.Cookies["strongroom-zone"] = cookie
		browser.Get("/sign-ins").RequireText(" " + want)
	}
}

func TestVetoPageClaimsNoEventWithoutALink(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	if page := s.NewBrowser().Get("/veto").RequireText("If a message has warned you"); page.Shows("was added") {
		t.Errorf("a visitor sees %v", page)
	}
}

func TestWrongPasswordIsShownAtItsField(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Policy: site.AllowRecovery})
	for page, action := range map[string]string{"/": "/", "/recovery": "/recovery/start"} {
		answer := s.NewBrowser().Get(page).Submit(action, site.Fields{"user": "ann", "password": "wrong"})
		if !strings.Contains(answer.HTML, `aria-invalid="true" aria-describedby="said"`) {
			t.Errorf("no field is tied to the error on %v", answer)
		}
	}
}
