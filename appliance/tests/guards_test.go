package tests

import (
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

func TestPasskeyAnswerCountsOnlyAtItsOwnOrigin(t *testing.T) {
	t.Parallel()
	s, d := startSiteWithDesk(t)
	d.enrolStaff("hal")
	key := d.passkeys["hal"]
	atDesk := d.enterName(d.newBrowser(), "hal").answerFromOrigin("/sign-in/passkey", key, s.portalURL).requireText("That passkey was refused")
	d.touchPasskey(atDesk, "/sign-in/passkey", key).requireName("home")
	s.newBrowser().enterPassword("hal").answerFromOrigin("/step/passkey", key, d.url).requireName("step").usePasskey(key).requireName("account")
	if newest := s.readLogEntries(wire.LogQuery{Operation: "verify-passkey"})[0]; !strings.Contains(newest.Detail, "origin "+s.portalURL) {
		t.Errorf("the log says %q", newest.Detail)
	}
}

func TestPasskeyFromACodeWaitsAtTheDesk(t *testing.T) {
	t.Parallel()
	s, d := startSiteWithDesk(t)
	for _, name := range []string{"hal", "olga"} {
		app, _ := s.enrolApp(s.invite(name))
		d.passkeys[name] = s.signInWithCode(name, app.nextCode()).addPasskey()
		d.touchPasskey(d.enterName(d.newBrowser(), name), "/sign-in/passkey", d.passkeys[name]).requireName("sign-in").requireText("added with a code")
	}
	s.nameOfficers("olga")
	d.signIn("olga")
	s.clock.advance(passkeyWait)
	d.signIn("hal")
}

func TestPasskeyIsWorthWhatHasAddedIt(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{portalTables: ordinaryClientTables})
	openPayroll := func(name string) *page { return s.newBrowser().authorise(payrollClient).enterSSOPassword(name) }
	own, codes := s.enrolPasskey(s.invite("ann"))
	openPayroll("ann").usePasskey(s.signInWithPasskey("ann", own).addPasskey()).requireTokens(payrollClient)

	thief := s.signInWithCode("ann", codes[0])
	first := thief.addPasskey()
	second := s.signInWithPasskey("ann", first).addPasskey()
	openPayroll("ann").usePasskey(first).requireText("Your passkey is too new")
	openPayroll("ann").usePasskey(second).requireText("Your passkey is too new")
	if token := s.newBrowser().openPrompt("ann").usePasskey(first).requireToken("ann"); slices.Contains(token.AMR, "fido") {
		t.Errorf("the token is %+v", token)
	}
	thief.get("/").requireText("counts as a code until")
	warning := s.notices.await(func(n wire.Notice) bool { return n.Type == wire.NoticeCredentialAdded && !n.Data.LinkToken.IsZero() })
	s.newBrowser().openLink(s.makeLink("/veto", "ann", warning.Data.LinkToken)).requireText("It is stopped")
	thief.get("/").requireName("password")
	s.newBrowser().enterPassword("ann").usePasskey(second).requireName("step").usePasskey(own).requireName("account")

	third := s.signInWithCode("ann", codes[1]).addPasskey()
	app, _ := s.enrolApp(s.invite("bob"))
	s.changePolicy(func(p *wire.Policy) { p.PasskeyRequired = true })
	s.newBrowser().enterPassword("ann").usePasskey(third).requireName("step").requireText("counts as a code until")
	bobsFirst := s.signInWithCode("bob", app.nextCode()).addPasskey()
	bob := s.newBrowser()
	bob.authorise(chatClient).enterSSOPassword("bob").usePasskey(bobsFirst).requireTokens(chatClient)
	bob.authorise(ticketsClient).requireTokens(ticketsClient)
	bob.authorise(payrollClient).requireText("Your passkey is too new")
	s.clock.advance(passkeyWait)
	openPayroll("bob").usePasskey(bobsFirst).requireTokens(payrollClient)
}

func TestPasskeyThatFollowsAnInvitationsAppDoesNotWait(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{needsCode: true})
	qrCode, key := s.newBrowser().openLink(s.invite("ann")), newPasskey()
	qrCode.enterFirstCode(qrCode.scanSeed()).submit("/backup-codes", nil).createPasskey(key)
	if token := s.newBrowser().openPrompt("ann").usePasskey(key).requireToken("ann"); token.Method != "passkey" {
		t.Errorf("the token is %+v", token)
	}
}

func TestPartialResetAllowsNoRecoveryUntilTheOwnerIsBack(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{policy: func(p *wire.Policy) { p.AllowRecovery = true }})
	_, codes := s.enrolApp(s.invite("ann"))
	s.resetAccount("ann", s.findNewestCredential("ann", wire.KindAuthenticator))
	s.clock.advance(invitationLife + day)
	s.signInWithCode("ann", s.issuePass("ann")[0])
	s.newBrowser().startRecovery("ann", rig.Password).requireText("Your account was reset")
	if answer, err := s.frontend.StartRecovery(t.Context(), "ann"); err == nil {
		t.Errorf("the API answers %+v", answer)
	}
	s.signInWithCode("ann", codes[0])
	s.newBrowser().startRecovery("ann", rig.Password).requireName("recovery")

	s.enrolApp(s.invite("bob"))
	s.enrolPasskey(s.resetAccount("bob", s.findNewestCredential("bob", wire.KindAuthenticator)))
	s.newBrowser().startRecovery("bob", rig.Password).requireName("recovery")
}

