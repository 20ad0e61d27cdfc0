package journeys

import (
	"testing"

	"strongroom.internal/appliance/tests/internal/site"
)

// whileDirectoryHangs returns the page that send gets meanwhile.
func whileDirectoryHangs(s *site.Site, send func() *site.Page) *site.Page {
	s.Directory.Pause()
	defer s.Directory.Resume()
	return send()
}

// whileNodeIsDown returns the page that send gets meanwhile.
func whileNodeIsDown(s *site.Site, send func() *site.Page) *site.Page {
	s.Node.IsDown.Store(true)
	defer s.Node.IsDown.Store(false)
	return send()
}

func TestDirectoryOutageSpendsNoBackupCode(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalTables: site.OrdinaryClientTables})
	_, codes := s.EnrolApp(s.InviteWithID("ann"))
	step, backup := s.OpenChat("ann"), site.Fields{"backup": codes[0]}

	again := whileDirectoryHangs(s, func() *site.Page { return step.Submit("/step/code", backup) })

	again.RequireText("try again").Submit("/step/code", backup).RequireTokens(site.ChatClient)
}

func TestCodeThatWasAcceptedInAnOutageSignsInOnce(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalTables: site.OrdinaryClientTables})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	step := s.OpenChat("ann")

	again := whileDirectoryHangs(s, func() *site.Page { return step.EnterCode(app.NextCode()) })

	form, _ := again.RequireText("you need no new code").FindForm("/step/finish", nil)
	if stranger := s.NewBrowser().Post("/step/finish", form.Hidden); stranger.ReadRedirect().Has("code") {
		t.Error("the form works in another browser")
	}
	again.Submit("/step/finish", nil).RequireTokens(site.ChatClient)
	if again.Submit("/step/finish", nil).ReadRedirect().Has("code") {
		t.Error("the form works twice")
	}
}

func TestPasswordFormIsThereAgainAfterAnOutage(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalTables: site.OrdinaryClientTables})
	app, _ := s.EnrolApp(s.Invite("ann"))
	form := s.NewBrowser().Authorise(site.ChatClient)

	again := whileNodeIsDown(s, func() *site.Page { return form.EnterSSOPassword("ann") })

	again.RequireText("try again").EnterSSOPassword("ann").EnterCode(app.NextCode()).RequireTokens(site.ChatClient)
}

func TestFirstCodeCanBeSentAgainAfterAnOutage(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	qrCode := s.NewBrowser().OpenLink(s.Invite("ann"))
	app := qrCode.ScanSeed()

	again := whileNodeIsDown(s, func() *site.Page { return qrCode.EnterFirstCode(app) })

	again.RequireText("try again").EnterFirstCode(app).RequireText("Your app is set up")
}

func TestInvitationOutlastsAnAbandonedEnrolmentByPassword(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{EnrolWithPassword: true})
	link := s.Invite("ann")

	if first := s.NewBrowser().EnterPassword("ann"); !site.IsEnrolment(first) {
		t.Fatalf("the password leads to %v", first)
	}

	s.EnrolApp(link)
	s.NewBrowser().OpenLink(link).RequireName("note")
}
