package journeys

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestContainment(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, Policy: site.AllowRecovery, PortalTables: site.OrdinaryClientTables})

	checkRoutineEventsKeepAppPasswords(s)
	checkLossReportWithoutProof(s)
	checkLossReportWithProof(s)
	checkEachConnectorReportsADisabledUser(s)
	checkSynchronisationReportsANewPassword(s)
	checkSynchronisationFollowsUpAWarning(s)
	checkSingleSignOnOnlyReportsALoss(s)
	checkTurningRecoveriesOffCancelsThem(s)
	checkSingleSignOnOpensMyAccount(s)
}

func checkRoutineEventsKeepAppPasswords(s *site.Site) {
	e := hireEmployee(s, "rosa")
	expectKept := func(after string) {
		s.T.Helper()
		if !s.JoinWiFi("rosa", e.appPassword).IsAccept() || !e.trusted.OpenPrompt("rosa").GivesToken(site.OIDCClientID) {
			s.T.Fatalf("the app password or the trusted browser has ended after %s", after)
		}
	}

	s.Directory.Rename("rosa", "away")
	s.JoinWiFi("rosa", e.appPassword)
	s.Directory.Rename("away", "rosa")
	s.Directory.Lock("rosa")
	s.JoinWiFi("rosa", e.appPassword)
	s.ChangeDirectoryPassword("rosa", site.ChosenPassword)
	expectKept("a missing entry, a lockout and a routine change")

	s.SuspendAccount("rosa")
	s.ResumeAccount("rosa")
	s.Directory.Disable("rosa")
	for range 3 {
		s.JoinWiFi("rosa", e.appPassword)
	}
	s.Directory.Enable("rosa")
	expectKept("a suspension and a disabling")
	if reports := s.ReadLogEntries(wire.LogQuery{Operation: "report-directory"}); len(reports) != 2 {
		s.T.Errorf("one change and one disabling have %d log entries", len(reports))
	}

	s.ChangeDirectoryPassword("rosa", "A later password 8")
	if s.JoinWiFi("rosa", e.appPassword).IsAccept() {
		s.T.Error("the app password outlives the change that follows them")
	}
	s.Notices.Await(func(n wire.Notice) bool {
		return n.Type == wire.NoticeCredentialRemoved && n.Data.Account == "rosa" && n.Data.Kind == wire.KindAppPassword
	})
}

// addPhoneWithNumber returns the ids of a new trusted device and of its number.
func (e *employee) addPhoneWithNumber() (device, number string) {
	e.session.AddPhone(site.AnnsNumber)
	device = e.session.ChangeAccount(site.Fields{"do": "add-device"}).ScanDeviceCode().ID
	return device, e.site.FindNewestCredential(e.login, wire.KindPhone)
}

func (e *employee) expectState(id, want string) {
	e.site.T.Helper()
	all := e.site.ReadAccount(e.login).Credentials
	if !slices.ContainsFunc(all, func(k wire.Credential) bool { return k.ID == id && k.State == want }) {
		e.site.T.Errorf("%s isn't %s in %+v", id, want, all)
	}
}

func checkLossReportWithoutProof(s *site.Site) {
	const login = "lena"
	e := hireEmployee(s, login)
	phone, number := e.addPhoneWithNumber()
	report := site.Fields{"do": "lost", "id": phone}

	s.SignInWithCode(login, s.IssuePass(login)[0]).ChangeAccount(report).RequireText("needs your second factor")
	e.trusted.Restart()
	question := e.trusted.EnterPassword(login).Submit("/change", report).RequireText("This signs you out here too")
	for _, k := range s.ReadAccount(login).Credentials {
		if k.ID == number {
			question.RequireText("Also suspend the number " + k.Phone.Masked)
		}
	}
	if open := s.ReadAccount(login).SignIns; len(open) > 0 {
		s.T.Errorf("the lost phone shows %+v", open)
	}

	question.Submit("/change", site.Fields{"sure": "yes", "numbers": number}).
		RequireName("password").RequireText("The lost device is suspended").RequireText("Your app passwords no longer work")
	e.expectState(phone, wire.StateSuspended)
	e.expectState(number, wire.StateSuspended)
	if e.session.IsSignedIn() || s.JoinWiFi(login, e.appPassword).IsAccept() {
		s.T.Error("a session or an app password outlives the report")
	}

	b := s.NewBrowser()
	b.Authorise(site.ChatClient).EnterSSOPassword(login).EnterCode(e.takeBackupCode())
	stepUp := b.ChangeAccount(report).RequireName("step")
	open := s.ReadAccount(login).SignIns[0].ID
	begun := s.Notices.Await(func(n wire.Notice) bool { return n.Data.SignIn == open })
	if slices.Contains(begun.Data.Devices, phone) {
		s.T.Error("the step-up that makes the report final goes to the lost phone")
	}
	stepUp.EnterCode(e.takeBackupCode()).RequireText("It is reported lost")
	e.expectState(phone, wire.StateLost)
}