func TestNewPasswordInTheDirectoryEndsAllThatBeganBefore(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{company: true})
	app, _ := s.enrolApp(s.inviteWithID("ann"))
	session, step := s.signInWithCode("ann", app.nextCode()), s.newBrowser().enterPassword("ann")
	qrCode, deviceLink := session.changeAccount(fields{"do": "add-app"}), session.askForDevicePass()
	code := s.newBrowser().openPrompt("ann").enterCode(app.nextCode()).readRedirect().Get("code")
	awaitNextSecond(t, time.Now())
	s.directory.SetPassword("ann", chosenPassword)
	if s.directory.Kind == "openldap" {
		s.directory.Set("ann", "pwdReset") // she needn't change it again
	}

	session.get("/").requireName("password")
	step.enterCode(app.nextCode()).requireText("This sign-in is over")
	qrCode.enterFirstCode(qrCode.scanSeed()).requireText("This sign-in is over")
	expectProblem(t, "the link for a new device", s.newWebApp().Enrol(deviceLink, false), "pass")
	if token := s.redeemCode(code); token != nil {
		t.Errorf("the authorisation code gets the token %+v", token)
	}
	session.get("/").submit("/", fields{"user": "ann", "password": chosenPassword}).enterCode(app.nextCode()).requireName("account")
}

func TestStricterPolicyEndsJustTheSessionsThatItRefuses(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	good, codes := s.enrolPasskey(s.invite("ann"))
	staying := s.signInWithPasskey("ann", good)
	synced, unverified := staying.addPasskey(), staying.addPasskey()
	synced.Flags |= passkeytest.Eligible
	unverified.Flags = passkeytest.Present
	for _, code := range codes[:2] { // each tightening counts, and not only the first
		cases := []struct {
			session *browser
			tighten func(*wire.Policy)
		}{
			{s.signInWithCode("ann", code), func(p *wire.Policy) { p.PasskeyRequired = true }},
			{s.signInWithPasskey("ann", synced), func(p *wire.Policy) { p.PasskeyDeviceBound = true }},
			{s.signInWithPasskey("ann", unverified), func(p *wire.Policy) { p.PasskeyUserVerification = true }},
		}
		for _, c := range cases {
			c.session.get("/").requireName("account")
			s.tightenPolicyBriefly(c.tighten)
			c.session.get("/").requireName("password")
		}
	}
	staying.get("/").requireName("account")
}

func TestOfficerApprovesForNoAccountWithTheirName(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	for account, person := range map[string]*wire.Person{"ann": nil, "Ann@acme.example": nil, "e1234": {ID: "1234", Login: "ANN"}} {
		_, err := s.frontend.PutAccount(t.Context(), account, wire.NewAccount{Person: person})
		rig.Check(t, err)
		if err := s.approveAsNewOfficer("ann", account); err == nil || !strings.Contains(err.Error(), "other officers") {
			t.Errorf("her approval for %s gets %v", account, err)
		}
	}
	rig.Check(t, s.approveAsNewOfficer("bob", "ann"))
	status, err := s.operator.GetCluster(t.Context())
	rig.Check(t, err)
	if !slices.Contains(status.OfficersWithoutAccount, "acme/otto") {
		t.Errorf("the officers without an account are %q", status.OfficersWithoutAccount)
	}
}

func TestStolenPhoneLeavesTheThiefNothingNew(t *testing.T) {
	t.Parallel()
	s, d := startSiteWithDesk(t)
	d.enrolStaff(deskStaff...)
	s.nameOfficers(deskStaff[1:]...)
	_, codes := s.enrolApp(s.inviteWithID("ann"))
	thief, hal := s.signInWithCode("ann", codes[0]), d.signIn("hal")
	unfinished := thief.changeAccount(fields{"do": "add-app"}).scanSeed()
	ticked := s.readAccount("ann").Credentials[0].ID
	report := hal.get("/acts/stolen-phone?account=ann")
	if !strings.Contains(report.html, `data-kind="backup_codes" checked`) {
		t.Error("the backup codes aren't ticked")
	}
	form, _ := report.findForm("/acts/stolen-phone", nil)
	proposal := hal.post("/acts/stolen-phone", form.fillIn(fields{"ask": "yes", "credential": ticked})).requireText("also ends")
	if thief.isSignedIn() || s.beginVPN("ann").enterCode(unfinished.nextCode()).isAccept() {
		t.Error("a session or an unfinished app outlasts the report")
	}

	thief = s.signInWithCode("ann", codes[1]) // the caller has said that these are elsewhere
	thief.addPasskey()
	thief.addPhone(annsNumber)
	thief.changeAccount(fields{"do": "add-app-password", "name": "Wi-Fi"}).requireName("app-password")
	qrCode := thief.changeAccount(fields{"do": "add-app"})
	qrCode.enterFirstCode(qrCode.scanSeed())
	d.approveAt(d.url, findGroup(proposalPathPattern, proposal.html))
	if left := s.readAccount("ann").Credentials; len(left) != 1 || left[0].Kind != wire.KindBackupCodes {
		t.Errorf("after the reset, the account has %+v", left)
	}
}
