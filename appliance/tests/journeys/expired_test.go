package journeys

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestDirectoryTellsOnlyTheOwnerOfAnExpiredPassword(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true})
	s.Directory.ExpirePassword("ann")
	s.Directory.Lock("bob")
	s.NewBrowser().EnterPassword("ann").RequireName("password").RequireText("Your password has expired")
	if reply := s.BeginVPN("ann"); reply.IsAccept() || reply.IsChallenge() || !strings.Contains(reply.Message, "has expired") {
		t.Errorf("the VPN answers the right password with %v", reply)
	}
	for name, password := range map[string]string{"ann": "a wrong one", "bob": rig.Password, "nobody": rig.Password} {
		s.NewBrowser().Get("/").Submit("/", site.Fields{"user": name, "password": password}).
			RequireText("That username and password don't go together")
		reply := s.AskRADIUS(site.RADIUSRequest{Gateway: site.VPNGateway, Name: name, Typed: password})
		if reply.IsChallenge() || !reply.HasOnlyHint() {
			t.Errorf("the VPN answers %s with %v", name, reply)
		}
	}
	for _, connector := range []string{"portal", "radius"} {
		log := s.ReadLog(connector)
		for login, reason := range map[string]string{"ann": "password has expired", "bob": "has locked the person"} {
			if !hasLineWith(log, reason, "login="+login) ||
				strings.Contains(log, "nobody\"") || strings.Contains(log, "=nobody") {
				t.Errorf("the log of %s lacks %q for %s, or has an unknown name:\n%s", connector, reason, login, log)
			}
		}
	}
}

func hasLineWith(text, first, second string) bool {
	for line := range strings.Lines(text) {
		if strings.Contains(line, first) && strings.Contains(line, second) {
			return true
		}
	}
	return false
}

func TestDirectoryTakesANewPasswordAfterTheSecondFactor(t *testing.T) {
	t.Parallel()
	const newPassword = "Grüezi & <so> on"
	s := site.Start(t, site.Config{Company: true, PortalKeys: "change_expired_passwords = true"})
	change := func(page *site.Page, old, new, again string) *site.Page {
		return page.Submit("/password", site.Fields{"password": old, "new": new, "again": again})
	}
	for login, expire := range map[string]func(string){
		"cara": s.Directory.ExpirePassword, "dora": s.Directory.DemandNewPassword,
	} {
		e := hireEmployee(s, login)
		expire(login)
		e.trusted.Restart()
		step := e.trusted.EnterPassword(login).RequireName("step").RequireText("Your password has expired")
		form := step.EnterCode(e.app.NextCode()).RequireName("new-password")
		if e.trusted.IsSignedIn() {
			t.Error("an expired password opens the account's page")
		}
		form = change(form, rig.Password, newPassword, "another").RequireText("The two new passwords differ")
		form = change(form, "a wrong one", newPassword, newPassword).RequireText("old password is not right")
		form = change(form, rig.Password, "short", "short").RequireName("new-password").RequireText("short")
		change(form, rig.Password, newPassword, newPassword).RequireName("account").RequireText("Your password is changed")
		// The cluster has ended its proof.
		change(form, newPassword, "yet another one", "yet another one").RequireText("Please begin again")
		takesOld := s.BeginVPN(login).IsChallenge() && !s.Directory.TakesFormerPassword()
		if !s.JoinWiFi(login, newPassword+","+e.app.NextCode()).IsAccept() || takesOld {
			t.Errorf("%s: RADIUS refuses the new password, or takes the old one", login)
		}
	}

	s.Directory.ExpirePassword("bob")
	s.NewBrowser().EnterPassword("bob").RequireText("You have no second factor yet").RequireText("has expired")
	app, _ := s.EnrolApp(s.Invite("bob"))
	form := s.NewBrowser().EnterPassword("bob").EnterCode(app.NextCode())
	s.SuspendAccount("bob")
	change(form, rig.Password, newPassword, newPassword).RequireText("Please begin again")
}

func TestDirectorySignInGoesOnAfterAnExpiredPassword(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{PortalKeys: "change_expired_passwords = true"})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	s.Directory.DemandNewPassword("ann")

	thiefsForm := s.OpenChat("ann").EnterCode(app.NextCode()).RequireName("new-password")
	began := time.Now().Unix()
	form := s.OpenChat("ann").EnterCode(app.NextCode())
	earlierRows := s.ListSignInRows()
	if last := earlierRows[len(earlierRows)-1]; last.Application != "My account" {
		t.Errorf("before the new password, the report has the row %+v", last)
	}
	if form.Browser.HasSSOSession(site.ChatClient) {
		t.Error("an expired password opens a session")
	}
	token := form.Submit("/password", site.PasswordChange).RequireTokens(site.ChatClient)
	authTime, _ := token.Claims["auth_time"].(float64)
	isInTime := began <= int64(authTime) && int64(authTime) <= time.Now().Unix()
	if fmt.Sprint(token.Claims["amr"]) != "[pwd otp mfa]" || !isInTime {
		t.Errorf("the claims are %v", token.Claims)
	}
	rows := s.ListSignInRows()[len(earlierRows):]
	if len(rows) != 1 || !strings.Contains(site.RedirectURI, "//"+rows[0].Application+"/") || rows[0].Factor != "code" {
		t.Errorf("the report's rows are %+v", rows)
	}

	if !form.Browser.HasSSOSession(site.TicketsClient) || len(s.ReadAccount("ann").Sessions) != 1 {
		t.Errorf("only the session that has set the password must go on: %+v", s.ReadAccount("ann").Sessions)
	}
	thiefsForm.Submit("/password", site.PasswordChange).RequireText("Please begin again")
	if _, exitCode := s.ExportLog().CheckTokens(token.ID); exitCode != 0 {
		t.Errorf("the auditor's check of the token ends with %d", exitCode)
	}

	site.AwaitNextSecond(t, time.Now())
	s.Directory.SetPassword("ann", "Another password 7")
	if form.Browser.HasSSOSession(site.ChatClient) {
		t.Error("the session outlasts the next password")
	}
}

