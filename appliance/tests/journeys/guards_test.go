package journeys

import (
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

func TestPasskeyAnswerCountsOnlyAtItsOwnOrigin(t *testing.T) {
	t.Parallel()
	s, d := site.StartWithDesk(t)
	d.EnrolStaff("hal")
	key := d.Passkeys["hal"]
	atDesk := d.EnterName(d.NewBrowser(), "hal").
		AnswerFromOrigin("/sign-in/passkey", key, s.PortalURL).RequireText("That passkey was refused")
	d.TouchPasskey(atDesk, "/sign-in/passkey", key).RequireName("home")
	s.NewBrowser().EnterPassword("hal").AnswerFromOrigin("/step/passkey", key, d.URL).
		RequireName("step").UsePasskey(key).RequireName("account")
	newest := s.ReadLogEntries(wire.LogQuery{Operation: "verify-passkey"})[0]
	if !strings.Contains(newest.Detail, "origin "+s.PortalURL) {
		t.Errorf("the log says %q", newest.Detail)
	}
}

func TestPasskeyFromACodeWaitsAtTheDesk(t *testing.T) {
	t.Parallel()
	s, d := site.StartWithDesk(t)
	for _, name := range []string{"hal", "olga"} {
		app, _ := s.EnrolApp(s.Invite(name))
		d.Passkeys[name] = s.SignInWithCode(name, app.NextCode()).AddPasskey()
		d.TouchPasskey(d.EnterName(d.NewBrowser(), name), "/sign-in/passkey", d.Passkeys[name]).
			RequireName("sign-in").RequireText("added with a code")
	}
	s.NameOfficers("olga")
	d.SignIn("olga")
	s.Clock.Advance(site.PasskeyWait)
	d.SignIn("hal")
}

func TestPasskeyIsWorthWhatHasAddedIt(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalTables: site.OrdinaryClientTables})
	openPayroll := func(name string) *site.Page {
		return s.NewBrowser().Authorise(site.PayrollClient).EnterSSOPassword(name)
	}
	own, codes := s.EnrolPasskey(s.Invite("ann"))
	openPayroll("ann").UsePasskey(s.SignInWithPasskey("ann", own).AddPasskey()).RequireTokens(site.PayrollClient)

	thief := s.SignInWithCode("ann", codes[0])
	first := thief.AddPasskey()
	second := s.SignInWithPasskey("ann", first).AddPasskey()
	openPayroll("ann").UsePasskey(first).RequireText("Your passkey is too new")
	openPayroll("ann").UsePasskey(second).RequireText("Your passkey is too new")
	if token := requireToken(s.NewBrowser().OpenPrompt("ann").UsePasskey(first), "ann"); slices.Contains(token.AMR, "fido") {
		t.Errorf("the token is %+v", token)
	}
	thief.Get("/").RequireText("this one works only from")
	warning := s.Notices.Await(func(n wire.Notice) bool {
		return n.Type == wire.NoticeCredentialAdded && !n.Data.LinkToken.IsZero()
	})
	s.NewBrowser().OpenLink(s.MakeLink("/veto", "ann", warning.Data.LinkToken)).RequireText("It is stopped")
	thief.Get("/").RequireName("password")
	s.NewBrowser().EnterPassword("ann").UsePasskey(second).RequireName("step").UsePasskey(own).RequireName("account")

	third := s.SignInWithCode("ann", codes[1]).AddPasskey()
	app, _ := s.EnrolApp(s.Invite("bob"))
	s.ChangePolicy(func(p *wire.Policy) { p.PasskeyRequired = true })
	s.NewBrowser().EnterPassword("ann").UsePasskey(third).RequireName("step").RequireText("this one works only from")
	bobsFirst := s.SignInWithCode("bob", app.NextCode()).AddPasskey()
	bob := s.NewBrowser()
	bob.Authorise(site.ChatClient).EnterSSOPassword("bob").UsePasskey(bobsFirst).RequireTokens(site.ChatClient)
	bob.Authorise(site.TicketsClient).RequireTokens(site.TicketsClient)
	bob.Authorise(site.PayrollClient).RequireText("Your passkey is too new")
	s.Clock.Advance(site.PasskeyWait)
	openPayroll("bob").UsePasskey(bobsFirst).RequireTokens(site.PayrollClient)
}

func TestPasskeyThatFollowsAnInvitationsAppDoesNotWait(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{NeedsCode: true})
	qrCode, key := s.NewBrowser().OpenLink(s.Invite("ann")), site.NewPasskey()
	qrCode.EnterFirstCode(qrCode.ScanSeed()).Submit("/backup-codes", nil).CreatePasskey(key)
	if token := requireToken(s.NewBrowser().OpenPrompt("ann").UsePasskey(key), "ann"); token.Method != "passkey" {
		t.Errorf("the token is %+v", token)
	}
}

func TestPartialResetAllowsNoRecoveryUntilTheOwnerIsBack(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Policy: func(p *wire.Policy) { p.AllowRecovery = true }})
	_, codes := s.EnrolApp(s.Invite("ann"))
	s.ResetAccount("ann", s.FindNewestCredential("ann", wire.KindAuthenticator))
	s.Clock.Advance(site.InvitationLife + site.Day)
	s.SignInWithCode("ann", s.IssuePass("ann")[0])
	s.NewBrowser().StartRecovery("ann", rig.Password).RequireText("Your account was reset")
	if answer, err := s.Frontend.StartRecovery(t.Context(), "ann"); err == nil {
		t.Errorf("the API answers %+v", answer)
	}
	s.SignInWithCode("ann", codes[0])
	s.NewBrowser().StartRecovery("ann", rig.Password).RequireName("recovery")

	s.EnrolApp(s.Invite("bob"))
	s.EnrolPasskey(s.ResetAccount("bob", s.FindNewestCredential("bob", wire.KindAuthenticator)))
	s.NewBrowser().StartRecovery("bob", rig.Password).RequireName("recovery")
}

