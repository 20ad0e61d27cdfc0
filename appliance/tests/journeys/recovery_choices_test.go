package journeys

import (
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// startWithTrustedLaptop returns ann's browser, which is signed out.
func startWithTrustedLaptop(t *testing.T) (*site.Site, *site.Browser, *site.App) {
	s := site.Start(t, site.Config{Policy: site.AllowRecovery, PortalTables: site.OrdinaryClientTables})
	app, _ := s.EnrolApp(s.Invite("ann"))
	laptop := s.NewBrowser()
	laptop.TicksTrust = true
	laptop.EnterPassword("ann").EnterCode(app.NextCode()).Submit("/sign-out", nil)
	return s, laptop, app
}

func TestOwnerKeepsTheirRecoveryWhileTheyWorkInATrustedBrowser(t *testing.T) {
	t.Parallel()
	s, laptop, _ := startWithTrustedLaptop(t)
	link := laptop.StartRecovery("ann", rig.Password).ReadRecoveryLink()
	mine := site.Fields{"mine": "yes"}

	laptop.EnterPassword("ann").RequireText("Is this recovery yours?").Submit("/step/recovery", mine).
		RequireName("account").RequireText("Somebody is recovering")
	laptop.Authorise(site.ChatClient).EnterSSOPassword("ann").Submit("/step/recovery", mine).RequireTokens(site.ChatClient)

	s.Clock.Advance(15 * site.Day)
	_, answer := s.FinishRecovery(link, rig.Password)
	s.RequireProblem(answer, "")
}

func TestAnswerNoStopsAStrangersRecovery(t *testing.T) {
	t.Parallel()
	s, laptop, _ := startWithTrustedLaptop(t)
	stranger := s.NewBrowser()
	stranger.StartRecovery("ann", rig.Password).RequireName("recovery")

	laptop.EnterPassword("ann").Submit("/step/recovery", site.Fields{"mine": "no"}).
		RequireText("somebody knows your password").Submit("/step/recovery", nil).RequireName("account")

	stranger.Get("/recovery?follow").RequireText("The recovery was stopped")
	s.Clock.Advance(2 * site.Day)
	stranger.StartRecovery("ann", rig.Password).RequireText("A recovery can’t start yet")
}

func TestMyAccountShowsARecoveryAndStopsIt(t *testing.T) {
	t.Parallel()
	s, laptop, _ := startWithTrustedLaptop(t)
	laptop.EnterPassword("ann").RequireName("account")
	s.NewBrowser().StartRecovery("ann", rig.Password).RequireName("recovery")

	question := laptop.Get("/").RequireText("Somebody is recovering").Submit("/stop-recovery", nil)
	if s.ReadAccount("ann").Recovery == nil {
		t.Fatal("the recovery has ended before the question was answered")
	}
	question.Submit("/stop-recovery", site.Fields{"sure": "yes"}).RequireText("somebody knows your password")

	if running := s.ReadAccount("ann").Recovery; running != nil {
		t.Errorf("the recovery is %+v", running)
	}
}

func TestPageSaysThatACodeEndsARecovery(t *testing.T) {
	t.Parallel()
	s, _, app := startWithTrustedLaptop(t)
	s.NewBrowser().StartRecovery("ann", rig.Password).RequireName("recovery")

	s.NewBrowser().EnterPassword("ann").RequireText("going on here ends it").
		EnterCode(app.NextCode()).RequireText("Your sign-in has stopped the recovery")
}

func TestReportOfALostPhoneSaysThatItEndsARecovery(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Policy: site.AllowRecovery})
	phone := s.InviteOwnApp("ann", false)
	laptop := s.NewBrowser()
	laptop.TicksTrust = true
	laptop.EnterPassword("ann").EnterCode(phone.Offline.NextCode()).Submit("/sign-out", nil)
	laptop.EnterPassword("ann").RequireName("account") // without a fresh proof, so a report only suspends the phone
	s.NewBrowser().StartRecovery("ann", rig.Password).RequireName("recovery")

	lost := site.Fields{"do": "lost", "id": s.FindNewestCredential("ann", wire.KindDevice)}
	laptop.Get("/").Submit("/change", lost).RequireText("going on here ends it").
		Submit("/change", site.Fields{"sure": "yes"}).RequireText("The recovery of your account has ended too")
}

func TestOnlyTheOwnLinkOfARecoveryWaivesThePause(t *testing.T) {
	t.Parallel()
	s, laptop, _ := startWithTrustedLaptop(t)

	laptop.StartRecovery("ann", rig.Password).Submit("/recovery/withdraw", nil).RequireText("The wait so far is lost").
		Submit("/recovery/withdraw", site.Fields{"sure": "yes"})
	s.Clock.Advance(2 * site.Day)
	laptop.StartRecovery("ann", rig.Password).RequireName("recovery")

	s.NewBrowser().StartRecovery("ann", rig.Password).RequireText("not even you").Submit("/recovery/withdraw", nil)
	s.Clock.Advance(2 * site.Day)
	laptop.StartRecovery("ann", rig.Password).RequireText("A recovery can’t start yet")
}

func TestColleaguesRecoverTheirAccountsInOneBrowser(t *testing.T) {
	t.Parallel()
	s, laptop, _ := startWithTrustedLaptop(t)
	s.EnrolApp(s.Invite("bob"))
	annsLink := laptop.StartRecovery("ann", rig.Password).RequireText("For ann").ReadRecoveryLink()

	laptop.Get("/recovery").RequireName("recovery-start")
	laptop.StartRecovery("bob", rig.Password).RequireText("For bob")
	laptop.OpenLink(annsLink).RequireText("For ann")

	laptop.StartRecovery("bob", rig.Password).RequireText("For bob").Submit("/sign-out", nil)
	laptop.Get("/recovery?follow").RequireName("recovery-start")
	laptop.Restart()
	laptop.StartRecovery("ann", rig.Password).RequireName("recovery").RequireText("For ann")
}

func TestPagesAskBeforeTheLastTrustedBrowserEnds(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"suspension", "sign-out everywhere"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			s, laptop, _ := startWithTrustedLaptop(t)
			laptop.StartRecovery("ann", rig.Password)
			account := laptop.EnterPassword("ann").Submit("/step/recovery", site.Fields{"mine": "yes"})

			if way == "suspension" {
				app := site.Fields{"do": "suspend", "id": s.FindNewestCredential("ann", wire.KindAuthenticator)}
				account.Submit("/change", app).RequireText("lose that trust").Submit("/change", site.Fields{"sure": "yes"})
			} else {
				account.Submit("/end-session", site.Fields{"session": wire.AllSessions}).
					RequireText("No browser stays trusted").Submit("/end-session", site.Fields{"sure": "yes"})
			}
			laptop.EnterPassword("ann").RequireName("step")
		})
	}
}
