package journeys

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// askAboutInvitation returns what the script of an invitation's page is told.
func askAboutInvitation(s *site.Site, link string) string {
	b := s.NewBrowser()
	form, _ := b.Get("/invitation").FindForm("/invitation", nil)
	return b.Post("/invitation/state", form.FillIn(site.Fields{"link": link, "outlook": "yes"})).HTML
}

func TestPeopleWhoFollowTheirInvitationPassEachGateway(t *testing.T) {
	t.Parallel()
	gateways := []struct{ settings, says, typed string }{
		{"accepts = ['password_and_code']", "Type your password and then your code", "{password}{code}"},
		{"accepts = ['password_and_code']\ncode_digits = 8", "Type your password, a comma", "{password},{code}"},
		{"accepts = ['challenge']", "Type your password as usual", "{password}"},
		{"accepts = ['code']", "Type your code by itself", "{code}"},
		{"accepts = ['app_password']", "Type an app password", "{app password}"},
	}
	smtp := rig.StartMailServer(t)
	tables := smtp.Table(smtp.SMTPS)
	var settings []string
	for i, gateway := range gateways {
		tables += fmt.Sprintf("\n[[gateways]]\nservice = 'g%d'\n%s\n", i+1, gateway.settings)
		settings = append(settings, gateway.settings)
	}
	secret := "whsec_" + base64.StdEncoding.EncodeToString([]byte(rig.Secret))
	s := site.StartWithRules(t, site.Config{
		PortalKeys:   fmt.Sprintf("webhook_secret_file = %q", rig.Write(t, t.TempDir()+"/webhook.secret", secret)),
		PortalTables: func(*rig.Directory) string { return tables },
	})
	webhook := wire.Webhook{URL: s.PortalURL + "/notices", Secret: wire.NewSecret(secret)}
	_, err := s.Operator.PutWebhook(t.Context(), site.Tenant, "frontend", webhook)
	rig.Check(t, err)
	s.StartGateways(s.LDAPTable(), settings...)

	s.WaiveAll("g1") // as in a new company: the date is set, and there are no accounts to list yet
	s.NewSynchroniser(s.LDAPTable() + tables).RunOnce()
	end := s.Policy.EnrolUntil
	s.WaiveAll("g1")
	s.ChangePolicy(func(p *wire.Policy) { p.EnrolUntil = end })

	invitation := smtp.Got(1, "ann@mail.example", "")
	t.Log(invitation.Body)
	told := map[string]string{"invitation": invitation.Body, "invitation's page": askAboutInvitation(s, invitation.Link())}
	deadline := (*texts.Catalog)(nil).Choose().FormatValue(end)
	for where, text := range told {
		if !strings.Contains(text, deadline) {
			t.Errorf("the %s lacks the deadline %s:\n%s", where, deadline, text)
		}
	}
	forged := strings.Replace(invitation.Link(), "account=ann", "account=bob", 1)
	if got := askAboutInvitation(s, forged); strings.TrimSpace(got) != `{"over":true}` {
		t.Errorf("a stranger is told %s", got)
	}

	qrCode := s.NewBrowser().OpenLink(invitation.Link())
	app := qrCode.ScanSeed()
	told["last page"] = qrCode.EnterFirstCode(app).Submit("/backup-codes", nil).Reload().Text()
	told["last mail"] = smtp.Got(1, "ann@mail.example", "is set up").Body
	made := s.SignInWithCode("ann", app.NextCode()).ChangeAccount(site.Fields{"do": "add-app-password", "name": "Wi-Fi"})

	for i, gateway := range gateways {
		for where, text := range told {
			if !strings.Contains(text, fmt.Sprintf("At g%d: %s", i+1, gateway.says)) {
				t.Errorf("the %s lacks %q:\n%s", where, gateway.says, text)
			}
		}
		code := app.NextCode()
		fill := strings.NewReplacer("{password}", rig.Password, "{code}", code, "{app password}", made.ReadAppPassword())
		reply := s.AskGateway(i+1, "ann", fill.Replace(gateway.typed))
		if reply.IsChallenge() {
			reply = reply.EnterCode(code)
		}
		if !reply.IsAccept() {
			t.Errorf("whoever follows %q gets %v", gateway.says, reply)
		}
	}
}

func TestEnrolmentOnTheWayToAnApplicationNamesTheGateways(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{PortalKeys: site.GatewaysWithChallenge, EnrolWithPassword: true, NeedsCode: true})
	s.InviteWithID("ann")
	s.WaiveAll(site.ChatClient)

	qrCode := s.NewBrowser().Authorise(site.ChatClient).EnterSSOPassword("ann").Submit("/waiver", site.Fields{"do": "enrol"})
	qrCode.EnterFirstCode(qrCode.ScanSeed()).RequireText("At vpn: Type your password as usual")
}

