package journeys

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

// employee has one credential of each kind, and an account with their id.
type employee struct {
	site        *site.Site
	login       string
	app         *site.App
	backupCodes []string
	appPassword string
	passkey     *passkeytest.Key
	trusted     *site.Browser
	session     *site.Browser
}

func hireEmployee(s *site.Site, login string) *employee {
	s.T.Helper()
	s.Directory.Add(login)
	e := &employee{site: s, login: login, trusted: s.NewBrowser()}
	e.app, e.backupCodes = s.EnrolApp(s.InviteWithID(login))
	e.session = s.SignInWithCode(login, e.app.NextCode())
	e.passkey = e.session.AddPasskey()
	e.appPassword = e.session.ChangeAccount(site.Fields{"do": "add-app-password", "name": "Wi-Fi"}).ReadAppPassword()
	e.trusted.EnterPassword(login).
		Submit("/step/code", site.Fields{"code": e.app.NextCode(), "trust": "yes"}).RequireName("account")
	return e
}

func (e *employee) takeBackupCode() (code string) {
	code, e.backupCodes = e.backupCodes[0], e.backupCodes[1:]
	return code
}

// waysIn report whether each way lets somebody in. Those that say "password" have the directory check it.
type waysIn map[string]func() bool

// prepareWaysIn opens the pages that will be open. The other ways are tried with the login that the employee has then.
func (e *employee) prepareWaysIn(lemonLDAP func(name, code string) bool) waysIn {
	s := e.site
	issuedCode := s.NewBrowser().OpenPrompt(e.login).EnterCode(e.app.NextCode()).ReadRedirect().Get("code")
	openStep, openPrompt := s.NewBrowser().EnterPassword(e.login), s.NewBrowser().OpenPrompt(e.login)
	forShell := e.session.ChangeAccount(site.Fields{"do": "add-app-password", "name": "SSH"}).ReadAppPassword()
	openChallenge, id := s.BeginVPN(e.login), strings.ToUpper(s.Directory.ID(e.login))
	answer := func(step *site.Page, with func(*site.Page) *site.Page) *site.Page {
		if step.Name() != "step" {
			return step
		}
		return with(step)
	}
	byCode := func(p *site.Page) *site.Page { return p.EnterCode(e.app.NextCode()) }
	byPasskey := func(p *site.Page) *site.Page { return p.UsePasskey(e.passkey) }
	byPlugin := func(name string) bool { // a name without an account may get no challenge
		first := s.BeginPlugin(name)
		return first.IsChallenge() && first.EnterCode(e.app.NextCode()).IsAccept()
	}
	return waysIn{
		"a challenge that was open": func() bool { return openChallenge.EnterCode(e.app.NextCode()).IsAccept() },
		"a code page that was open": func() bool { return byCode(openStep).Name() == "account" },
		"a prompt that was open":    func() bool { return byPasskey(openPrompt).ReadRedirect().Has("code") },
		"an OpenID code":            func() bool { return s.RedeemCode(issuedCode) != nil },
		"a session":                 func() bool { return e.session.Clone().IsSignedIn() },
		"portal, password and code": func() bool {
			return answer(s.NewBrowser().EnterPassword(e.login), byCode).Name() == "account"
		},
		"portal, password and passkey": func() bool {
			return answer(s.NewBrowser().EnterPassword(e.login), byPasskey).Name() == "account"
		},
		"OpenID, passkey": func() bool {
			return answer(s.NewBrowser().OpenPrompt(e.login), byPasskey).ReadRedirect().Has("code")
		},
		"OpenID, trusted browser":   func() bool { return e.trusted.OpenPrompt(e.login).ReadRedirect().Has("code") },
		"RADIUS, password and code": func() bool { return s.JoinWiFi(e.login, rig.Password+","+e.app.NextCode()).IsAccept() },
		"RADIUS, password, backup code": func() bool {
			return s.JoinWiFi(e.login, rig.Password+","+e.takeBackupCode()).IsAccept()
		},
		"RADIUS, app secret":     func() bool { return s.JoinWiFi(e.login, e.appPassword).IsAccept() },
		"privacyIDEA, code":      func() bool { return byPlugin(e.login) },
		"privacyIDEA, by the id": func() bool { return byPlugin(id) },
		"LemonLDAP::NG, code":    func() bool { return lemonLDAP(e.login, e.app.NextCode()) },
		"PAM, backup code": func() bool {
			return s.AskPAM(s.LDAPTable(), e.login, e.takeBackupCode()) == "accepted"
		},
		"PAM, app secret": func() bool { return s.AskPAM(s.LDAPTable(), e.login, forShell) == "accepted" },
	}
}

