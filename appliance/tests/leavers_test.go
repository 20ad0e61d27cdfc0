package tests

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

// employee has one credential of each kind, and an account with their id.
type employee struct {
	site        *site
	login       string
	app         *app
	backupCodes []string
	appPassword string
	passkey     *passkeytest.Key
	trusted     *browser
	session     *browser
}

// inviteWithID is invite for a person of the directory, whose login names the account.
func (s *site) inviteWithID(login string) (link string) {
	s.t.Helper()
	_, err := s.frontend.PutAccount(s.t.Context(), login, wire.NewAccount{Person: &wire.Person{ID: s.directory.ID(login), Login: login}})
	rig.Check(s.t, err)
	return s.invite(login)
}

func (s *site) hireEmployee(login string) *employee {
	s.t.Helper()
	s.directory.Add(login)
	e := &employee{site: s, login: login, trusted: s.newBrowser()}
	e.app, e.backupCodes = s.enrolApp(s.inviteWithID(login))
	e.session = s.signInWithCode(login, e.app.nextCode())
	e.passkey = e.session.addPasskey()
	e.appPassword = e.session.changeAccount(fields{"do": "add-app-password", "name": "Wi-Fi"}).readAppPassword()
	e.trusted.enterPassword(login).submit("/step/code", fields{"code": e.app.nextCode(), "trust": "yes"}).requireName("account")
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
	issuedCode := s.newBrowser().openPrompt(e.login).enterCode(e.app.nextCode()).readRedirect().Get("code")
	openStep, openPrompt := s.newBrowser().enterPassword(e.login), s.newBrowser().openPrompt(e.login)
	openChallenge, id := s.beginVPN(e.login), strings.ToUpper(s.directory.ID(e.login))
	answer := func(step *page, with func(*page) *page) *page {
		if step.name() != "step" {
			return step
		}
		return with(step)
	}
	byCode := func(p *page) *page { return p.enterCode(e.app.nextCode()) }
	byPasskey := func(p *page) *page { return p.usePasskey(e.passkey) }
	byPlugin := func(name string) bool { // a name without an account may get no challenge
		first := s.beginPlugin(name)
		return first.isChallenge() && first.enterCode(e.app.nextCode()).isAccept()
	}
	return waysIn{
		"a challenge that was open":     func() bool { return openChallenge.enterCode(e.app.nextCode()).isAccept() },
		"a code page that was open":     func() bool { return byCode(openStep).name() == "account" },
		"a prompt that was open":        func() bool { return byPasskey(openPrompt).readRedirect().Has("code") },
		"an OpenID code":                func() bool { return s.redeemCode(issuedCode) != nil },
		"a session":                     func() bool { return e.session.clone().isSignedIn() },
		"portal, password and code":     func() bool { return answer(s.newBrowser().enterPassword(e.login), byCode).name() == "account" },
		"portal, password and passkey":  func() bool { return answer(s.newBrowser().enterPassword(e.login), byPasskey).name() == "account" },
		"OpenID, passkey":               func() bool { return answer(s.newBrowser().openPrompt(e.login), byPasskey).readRedirect().Has("code") },
		"OpenID, trusted browser":       func() bool { return e.trusted.openPrompt(e.login).readRedirect().Has("code") },
		"RADIUS, password and code":     func() bool { return s.joinWiFi(e.login, rig.Password+","+e.app.nextCode()).isAccept() },
		"RADIUS, password, backup code": func() bool { return s.joinWiFi(e.login, rig.Password+","+e.takeBackupCode()).isAccept() },
		"RADIUS, app secret":            func() bool { return s.joinWiFi(e.login, e.appPassword).isAccept() },
		"privacyIDEA, code":             func() bool { return byPlugin(e.login) },
		"privacyIDEA, by the id":        func() bool { return byPlugin(id) },
		"LemonLDAP::NG, code":           func() bool { return lemonLDAP(e.login, e.app.nextCode()) },
		"PAM, backup code":              func() bool { return s.askPAM(s.ldapTable(), e.login, e.takeBackupCode()) == "accepted" },
		"PAM, app secret":               func() bool { return s.askPAM(s.ldapTable(), e.login, e.appPassword) == "accepted" },
	}
}

func TestDirectoryDecidesEachWayIn(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{company: true})
	lemonLDAP := s.startLemonLDAP(s.ldapTable())
	always, never := func(string) bool { return true }, func(string) bool { return false }
	withoutPassword := func(way string) bool { return !strings.Contains(way, "password") }
	for _, row := range []struct {
		login  string
		change func(*employee)
		opens  func(way string) bool
	}{
		{"disabled", func(e *employee) { s.directory.Disable(e.login) }, never},
		{"deleted", func(e *employee) { s.directory.Delete(e.login) }, never},
		{"ended", func(e *employee) { s.directory.SetEndDate(e.login, time.Now().Add(-time.Minute)) }, never},
		{"replaced", func(e *employee) { s.directory.Delete(e.login); s.directory.Add(e.login) }, never},
		{"locked", func(e *employee) { s.directory.Lock(e.login) }, withoutPassword},
		{"expired", func(e *employee) { s.directory.ExpirePassword(e.login) }, withoutPassword},
		{"back", func(e *employee) { s.directory.Disable(e.login); s.directory.Enable(e.login) }, always},
		{
			"renamed", func(e *employee) { s.directory.Rename(e.login, "married"); e.login = "married" },
			func(way string) bool { return way != "a challenge that was open" }, // the gateway repeats the old name
		},
	} {
		e := s.hireEmployee(row.login)
		ways := e.prepareWaysIn(lemonLDAP)
		row.change(e)
		for _, way := range slices.Sorted(maps.Keys(ways)) {
			if opened := ways[way](); opened != row.opens(way) {
				t.Errorf("%s, by %s: gets in is %t", row.login, way, opened)
			}
		}
	}
}

