package audit

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestEachAdmissionHasOneRow(t *testing.T) {
	t.Parallel()
	s := site.StartWithNamedClients(t)
	app, backupCodes := s.EnrolApp(s.InviteWithID("ann"))
	s.SignInWithCode("ann", app.NextCode()).AddPhone(site.AnnsNumber)
	key, _ := s.EnrolPasskey(s.InviteWithID("bob"))
	w := s.WatchRows()

	b := s.NewBrowser()
	b.TicksTrust = true
	b.Authorise(site.ChatClient).EnterSSOPassword("ann").EnterCode(app.NextCode()).RequireTokens(site.ChatClient)
	w.NameCredentials("ann")
	w.ExpectNewRows("admitted code at Chat Norway with authenticator")
	b.Authorise(site.TicketsClient).RequireTokens(site.TicketsClient)
	w.ExpectNewRows("admitted code at Payroll Norway with authenticator (session)")

	// A thief has the browser's cookies.
	b.Address = site.AddressInPeru
	b.Authorise(site.ChatClient).RequireTokens(site.ChatClient)
	w.ExpectNewRows("admitted code at Chat Peru with authenticator (session)")
	b.Restart()
	b.Authorise(site.ChatClient).EnterSSOPassword("ann").RequireTokens(site.ChatClient)
	w.ExpectNewRows("admitted browser at Chat Peru with browser")

	for channel, factor := range map[string]string{"text": "sms", "voice": "tel"} {
		prompt := s.OpenChat("ann")
		code := s.ReceiveCode(site.AnnsNumber, func() { prompt.Submit("/step/send", site.Fields{"channel": channel}) })
		prompt.EnterCode(code).RequireTokens(site.ChatClient)
		w.ExpectNewRows("admitted " + factor + " at Chat Norway with phone")
	}
	s.OpenChat("ann").EnterCode(backupCodes[0]).RequireTokens(site.ChatClient)
	w.ExpectNewRows("admitted backup_code at Chat Norway with backup_codes")
	pass := s.IssuePass("ann")
	s.OpenChat("ann").EnterCode(pass[0]).RequireTokens(site.ChatClient)
	w.ExpectNewRows("admitted pass at Chat Norway with temporary-pass")
	s.OpenChat("bob").UsePasskey(key).RequireTokens(site.ChatClient)
	w.NameCredentials("bob")
	w.ExpectNewRows("admitted passkey at Chat Norway with passkey")

	s.BeginVPN("ann").EnterCode(app.NextCode())
	typed := rig.Password + "," + app.NextCode()
	s.AskRADIUS(site.RADIUSRequest{Gateway: site.WiFiGateway, Name: "ann", Typed: typed, Address: site.AddressInPeru})
	w.ExpectNewRows("admitted code at vpn with authenticator", "admitted code at wifi Peru with authenticator")

	made := s.SignInWithCode("ann", app.NextCode()).ChangeAccount(site.Fields{"do": "add-app-password", "name": "Wi-Fi"})
	s.JoinWiFi("ann", made.ReadAppPassword())
	w.NameCredentials("ann")
	w.ExpectNewRows("admitted code at My account Norway with authenticator", "admitted app_password at wifi with app_password")

	s.InviteWithID("cara")
	s.WaiveAll(site.ChatClient, "vpn")
	offer := s.OpenChat("cara")
	w.ExpectNewRows()
	offer.Submit("/waiver", site.EnrolLater).GivesToken(site.ChatClient)
	s.BeginVPN("cara")
	w.ExpectNewRows("waived waived at Chat Norway", "waived waived at vpn")
	if answers := w.ExpectReportsToAgree(); !strings.Contains(answers, "without a second factor: 2. Refused: 0.") {
		t.Error(answers)
	}
}