func TestDirectoryDecidesEachWayIn(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true})
	lemonLDAP := s.StartLemonLDAP(s.LDAPTable())
	always, never := func(string) bool { return true }, func(string) bool { return false }
	withoutPassword := func(way string) bool { return !strings.Contains(way, "password") }
	for _, row := range []struct {
		login  string
		change func(*employee)
		opens  func(way string) bool
	}{
		{"disabled", func(e *employee) { s.Directory.Disable(e.login) }, never},
		{"deleted", func(e *employee) { s.Directory.Delete(e.login) }, never},
		{"ended", func(e *employee) { s.Directory.SetEndDate(e.login, time.Now().Add(-time.Minute)) }, never},
		{"replaced", func(e *employee) { s.Directory.Delete(e.login); s.Directory.Add(e.login) }, never},
		{"locked", func(e *employee) { s.Directory.Lock(e.login) }, withoutPassword},
		{"expired", func(e *employee) { s.Directory.ExpirePassword(e.login) }, withoutPassword},
		{"back", func(e *employee) { s.Directory.Disable(e.login); s.Directory.Enable(e.login) }, always},
		{
			"renamed", func(e *employee) { s.Directory.Rename(e.login, "married"); e.login = "married" },
			func(way string) bool { return way != "a challenge that was open" }, // the gateway repeats the old name
		},
	} {
		e := hireEmployee(s, row.login)
		ways := e.prepareWaysIn(lemonLDAP)
		row.change(e)
		for _, way := range slices.Sorted(maps.Keys(ways)) {
			if opened := ways[way](); opened != row.opens(way) {
				t.Errorf("%s, by %s: gets in is %t", row.login, way, opened)
			}
		}
	}
}

// The first connector that sees a disabled user reports them, and that closes the other ways too. So each way gets a
// leaver of its own, whom no other way has seen.
func TestEachWayInRejectsALeaverByItself(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true})
	lemonLDAP := s.StartLemonLDAP(s.LDAPTable())
	bystander := hireEmployee(s, "bystander")

	for i, way := range slices.Sorted(maps.Keys(bystander.prepareWaysIn(lemonLDAP))) {
		// Each new code advances the node's clock, so one session wouldn't last through all rounds.
		bystandersSession := s.SignInWithCode(bystander.login, bystander.app.NextCode())
		leaver := hireEmployee(s, fmt.Sprint("leaver", i))
		leaversWays := leaver.prepareWaysIn(lemonLDAP)
		s.Directory.Disable(leaver.login)

		if leaversWays[way]() {
			t.Errorf("a leaver gets in by %s", way)
		}
		if !bystandersSession.IsSignedIn() {
			t.Errorf("a bystander's session has ended after a leaver tried %s", way)
		}
	}
}

func TestDirectoryEndsTheEnrolmentOfALeaver(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true})
	s.EnrolApp(s.Invite("contractor")) // who isn't in the directory
	for login, link := range map[string]string{"ann": s.InviteWithID("ann"), "bob": s.Invite("bob")} {
		qrCode, creation := s.NewBrowser().OpenLink(link), s.NewBrowser().OpenLinkForPasskey(link)
		s.Directory.Disable(login)
		qrCode.EnterFirstCode(qrCode.ScanSeed()).RequireText("You can’t sign in any more")
		creation.CreatePasskey(site.NewPasskey()).RequireText("You can’t sign in any more")
		s.NewBrowser().OpenLink(link).RequireText("This invitation no longer works")
		s.Directory.Enable(login)
		s.EnrolApp(link)
	}
}

func TestDirectoryClosesTheDeviceOfALeaver(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true})
	phone, link := rig.NewWebApp(t, s.PortalURL, s.Web), s.InviteWithID("ann")
	s.Directory.Disable("ann")
	if problem := phone.Enrol(link, false); problem != "invitation" {
		t.Errorf("a leaver's invitation gets %q", problem)
	}
	s.Directory.Enable("ann")
	if problem := phone.Enrol(link, false); problem != "" {
		t.Fatalf("the invitation gets %q", problem)
	}
	s.BeginVPN("ann")
	request := phone.AwaitInbox("").Requests[0]
	s.Directory.Disable("ann")
	var answer struct{}
	if _, problem := phone.Allow(request); problem != "not-eligible" ||
		phone.PostSigned("begin-backup-codes", struct{}{}, &answer) != "not-eligible" {
		t.Errorf("a leaver's device allows a sign-in (%q), or begins to make backup codes", problem)
	}
	s.Directory.Enable("ann")
	s.BeginVPN("ann") // the first sign-in has ended with the disabling
	request = phone.AwaitInbox("").Requests[0]
	s.Directory.Stop()
	if _, problem := phone.Allow(request); problem != "" {
		t.Errorf("while the directory is down, Allow gets %q", problem)
	}
}

