package journeys

import (
	"testing"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

var dismissal = site.Fields{"do": "dismiss-warnings"}

func TestOwnerDismissesAWarningOnlyWithAnOlderFactor(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, PortalTables: site.OrdinaryClientTables})

	checkDismissalKeepsAccess(s)
	checkNewerFactorDismissesNothing(s)
	checkUnseenWarningIsNotDismissed(s)
	checkKeysOnlyAccountDismisses(s)
	checkOldWarningCanBeDismissed(s)
}

func hireWarnedEmployee(s *site.Site, login string) *employee {
	e := hireEmployee(s, login)
	s.Clock.Advance(time.Second)
	s.GuessCodesAtPortal(login, rig.Password)
	return e
}

// pressThatWasMe returns the step-up that the button leads to.
func (e *employee) pressThatWasMe() *site.Page {
	return e.session.Get("/").Submit("/change", dismissal).RequireName("step")
}

// expectAfterNewPassword changes the password in the directory, and tries the app password and the trusted browser.
func (e *employee) expectAfterNewPassword(wantsKept bool) {
	s := e.site
	s.T.Helper()
	s.ChangeDirectoryPassword(e.login, site.ChosenPassword)

	hasWiFi := s.JoinWiFi(e.login, e.appPassword).IsAccept()
	isTrusted := e.trusted.OpenPrompt(e.login).GivesToken(site.OIDCClientID)
	if hasWiFi != wantsKept || isTrusted != wantsKept {
		s.T.Errorf("%s: the app password works: %t, the browser is trusted: %t", e.login, hasWiFi, isTrusted)
	}
}

func checkDismissalKeepsAccess(s *site.Site) {
	e := hireWarnedEmployee(s, "dora")
	home := e.pressThatWasMe().EnterCode(e.app.NextCode()).RequireText("The warning is dismissed")
	if home.Shows("Several wrong codes") || home.Shows("Are they all yours?") {
		s.T.Error("the page still warns")
	}

	desk := s.OpenDesk()
	desk.Get("/").RequireText("dismissed by the user")
	person := desk.Get("/person?login=dora").RequireText("The warning was dismissed")
	if person.Shows("Somebody else may know their password") {
		s.T.Error("the help desk still warns")
	}

	e.expectAfterNewPassword(true)
}

func checkNewerFactorDismissesNothing(s *site.Site) {
	e := hireWarnedEmployee(s, "nina")
	newer := e.session.AddPasskey()

	e.pressThatWasMe().UsePasskey(newer).RequireText("newer than the warning").RequireText("Several wrong codes")
	e.pressThatWasMe() // which lets the owner choose an older factor
	e.expectAfterNewPassword(false)
}

func checkUnseenWarningIsNotDismissed(s *site.Site) {
	e := hireWarnedEmployee(s, "uma")
	stepUp := e.pressThatWasMe()
	intruder := s.NewBrowser().EnterPassword("uma")
	site.GuessCodes(func(code string) { intruder.EnterCode("9" + code[1:]) })

	stepUp.UsePasskey(e.passkey).RequireText("The warnings have changed").RequireText("Several wrong codes")
}

func checkKeysOnlyAccountDismisses(s *site.Site) {
	e := hireWarnedEmployee(s, "kim")
	e.session.AddPasskey()
	e.session.ChangeAccount(site.Fields{"do": "keys-only-on"}).UsePasskey(e.passkey).RequireName("account")

	e.pressThatWasMe().RequireText("confirm that it was you").
		UsePasskey(e.passkey).RequireText("The warning is dismissed")
}

func checkOldWarningCanBeDismissed(s *site.Site) {
	e := hireWarnedEmployee(s, "olaf")
	s.Clock.Advance(8 * site.Day)
	e.session = s.SignInWithCode("olaf", e.app.NextCode())
	e.session.Get("/").RequireText("at least one earlier warning")

	e.pressThatWasMe().EnterCode(e.app.NextCode()).RequireText("The warning is dismissed")
	e.expectAfterNewPassword(true)
}