func TestNewPasswordInTheDirectoryEndsAllThatBeganBefore(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	session, step := s.SignInWithCode("ann", app.NextCode()), s.NewBrowser().EnterPassword("ann")
	qrCode, deviceLink := session.ChangeAccount(site.Fields{"do": "add-app"}), askForDevicePass(session)
	code := s.NewBrowser().OpenPrompt("ann").EnterCode(app.NextCode()).ReadRedirect().Get("code")
	site.AwaitNextSecond(t, time.Now())
	s.Directory.SetPassword("ann", site.ChosenPassword)
	if s.Directory.Kind == "openldap" {
		s.Directory.Set("ann", "pwdReset") // she needn't change it again
	}

	session.Get("/").RequireName("password")
	step.EnterCode(app.NextCode()).RequireText("This sign-in is over")
	qrCode.EnterFirstCode(qrCode.ScanSeed()).RequireText("This sign-in is over")
	expectProblem(t, "the link for a new device", s.NewWebApp().Enrol(deviceLink, false), "pass")
	if token := s.RedeemCode(code); token != nil {
		t.Errorf("the authorisation code gets the token %+v", token)
	}
	session.Get("/").Submit("/", site.Fields{"user": "ann", "password": site.ChosenPassword}).
		EnterCode(app.NextCode()).RequireName("account")
}

func TestStricterPolicyEndsJustTheSessionsThatItRefuses(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	good, codes := s.EnrolPasskey(s.Invite("ann"))
	staying := s.SignInWithPasskey("ann", good)
	synced, unverified := staying.AddPasskey(), staying.AddPasskey()
	synced.Flags |= passkeytest.Eligible
	unverified.Flags = passkeytest.Present
	for _, code := range codes[:2] { // each tightening counts, and not only the first
		cases := []struct {
			session *site.Browser
			tighten func(*wire.Policy)
		}{
			{s.SignInWithCode("ann", code), func(p *wire.Policy) { p.PasskeyRequired = true }},
			{s.SignInWithPasskey("ann", synced), func(p *wire.Policy) { p.PasskeyDeviceBound = true }},
			{s.SignInWithPasskey("ann", unverified), func(p *wire.Policy) { p.PasskeyUserVerification = true }},
		}
		for _, c := range cases {
			c.session.Get("/").RequireName("account")
			s.TightenPolicyBriefly(c.tighten)
			c.session.Get("/").RequireName("password")
		}
	}
	staying.Get("/").RequireName("account")
}

func TestOfficerApprovesForNoAccountWithTheirName(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	for account, person := range map[string]*wire.Person{
		"ann": nil, "Ann@acme.example": nil, "e1234": {ID: "1234", Login: "ANN"},
	} {
		_, err := s.Frontend.PutAccount(t.Context(), account, wire.NewAccount{Person: person})
		rig.Check(t, err)
		if err := s.ApproveAsNewOfficer("ann", account); err == nil || !strings.Contains(err.Error(), "other officers") {
			t.Errorf("her approval for %s gets %v", account, err)
		}
	}
	rig.Check(t, s.ApproveAsNewOfficer("bob", "ann"))
}

func TestStolenPhoneLeavesTheThiefNothingNew(t *testing.T) {
	t.Parallel()
	s, d := site.StartWithDesk(t)
	d.EnrolStaff(site.DeskStaff...)
	s.NameOfficers(site.DeskStaff[1:]...)
	_, codes := s.EnrolApp(s.InviteWithID("ann"))
	thief, hal := s.SignInWithCode("ann", codes[0]), d.SignIn("hal")
	unfinished := thief.ChangeAccount(site.Fields{"do": "add-app"}).ScanSeed()
	ticked := s.ReadAccount("ann").Credentials[0].ID
	report := hal.Get("/acts/stolen-phone?account=ann")
	if !strings.Contains(report.HTML, `data-kind="backup_codes" checked`) {
		t.Error("the backup codes aren't ticked")
	}
	form, _ := report.FindForm("/acts/stolen-phone", nil)
	proposal := hal.Post("/acts/stolen-phone", form.FillIn(site.Fields{"ask": "yes", "credential": ticked})).
		RequireText("also ends")
	if thief.IsSignedIn() || s.BeginVPN("ann").EnterCode(unfinished.NextCode()).IsAccept() {
		t.Error("a session or an unfinished app outlasts the report")
	}

	thief = s.SignInWithCode("ann", codes[1]) // the caller has said that these are elsewhere
	thief.AddPasskey()
	thief.AddPhone(site.AnnsNumber)
	thief.ChangeAccount(site.Fields{"do": "add-app-password", "name": "Wi-Fi"}).RequireName("app-password")
	qrCode := thief.ChangeAccount(site.Fields{"do": "add-app"})
	qrCode.EnterFirstCode(qrCode.ScanSeed())
	approveAt(d, d.URL, site.FindGroup(proposalPathPattern, proposal.HTML))
	if left := s.ReadAccount("ann").Credentials; len(left) != 1 || left[0].Kind != wire.KindBackupCodes {
		t.Errorf("after the reset, the account has %+v", left)
	}
}