func TestDirectoryGivesANewcomerWithALeaversNameTheirOwnAccount(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, EnrolWithPassword: true})
	leaversApp, _ := s.EnrolApp(s.InviteWithID("ann"))
	s.Directory.Delete("ann")
	s.Directory.Add("ann")
	id := s.Directory.ID("ann")

	offer := s.NewBrowser().EnterPassword("ann@mail.example").RequireText("For ann ")
	form, _ := offer.FindForm("/passkey", nil)
	if !strings.Contains(form.PasskeyOptions, `"name":"ann"`) || strings.Contains(form.PasskeyOptions, id) {
		t.Errorf("the passkey is made with %s", form.PasskeyOptions)
	}
	qrCode := offer.Submit("/invitation", nil).RequireText("For ann ")
	if !strings.Contains(qrCode.HTML, "otpauth://totp/ACME:ann?") {
		t.Errorf("the app doesn't get the login: %v", qrCode)
	}
	app := qrCode.ScanSeed()
	qrCode.EnterFirstCode(app).RequireText("Your app is set up")
	if accounts := s.ListAccounts(); !slices.Contains(accounts, id) || len(accounts) != 2 {
		t.Errorf("the tenant has the accounts %q; want ann and %s", accounts, id)
	}
	if s.BeginVPN("ann").EnterCode(leaversApp.NextCode()).IsAccept() || !s.BeginVPN("ann").EnterCode(app.NextCode()).IsAccept() {
		t.Error("the VPN takes the leaver's app, or not the newcomer's")
	}
	if home := s.SignInWithCode("ann", app.NextCode()).Get("/"); home.Shows(id) {
		t.Errorf("the account's page shows the id: %v", home)
	}
}

func TestConnectorsWithoutTheTableRefuseAnAccountThatWasRenamed(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	lemonLDAP := s.StartLemonLDAP("")
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	for _, renamed := range []bool{false, true} {
		_, err := s.Frontend.PutAccount(t.Context(), "ann", wire.NewAccount{
			Person: &wire.Person{ID: s.Directory.ID("ann"), Login: "ann", Renamed: renamed},
		})
		rig.Check(t, err)
		for way, opened := range map[string]bool{
			"PAM":           s.AskPAM("", "ann", app.NextCode()) == "accepted",
			"privacyIDEA":   s.BeginPlugin("ann").EnterCode(app.NextCode()).IsAccept(),
			"LemonLDAP::NG": lemonLDAP("ann", app.NextCode()),
		} {
			if opened == renamed {
				t.Errorf("%s, with renamed %t: gets in is %t", way, renamed, opened)
			}
		}
	}
}

func TestClientWithoutLDAPRejectsADisabledUserWithAnUnlinkedAccount(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, ClientWithoutLDAP: true})
	apps := map[string]*site.App{}
	for _, name := range []string{"ann", "bob", "contractor"} { // the last one isn't in the directory
		apps[name], _ = s.EnrolApp(s.Invite(name))
	}
	expectToken := func(when, name string, want bool) {
		t.Helper()
		p := s.NewBrowser().OpenPrompt(name)
		if got := p.Name() == "step" && p.EnterCode(apps[name].NextCode()).GivesToken(site.OIDCClientID); got != want {
			t.Errorf("%s, %s gets a token: %t", when, name, got)
		}
	}

	issuedCode := s.NewBrowser().OpenPrompt("ann").EnterCode(apps["ann"].NextCode()).ReadRedirect().Get("code")
	s.Directory.Disable("ann")
	if s.RedeemCode(issuedCode) != nil {
		t.Error("a code from before the disabling gives a token")
	}
	expectToken("while disabled", "ann", false)
	s.Directory.Enable("ann")
	expectToken("when enabled again", "ann", true)

	s.Directory.Lock("bob")
	expectToken("while locked out", "bob", true)
	expectToken("without an entry", "contractor", true)
	s.Directory.Stop()
	expectToken("while the directory is down", "contractor", true)
}