func TestEachAnswerOfADeviceHasOneRow(t *testing.T) {
	t.Parallel()
	s := site.StartWithNamedClients(t)
	phone := s.InviteOwnApp("ann", true)
	w := s.WatchRows()
	w.NameCredentials("ann")

	phone.SignIfAsked(phone.Browser.EnterPassword("ann")).RequireName("account")
	w.ExpectNewRows("admitted device at My account Norway with device")
	challenge := s.BeginVPN("ann")
	challenge.EnterCode(phone.Allow(s.FindNewestSignIn("ann", time.Time{})))
	w.ExpectNewRows("admitted push at vpn with device")

	s.BeginVPN("ann")
	x := s.FindNewestSignIn("ann", time.Time{})
	phone.Deny(x)
	phone.Deny(x)
	w.ExpectNewRows("refused denied at vpn with device")

	s.OpenChat("ann")
	phone.DenyWithReason(s.FindNewestSignIn("ann", time.Time{}), "not_me")
	w.ExpectNewRows("refused not-me at Chat Norway with device")
	if answers := w.ExpectReportsToAgree(); !strings.Contains(answers, "“That Wasn't Me”: 1.") {
		t.Error(answers)
	}
}

func TestEachCodeRefusedForLackOfAPasskeyHasOneRow(t *testing.T) {
	t.Parallel()
	s := site.StartWithNamedClients(t)
	app, backupCodes := s.EnrolApp(s.InviteWithID("ann"))
	first, second := s.OpenChat("ann"), s.OpenChat("ann")
	first.EnterCode(app.ComputeCode(1))
	s.ChangePolicy(func(p *wire.Policy) { p.PasskeyRequired = true })
	w := s.WatchRows()

	first.EnterCode(app.NextCode())
	w.ExpectNewRows("refused refused-by-policy code at Chat")
	second.EnterCode(backupCodes[0])
	w.ExpectNewRows("refused refused-by-policy backup_code at Chat")
	s.JoinWiFi("ann", rig.Password+","+app.NextCode())
	w.ExpectNewRows("refused refused-by-policy code at wifi")

	if failures := s.ReadAccount("ann").Failures; failures != 1 {
		t.Errorf("the account has %d failures, want only that of the wrong code", failures)
	}
}

func TestRuleAgainstCodesIsNamedForAnAccountWithOnlyAPasskey(t *testing.T) {
	t.Parallel()
	s := site.StartWithNamedClients(t)
	s.EnrolPasskey(s.InviteWithID("bob"))
	w := s.WatchRows()
	s.SetRules(wire.Rule{Name: "keys", Applications: []string{"login"}, Methods: []string{wire.MethodPasskey}})

	s.AskPAM(s.LDAPTable(), "bob", "123456")
	w.ExpectNewRows("refused no-method keys at login")
}