func TestExpiredPasswordOpensNoMoreThanAnOrdinarySignIn(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{
		People:     []string{"ann", "bob", "cara", "dora", "emma"},
		PortalKeys: "change_expired_passwords = true",
		PortalTables: func(*rig.Directory) string {
			return site.RuledClientTable(site.PayrollClient, "require_passkey = true")
		},
	})
	expireAndOpenPayroll := func(login string) *site.Page {
		s.Directory.ExpirePassword(login)
		return s.NewBrowser().Authorise(site.PayrollClient).EnterSSOPassword(login)
	}
	change := func(form *site.Page) *site.Page { return form.Submit("/password", site.PasswordChange) }

	// An application that needs a passkey.
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	change(expireAndOpenPayroll("ann").EnterCode(app.NextCode())).RequireText("You need a passkey")
	app, _ = s.EnrolApp(s.InviteWithID("bob"))
	key := s.SignInWithCode("bob", app.NextCode()).AddPasskey()
	change(expireAndOpenPayroll("bob").UsePasskey(key)).RequireText("Your passkey is too new")
	key, _ = s.EnrolPasskey(s.InviteWithID("cara"))
	change(expireAndOpenPayroll("cara").UsePasskey(key)).RequireTokens(site.PayrollClient)

	// Neither the app's signature nor a trusted browser gets the form.
	phone := s.InviteOwnApp("dora", true)
	phone.Browser.Authorise(site.ChatClient).EnterSSOPassword("dora").RequireName("device-step")
	laptop := s.NewBrowser()
	laptop.TicksTrust = true
	laptop.EnterPassword("dora").EnterCode(phone.Offline.NextCode()).RequireName("account")
	s.Directory.ExpirePassword("dora")
	for _, b := range []*site.Browser{phone.Browser, laptop} {
		for _, demand := range []site.Fields{{}, {"prompt": "login"}, {"max_age": "0"}, {"acr_values": "possession"}} {
			b.Authorise(site.ChatClient, demand).EnterSSOPassword("dora").RequireName("step").Submit("/step/cancel", nil)
		}
	}

	// A temporary pass signs in, and is no step-up.
	s.EnrolApp(s.InviteWithID("emma"))
	pass := s.IssuePass("emma")
	s.Directory.ExpirePassword("emma")
	home := change(s.NewBrowser().EnterPassword("emma").EnterCode(pass[0])).RequireName("account")
	home.Browser.ChangeAccount(site.Fields{"do": "add-app"}).RequireName("step")
}

func TestExpiredPasswordCostsOneMoreCodeIfItsSessionHasEnded(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{PortalKeys: "change_expired_passwords = true"})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	s.Directory.ExpirePassword("ann")
	form := s.OpenChat("ann").EnterCode(app.NextCode())

	s.RequireDone(s.Frontend.EndSession(t.Context(), "ann", s.ReadAccount("ann").Sessions[0].ID))

	step := form.Submit("/password", site.PasswordChange).RequireName("step").RequireText("Your password is changed")
	step.EnterCode(app.NextCode()).RequireTokens(site.ChatClient)
}

func TestWaivedPersonWithAnExpiredPasswordEnrolsAndGetsIn(t *testing.T) {
	t.Parallel()
	smtp := rig.StartMailServer(t)
	s := site.StartWithRules(t, site.Config{
		PortalKeys:   "change_expired_passwords = true",
		PortalTables: func(*rig.Directory) string { return smtp.Table(smtp.SMTPS) },
	})
	s.InviteWithID("ann")
	s.WaiveAll(site.ChatClient)
	s.Directory.DemandNewPassword("ann")

	s.NewBrowser().EnterPassword("ann").RequireName("waiver").RequireText("Your password has expired")
	offer := s.OpenChat("ann").RequireText("Your password has expired")
	if offer.HasForm("/waiver", site.EnrolLater) {
		t.Error("the waiver takes an expired password")
	}

	offer.Submit("/waiver", site.Fields{"do": "enrol"}).RequireText("on its way to your mailbox")
	app, _ := s.EnrolApp(smtp.Got(1, "ann@mail.example", "set up two-factor").Link())
	s.OpenChat("ann").EnterCode(app.NextCode()).Submit("/password", site.PasswordChange).RequireTokens(site.ChatClient)
}