func TestInvitationFollowsRulesAndDirectoryGroups(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{PortalKeys: site.GatewaysWithChallenge, PortalTables: func(d *rig.Directory) string {
		d.AddGroup("Sales", "ann")
		return ""
	}})
	s.NameGroups("Sales")
	ofAnn, ofBob := s.InviteWithID("ann"), s.InviteWithID("bob")
	usual := askAboutInvitation(s, ofBob)

	vpn, office, passkey := []string{"vpn"}, []string{"10.0.0.0/8"}, []string{wire.MethodPasskey}
	for _, c := range []struct {
		rule       wire.Rule
		has, lacks string
	}{
		{wire.Rule{Deny: true}, "keeps you from signing in", "At "},
		{wire.Rule{Deny: true, ReportOnly: true}, "At vpn", "The rule"},
		{wire.Rule{Deny: true, Applications: vpn}, "At wifi", "vpn"},
		{wire.Rule{Deny: true, ExceptNetworks: office}, "", "The rule"}, // the portal lets them in from the office
		{wire.Rule{Methods: passkey, Applications: vpn}, "no second factor that works at vpn", "At vpn"},
		{wire.Rule{Methods: passkey, Applications: []string{site.ChatClient}}, "demands a passkey", "no second factor"},
		{wire.Rule{Methods: []string{wire.MethodOTP}}, "At wifi", "app password"},
	} {
		c.rule.Name, c.rule.Groups = "sales", []string{"Sales"}
		s.SetRules(c.rule)
		if got := askAboutInvitation(s, ofAnn); !strings.Contains(got, c.has) || strings.Contains(got, c.lacks) {
			t.Errorf("with %+v, a member is told %s", c.rule, got)
		}
		if got := askAboutInvitation(s, ofBob); got != usual {
			t.Errorf("with %+v, somebody else is told %s", c.rule, got)
		}
	}

	s.ChangePolicy(func(p *wire.Policy) { p.AllowAppPasswords = false })
	if got := askAboutInvitation(s, ofBob); strings.Contains(got, "app password") {
		t.Errorf("without app passwords, people are told %s", got)
	}
	s.ChangePolicy(func(p *wire.Policy) { p.PasskeyRequired = true })
	if got := askAboutInvitation(s, ofBob); strings.Contains(got, "code") {
		t.Errorf("without codes, people are told %s", got)
	}
}

func TestInvitationNamesAGatewayOnlyToItsAllowedGroups(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{PortalTables: func(d *rig.Directory) string {
		const gateway = "[[gateways]]\nservice = 'switches'\naccepts = ['code']\nallowed_groups = [%q]\n"
		return fmt.Sprintf(gateway, d.AddGroup("Network", "ann"))
	}})

	for name, isMember := range map[string]bool{"ann": true, "bob": false} {
		if got := askAboutInvitation(s, s.InviteWithID(name)); strings.Contains(got, "switches") != isMember {
			t.Errorf("%s is told %s", name, got)
		}
	}
}

func TestEnrolmentOfOnlyAPasskeyAsksForAnAppIfAGatewayNeedsOne(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{PortalKeys: site.GatewaysWithChallenge})
	key := site.NewPasskey()

	codes := s.NewBrowser().OpenLinkForPasskey(s.InviteWithID("ann")).CreatePasskey(key).UsePasskey(key)
	codes.Submit("/backup-codes", nil).RequireText("One more step").RequireText("put a comma before it")
	if again := codes.Submit("/backup-codes", nil); again.Shows("At vpn") {
		t.Errorf("a browser without an enrolment learns of the gateways: %v", again)
	}
}

func TestEnrolmentWithAnExpiredPasswordAsksForANewOne(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{PortalKeys: "change_expired_passwords = true"})
	enrol := func(login, wantText string) {
		qrCode := s.NewBrowser().OpenLink(s.InviteWithID(login))
		qrCode.EnterFirstCode(qrCode.ScanSeed()).Submit("/backup-codes", nil).RequireText(wantText)
	}

	s.Directory.Add("fay")
	enrol("fay", "You are all set")

	s.Directory.Add("gus")
	s.Directory.DemandNewPassword("gus")
	enrol("gus", "One more step: change your password")

	s.Directory.ExpirePassword("ann")
	enrol("ann", "Sign in to “My account” with your old one")
}