func checkLossReportWithProof(s *site.Site) {
	for login, wantOfNumber := range map[string]string{"finn": wire.StateActive, "gina": wire.StateSuspended} {
		e := hireEmployee(s, login)
		phone, number := e.addPhoneWithNumber()
		answer := site.Fields{"sure": "yes"}
		if wantOfNumber == wire.StateSuspended {
			answer["numbers"] = number
		}

		e.session.Get("/").Submit("/change", site.Fields{"do": "lost", "id": phone}).Submit("/change", answer)
		e.expectState(phone, wire.StateLost)
		e.expectState(number, wantOfNumber)
		e.session.ChangeAccount(site.Fields{"do": "add-device"}).ScanDeviceCode() // without another code
	}
}

func checkEachConnectorReportsADisabledUser(s *site.Site) {
	u := s.HireSSOUser("dana")
	lemonLDAP := s.StartLemonLDAP(s.LDAPTable())
	for place, see := range map[string]func(){
		"single sign-on": func() { u.Clone().HasSSOSession(site.ChatClient) },
		"My account":     func() { u.Clone().IsSignedIn() },
		"the password":   func() { s.NewBrowser().EnterPassword("dana") },
		"the prompt":     func() { s.NewBrowser().OpenPrompt("dana") },
		"RADIUS":         func() { s.BeginVPN("dana") },
		"PAM":            func() { s.AskPAM(s.LDAPTable(), "dana", "123456") },
		"privacyIDEA":    func() { s.BeginPlugin("dana") },
		"LemonLDAP::NG":  func() { lemonLDAP("dana", "123456") },
	} {
		other := s.SignInWithCode("dana", u.App.NextCode())
		s.Directory.Disable("dana")
		visitWithinReportTimeout(s, place, see)
		s.Directory.Enable("dana")

		if other.IsSignedIn() || u.HasSSOSession(site.ChatClient) {
			s.T.Fatalf("a session is back, although %s has seen the user disabled", place)
		}
		u.SignInAgain(u.Authorise(site.ChatClient)).RequireTokens(site.ChatClient)
	}
}

// visitWithinReportTimeout repeats a disabled user's visit only if it took so long that the connector may have dropped
// its report. A connector leaves that to the next attempt.
func visitWithinReportTimeout(s *site.Site, place string, visit func()) {
	const reportTimeout = 2 * time.Second // as in Directory.ReportIfDisabled
	rig.Eventually(s.T, func(context.Context) error {
		began := time.Now()
		visit()
		if took := time.Since(began); took >= reportTimeout {
			return fmt.Errorf("%s takes %v to reject a disabled user", place, took)
		}
		return nil
	})
}

func checkSynchronisationReportsANewPassword(s *site.Site) {
	e, synchroniser := hireEmployee(s, "sven"), s.NewSynchroniser(s.LDAPTable())
	synchroniser.Cluster = s.Node.NewConnectorClient("tenant/" + site.Tenant + "/enroller/sync")

	s.Directory.Disable("sven")
	s.ChangeDirectoryPassword("sven", site.ChosenPassword)
	s.Directory.Disable("sven") // slapd lifts its lock with a new password
	synchroniser.RunOnce()
	s.Directory.Enable("sven")
	synchroniser.RunOnce()

	if s.AskPAM("", "sven", e.appPassword) == "accepted" || s.AskPAM("", "sven", e.app.NextCode()) != "accepted" {
		s.T.Error("a connector without a directory must take the code, and not the app password")
	}
}

func checkSynchronisationFollowsUpAWarning(s *site.Site) {
	const review = "Are they all yours?"
	e, synchroniser := hireEmployee(s, "wanda"), s.NewSynchroniser(s.LDAPTable())
	synchroniser.Cluster = s.Node.NewConnectorClient("tenant/" + site.Tenant + "/enroller/sync-warned")
	if e.session.Get("/").Shows(review) {
		s.T.Error("new factors are questioned without a warning")
	}

	site.GuessCodes(func(code string) { s.NewBrowser().EnterPassword("wanda").EnterCode(code) })
	synchroniser.RunOnce()
	e.session.Get("/").RequireText("After the change, open")

	s.ChangeDirectoryPassword("wanda", site.ChosenPassword)
	synchroniser.RunOnce()
	if a := s.ReadAccount("wanda"); len(a.Sessions) > 0 || !a.Warnings[0].Cleared {
		s.T.Errorf("after the run, the sessions are %+v, and the warnings %+v", a.Sessions, a.Warnings)
	}

	s.NewBrowser().Get("/").Submit("/", site.Fields{"user": "wanda", "password": site.ChosenPassword}).
		EnterCode(e.takeBackupCode()).RequireText(review)
}