func TestDirectoryEndsTheEnrolmentOfALeaver(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{company: true})
	s.enrolApp(s.invite("contractor")) // who isn't in the directory
	for login, link := range map[string]string{"ann": s.inviteWithID("ann"), "bob": s.invite("bob")} {
		qrCode, creation := s.newBrowser().openLink(link), s.newBrowser().openLinkForPasskey(link)
		s.directory.Disable(login)
		qrCode.enterFirstCode(qrCode.scanSeed()).requireText("You can’t sign in any more")
		creation.createPasskey(newPasskey()).requireText("You can’t sign in any more")
		s.newBrowser().openLink(link).requireText("This invitation no longer works")
		s.directory.Enable(login)
		s.enrolApp(link)
	}
}

func TestDirectoryClosesTheDeviceOfALeaver(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{company: true})
	phone, link := rig.NewWebApp(t, s.portalURL, s.web), s.inviteWithID("ann")
	s.directory.Disable("ann")
	if problem := phone.Enrol(link, false); problem != "invitation" {
		t.Errorf("a leaver's invitation gets %q", problem)
	}
	s.directory.Enable("ann")
	if problem := phone.Enrol(link, false); problem != "" {
		t.Fatalf("the invitation gets %q", problem)
	}
	s.beginVPN("ann")
	request := phone.AwaitInbox("").Requests[0]
	s.directory.Disable("ann")
	var answer struct{}
	if _, problem := phone.Allow(request); problem != "not-eligible" || phone.PostSigned("begin-backup-codes", struct{}{}, &answer) != "not-eligible" {
		t.Errorf("a leaver's device allows a sign-in (%q), or begins to make backup codes", problem)
	}
	s.directory.Enable("ann")
	s.directory.Stop()
	if _, problem := phone.Allow(request); problem != "" {
		t.Errorf("while the directory is down, Allow gets %q", problem)
	}
}

func TestDirectoryGivesANewcomerWithALeaversNameTheirOwnAccount(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{company: true, enrolWithPassword: true})
	leaversApp, _ := s.enrolApp(s.inviteWithID("ann"))
	s.directory.Delete("ann")
	s.directory.Add("ann")
	id := s.directory.ID("ann")

	offer := s.newBrowser().enterPassword("ann@mail.example").requireText("For ann ")
	if form, _ := offer.findForm("/passkey", nil); !strings.Contains(form.passkeyOptions, `"name":"ann"`) || strings.Contains(form.passkeyOptions, id) {
		t.Errorf("the passkey is made with %s", form.passkeyOptions)
	}
	qrCode := offer.submit("/invitation", nil).requireText("For ann ")
	if !strings.Contains(qrCode.html, "otpauth://totp/ACME:ann?") {
		t.Errorf("the app doesn't get the login: %v", qrCode)
	}
	app := qrCode.scanSeed()
	qrCode.enterFirstCode(app).requireText("Your app is set up")
	if accounts := s.listAccounts(); !slices.Contains(accounts, id) || len(accounts) != 2 {
		t.Errorf("the tenant has the accounts %q; want ann and %s", accounts, id)
	}
	if s.beginVPN("ann").enterCode(leaversApp.nextCode()).isAccept() || !s.beginVPN("ann").enterCode(app.nextCode()).isAccept() {
		t.Error("the VPN takes the leaver's app, or not the newcomer's")
	}
	if home := s.signInWithCode("ann", app.nextCode()).get("/"); home.shows(id) {
		t.Errorf("the account's page shows the id: %v", home)
	}
}

func TestConnectorsWithoutTheTableRefuseAnAccountThatWasRenamed(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	lemonLDAP := s.startLemonLDAP("")
	app, _ := s.enrolApp(s.inviteWithID("ann"))
	for _, renamed := range []bool{false, true} {
		_, err := s.frontend.PutAccount(t.Context(), "ann", wire.NewAccount{Person: &wire.Person{ID: s.directory.ID("ann"), Login: "ann", Renamed: renamed}})
		rig.Check(t, err)
		for way, opened := range map[string]bool{
			"PAM":           s.askPAM("", "ann", app.nextCode()) == "accepted",
			"privacyIDEA":   s.beginPlugin("ann").enterCode(app.nextCode()).isAccept(),
			"LemonLDAP::NG": lemonLDAP("ann", app.nextCode()),
		} {
			if opened == renamed {
				t.Errorf("%s, with renamed %t: gets in is %t", way, renamed, opened)
			}
		}
	}
}