func TestEachRefusalOfAConnectorHasOneRow(t *testing.T) {
	t.Parallel()
	s := site.StartWithNamedClients(t)
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	askLemonLDAP := s.StartLemonLDAP(s.LDAPTable())
	w := s.WatchRows()
	w.NameCredentials("ann")

	applications := []string{site.ChatClient, site.TicketsClient, "vpn", "wifi", "sso", "login", "plugin"}
	for reason, rule := range map[string]wire.Rule{
		"refused-by-rule": {Name: "closed", Applications: applications, Deny: true},
		"no-method":       {Name: "keys", Applications: applications, Methods: []string{wire.MethodPasskey}},
	} {
		s.SetRules()
		withCode := s.OpenChat("ann").EnterCode(app.NextCode()).Browser.Authorise(site.TicketsClient)
		w.ExpectNewRows("admitted code at Chat Norway with authenticator")
		s.SetRules(wire.Rule{Name: "trial", Deny: true, ReportOnly: true}, rule)

		withCode.GivesToken(site.TicketsClient)
		refused := "refused refused-by-rule " + rule.Name
		w.ExpectNewRows(refused + " code at Payroll Norway with authenticator (session)")
		if s.JoinWiFi("ann", rig.Password+","+app.NextCode()); rule.Deny {
			w.ExpectNewRows(refused + " at wifi")
		} else {
			w.ExpectNewRows(refused + " code at wifi")
		}

		s.OpenChat("ann")
		s.BeginVPN("ann")
		askLemonLDAP("ann", app.NextCode())
		s.AskPAM(s.LDAPTable(), "ann", app.NextCode())
		if reply := s.BeginPlugin("ann"); reply.IsChallenge() {
			reply.EnterCode(app.NextCode())
		}
		refused = "refused " + reason + " " + rule.Name + " at "
		w.ExpectNewRows(refused+"Chat Norway", refused+"vpn", refused+"sso", refused+"login", refused+"plugin")
	}

	s.SetRules(wire.Rule{Name: "paper", Methods: []string{wire.MethodBackupCode}})
	s.OpenChat("ann").EnterCode(app.NextCode())
	w.ExpectNewRows("refused refused-by-rule paper code at Chat Norway")

	s.SetRules()
	typed := rig.Password + "," + app.NextCode()
	s.JoinWiFi("ann", typed)
	s.JoinWiFi("ann", typed)
	s.OpenChat("ann").EnterCode(app.ComputeCode(1))
	w.ExpectNewRows("admitted code at wifi with authenticator", "refused spent code at wifi with authenticator",
		"refused wrong code at Chat Norway")

	s.SuspendAccount("ann")
	s.JoinWiFi("ann", rig.Password+","+app.NextCode())
	w.ExpectNewRows("refused suspended code at wifi with authenticator")
	s.ResumeAccount("ann")

	s.NewBrowser().Authorise(site.ConsoleClient).EnterSSOPassword("ann")
	s.StartGateways(s.LDAPTable(), fmt.Sprintf("allowed_groups = [%q]", s.Directory.AddGroup("Others", "bob")))
	s.AskGateway(1, "ann", rig.Password+","+app.NextCode())
	w.ExpectNewRows("refused not-in-group at Console Norway", "refused not-in-group at g1")

	s.AskGateway(1, "bob", "a wrong password,123456")
	w.ExpectNewRows()
	s.SuspendAccount("ann")
	s.OpenChat("ann")
	s.OpenChat("cara")
	w.ExpectNewRows("refused suspended at Chat Norway", "refused no-factor at Chat Norway")
	w.ExpectReportsToAgree()
}

func TestCountedAttemptsReachTheLogWithTheirReason(t *testing.T) {
	t.Parallel()
	s := site.StartWithNamedClients(t)
	s.EnrolApp(s.InviteWithID("ann"))
	s.EnrolApp(s.InviteWithID("bob"))
	guess := func(name string, code int) string {
		proof := wire.Verification{Code: wire.NewSecret(fmt.Sprintf("%06d", code))}
		answer, err := s.Frontend.Verify(client.WithService(t.Context(), "VPN, east"), name, proof)
		rig.Check(t, err)
		return answer.Outcome
	}
	for code := 0; guess("ann", code) != wire.Locked; code++ {
	}
	w := s.WatchRows()

	for code := range 13 {
		guess("ann", code)
	}
	for range 3 {
		guess("bob", 1)
	}
	s.UnlockAccount("bob")
	w.ExpectNewRows("refused wrong code at VPN, east", "refused repeated at VPN, east 2 times")

	s.Clock.Advance(11 * time.Minute)
	rig.Eventually(t, func(context.Context) error {
		if len(s.ListSignInRows()) == w.Seen {
			return errors.New("the attempts on the locked account aren't logged")
		}
		return nil
	})
	w.ExpectNewRows("refused locked at VPN, east 13 times")
	if answers := w.ExpectReportsToAgree(); !strings.Contains(answers, "of which 14 on locked accounts") {
		t.Error(answers)
	}

	counts := s.ReadLogEntries(wire.LogQuery{Operation: "count-refusals"})
	for _, e := range counts {
		if e.Actor != "" || strings.Contains(e.Detail, "approved") {
			t.Errorf("the attempts seem to be those of an officer: %+v", e)
		}
	}
	if len(counts) != 2 {
		t.Errorf("the log has %d counts, want one for each account", len(counts))
	}
}