func checkSingleSignOnOnlyReportsALoss(s *site.Site) {
	u := s.HireSSOUser("boris")
	app := s.FindNewestCredential("boris", wire.KindAuthenticator)
	phone := s.AddDevice("boris", s.StepUp("boris", u.App.NextCode()))

	u.Clone().ChangeAccount(site.Fields{"do": "rename", "id": app, "name": "Mine"}).RequireName("step").CancelSignIn()
	u.Clone().Get("/").Submit("/change", site.Fields{"do": "suspend", "id": phone.ID}).
		RequireText("may send a prompt to this device").Submit("/change", site.Fields{"sure": "yes"}).
		RequireName("step").EnterCode(u.App.NextCode()).RequireText("It is suspended")

	u.ChangeAccount(site.Fields{"do": "lost", "id": app}).RequireText("Its codes no longer work")
}

func checkTurningRecoveriesOffCancelsThem(s *site.Site) {
	s.EnrolApp(s.InviteWithID("ann"))
	s.NewBrowser().StartRecovery("ann", rig.Password).ReadRecoveryLink()
	s.TightenPolicyBriefly(func(p *wire.Policy) { p.NoBrowserTrust = true })
	if s.ReadAccount("ann").Recovery == nil {
		s.T.Error("another setting has cancelled the recovery")
	}

	s.TightenPolicyBriefly(func(p *wire.Policy) { p.AllowRecovery = false })
	if s.ReadAccount("ann").Recovery != nil {
		s.T.Error("the recovery is back with the setting")
	}

	s.Clock.Advance(site.Day) // the least time between two starts
	s.NewBrowser().StartRecovery("ann", rig.Password).ReadRecoveryLink()
}

func checkSingleSignOnOpensMyAccount(s *site.Site) {
	u, newCodes := s.HireSSOUser("sofia"), site.Fields{"do": "add-backup-codes"}
	u.Get("/").RequireName("account").RequireText("sofia")

	stepUp := u.Clone().ChangeAccount(newCodes).RequireName("step")
	u.Clone().Get("/").Submit("/sign-out", nil)
	if stepUp.EnterCode(u.App.NextCode()).Browser.IsSignedIn() || u.IsSignedIn() {
		s.T.Error("a copy of the cookies, or its open step-up, outlives the sign-out")
	}

	u.SignInAgain(u.Authorise(site.ChatClient))
	u.Clone().ChangeAccount(newCodes).EnterCode(u.App.NextCode()).Reload().RequireName("backup-codes")

	s.SetRules(wire.Rule{Name: "keys", Applications: []string{wire.MyAccount}, Methods: []string{wire.MethodPasskey}})
	if u.IsSignedIn() || !u.HasSSOSession(site.ChatClient) {
		s.T.Error("a rule for My account must close that, and only that")
	}
}

func TestSessionOnAClientsWordEndsWithANewPassword(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, PortalTables: site.AllowSelfService, ClientWithoutLDAP: true})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	b := s.NewBrowser()
	b.OpenPrompt("ann").Submit("/step/account", nil).EnterCode(app.NextCode()).RequireName("account")

	if s.ChangeDirectoryPassword("ann", site.ChosenPassword); b.IsSignedIn() {
		t.Error("the session outlives the password")
	}
}

func TestLostAuthenticatorIsSuspendedAndItsOwnerEmailed(t *testing.T) {
	t.Parallel()
	s, smtp := startMailingSite(t, site.Config{})
	app, codes := s.EnrolApp(s.InviteWithID("ann"))
	id := s.FindNewestCredential("ann", wire.KindAuthenticator)

	s.SignInWithCode("ann", app.NextCode()).ChangeAccount(site.Fields{"do": "lost", "id": id}).RequireName("password")
	smtp.Got(1, "ann@mail.example", "lost or stolen")
	s.NewBrowser().EnterPassword("ann").EnterCode(app.NextCode()).RequireName("step")

	b := s.SignInWithCode("ann", codes[0])
	b.ChangeAccount(site.Fields{"do": "remove", "id": id}).RequireText("It is removed")
	b.Get("/sign-ins").RequireText("Code generator (removed)")

	b.Get("/").Submit("/sign-out", nil)
	german := s.NewBrowser()
	german.AcceptLanguage, german.Language = "de", "de"
	german.EnterPassword("ann").EnterCode(codes[1]).RequireName("account")
	if history := s.SignInWithCode("ann", codes[2]).Get("/sign-ins"); strings.Contains(history.Text(), "Mein Konto") {
		t.Errorf("German is left on %v", history)
	}
}
