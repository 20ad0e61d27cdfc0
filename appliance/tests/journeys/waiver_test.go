package journeys

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/report"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestWaivedSignInServesOneApplicationOnce(t *testing.T) {
	t.Parallel()
	smtp := rig.StartMailServer(t)
	s := site.StartWithRules(t, site.Config{PortalTables: func(*rig.Directory) string { return smtp.Table(smtp.SMTPS) }})
	s.InviteWithID("ann")
	s.WaiveAll(site.ChatClient, site.OIDCClientID)

	b := s.NewBrowser()
	offer := b.Authorise(site.ChatClient).EnterSSOPassword("ann").RequireText("You have 10 days left")
	got := offer.Submit("/waiver", site.EnrolLater).RequireTokens(site.ChatClient)
	if c := got.Claims; fmt.Sprint(c["amr"]) != "[pwd]" || c["acr"] != nil ||
		c["strongroom_method"] != wire.Waived || c["sub"] != s.Directory.ID("ann") {
		t.Errorf("the token has %v", c)
	}
	if answer := s.AskUserinfo(got.Access); answer.Status != http.StatusOK {
		t.Errorf("userinfo: %v", answer)
	}
	requireLogged(s, "waived", "service chat")
	requireLogged(s, "done", "method waived")
	isWaived := func(p *site.Page) bool { return p.HasForm("/waiver", site.EnrolLater) || p.ReadRedirect().Has("code") }
	for what, opens := range map[string]bool{
		"a second token":      offer.Submit("/waiver", site.EnrolLater).GivesToken(site.ChatClient),
		"single sign-on":      b.HasSSOSession(site.ChatClient),
		"My account":          isWaived(b.EnterPassword("ann")) || b.IsSignedIn(),
		"another application": isWaived(b.Authorise(site.TicketsClient).EnterSSOPassword("ann")),
		"a request for a second factor": isWaived(b.Authorise(site.ChatClient, site.Fields{"acr_values": "possession"}).
			EnterSSOPassword("ann")),
		"a client without ask_password": isWaived(b.OpenPrompt("ann")),
		"a step-up or a browser":        len(s.ReadAccount("ann").SignIns)+len(s.ReadAccount("ann").Credentials) > 0,
	} {
		if opens {
			t.Errorf("the waiver gives %s", what)
		}
	}
	const complaint = `"wiki", which can't waive the second factor`
	if _, err := s.CheckConnector(connect.Portal); !strings.Contains(fmt.Sprint(err), complaint) {
		t.Errorf("the check says %v", err)
	}
	r, err := report.Read(t.Context(), s.Node.NewClient("tenant/"+site.Tenant+"/helpdesk/hal"),
		report.Options{Now: time.Now(), UnusedDays: 30})
	rig.Check(t, err)
	if relying := r.ListPeople(report.Waived); len(relying) != 1 || relying[0].UsedAt.IsZero() {
		t.Errorf("the report lists %+v", relying)
	}

	offer = b.Authorise(site.ChatClient).EnterSSOPassword("ann")
	unredeemed := offer.Submit("/waiver", site.Fields{"do": "enrol"}).
		RequireText("on its way to your mailbox").Submit("/waiver", site.EnrolLater)
	offer.Submit("/waiver", site.Fields{"do": "enrol"}).RequireText("it still works")
	s.EnrolApp(smtp.Got(1, "ann@mail.example", "").Link())
	if unredeemed.GivesToken(site.ChatClient) || s.AskUserinfo(got.Access).Status == http.StatusOK {
		t.Error("a waived sign-in outlasts the first factor")
	}
	b.Authorise(site.ChatClient).EnterSSOPassword("ann").RequireName("step")
}

func TestWaiverEnrolsAtOnceOnlyWithEnrolWithPassword(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{EnrolWithPassword: true, Language: "de"})
	s.InviteWithID("ann")
	s.WaiveAll(site.ChatClient)
	p := s.NewBrowser().Authorise(site.ChatClient).EnterSSOPassword("ann").Submit("/waiver", site.Fields{"do": "enrol"})
	if !site.IsEnrolment(p) {
		t.Errorf("the offer leads to %v", p)
	}
	s.SetRules(wire.Rule{Name: "closed", Deny: true})
	s.NewBrowser().EnterPassword("bob").RequireName("note")
}

func TestWaiverEnds(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	for i, c := range []struct {
		by    string
		event func(name string)
	}{
		{"a first factor", func(name string) { s.EnrolApp(s.Invite(name)) }},
		{"a suspension", s.SuspendAccount},
		{"a reset, also with a new list", func(name string) { s.ResetAccount(name); s.WaiveAll("vpn", "wifi", site.ChatClient) }},
		{"a deletion", func(name string) { s.RequireDone(s.Frontend.DeleteAccount(t.Context(), name)); s.InviteWithID(name) }},
		{"a newcomer with the name", func(name string) { s.Directory.Delete(name); s.Directory.Add(name) }},
		{"a rule with methods", func(string) { s.SetRules(wire.Rule{Name: "apps", Methods: []string{wire.MethodOTP}}) }},
		{"an operator", func(string) { s.ChangePolicy(func(p *wire.Policy) { p.EnrolUntil = time.Time{} }) }},
		{"its date", func(string) { s.Clock.Advance(10 * site.Day) }},
	} {
		name := fmt.Sprint("person", i)
		s.Directory.Add(name)
		s.InviteWithID(name)
		s.Policy.Rules = nil
		s.WaiveAll("vpn", "wifi", site.ChatClient)
		if reply := s.JoinWiFi(name, rig.Password); !reply.IsAccept() || !strings.Contains(reply.Message, "Days left: 10") {
			t.Fatalf("before %s: %v", c.by, reply)
		}
		withCode := s.NewBrowser().Authorise(site.ChatClient).EnterSSOPassword(name).Submit("/waiver", site.EnrolLater)
		if c.event(name); s.BeginVPN(name).IsAccept() ||
			s.JoinWiFi(name, rig.Password).IsAccept() || withCode.GivesToken(site.ChatClient) {
			t.Errorf("the waiver outlasts %s", c.by)
		}
	}
}

func TestWaiverListsNoSuspendedAccount(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	s.InviteWithID("ann")
	s.InviteWithID("bob")
	s.SuspendAccount("bob")
	if s.WaiveAll("vpn"); len(s.Policy.EnrolAccounts) != 1 || !s.BeginVPN("ann").IsAccept() {
		t.Errorf("operators sign %q, and it must be ann alone", s.Policy.EnrolAccounts)
	}
}

func TestWaiverCoversNoOtherSpellingAndNoUncheckedPassword(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{People: []string{"ann", "bob", "cara", "dora", "eve", "finn", "gus"}})
	s.EnrolApp(s.InviteWithID("ann"))
	s.EnrolApp(s.Invite(`acme\bob`))
	for _, name := range []string{"bob", "cara", "dora", "gus"} {
		s.InviteWithID(name)
	}
	s.WaiveAll("vpn", "g1", "g2", "g3")
	s.EnrolApp(s.Invite("cara@mail.example"))
	s.EnrolApp(s.Invite(`ACME\gus`))
	s.InviteWithID("eve") // after the list; and finn has no account
	for _, name := range []string{"ANN", "ａnn", "ann@mail.example", "bob", "cara", "eve", "finn", "gus"} {
		if s.BeginVPN(name).IsAccept() {
			t.Errorf("%s is waived", name)
		}
	}
	ctx := client.WithRules(t.Context(), s.ReadAccount("dora").RulesVersion)
	answer, err := s.Frontend.Verify(ctx, "dora", wire.Verification{
		Waiver: &wire.WaiverRequest{Application: "vpn", Person: s.Directory.ID("ann")},
	})
	if err != nil || answer.Outcome != wire.Wrong {
		t.Errorf("another person's password gets %+v, %v", answer, err)
	}

	const endsLikeACode = "Summer-123456"
	s.Directory.SetPassword("dora", endsLikeACode)
	s.Directory.DemandNewPassword("dora")
	s.StartGateways(s.LDAPTable(), "", "accepts = ['code']", "accepts = ['code']\ngateway_checks_password = true")
	s.AskGateway(1, "dora", "wrong") // after which the new server surely knows the waiver
	if reply := s.AskGateway(1, "dora", endsLikeACode); reply.IsAccept() || !strings.Contains(reply.Message, "new password") {
		t.Errorf("a password that must be changed gets %v", reply)
	}
	s.Directory.Set("dora", "pwdReset")
	got := []bool{
		s.AskGateway(1, "dora", endsLikeACode).IsAccept(), s.AskGateway(1, "dora", "wrong").IsAccept(),
		s.AskGateway(2, "dora", "000000").IsAccept(), s.AskGateway(3, "dora", "000000").IsAccept(),
	}
	if fmt.Sprint(got) != "[true false false true]" {
		t.Errorf("the gateways accept %v", got)
	}
}

func TestPolicyNamesWhatIsWrongWithRulesAndWaivers(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	s.WaiveAll("vpn")
	for says, change := range map[string]func(*wire.Policy){
		"90 days":             func(p *wire.Policy) { p.EnrolUntil = time.Now().Add(91 * site.Day) },
		"needs managed":       func(p *wire.Policy) { p.Managed = false },
		"fold_names":          func(p *wire.Policy) { p.FoldNames = false },
		"my-account":          func(p *wire.Policy) { p.EnrolApplications = []string{wire.MyAccount} },
		"not its name":        func(p *wire.Policy) { p.EnrolAccounts = []string{"ann"} },
		"objectGUID":          func(p *wire.Policy) { p.Groups = map[string]string{"Admins": rig.Admins} },
		"in the table groups": func(p *wire.Policy) { p.Rules = []wire.Rule{{Name: "a", Groups: []string{"Admins"}}} },
		"a name of its own":   func(p *wire.Policy) { p.Rules = []wire.Rule{{Name: "a"}, {Name: "a"}} },
		"behind its mask":     func(p *wire.Policy) { p.Rules = []wire.Rule{{Name: "a", Networks: []string{"10.0.0.1/8"}}} },
		"an empty list":       func(p *wire.Policy) { p.Rules = []wire.Rule{{Name: "a", Methods: []string{}}} },
	} {
		policy := s.Policy
		change(&policy)
		if _, err := s.Operator.PutPolicy(t.Context(), site.Tenant, policy); !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("want %q, got %v", says, err)
		}
	}
}

func TestWaivedTokenIsShortAndNeverComesBack(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{PortalTables: func(*rig.Directory) string {
		return site.RuledClientTable("long", "token_minutes = 480")
	}})
	s.InviteWithID("ann")
	s.WaiveAll("long")
	for i, change := range []func(*wire.Policy){
		func(p *wire.Policy) { p.PasskeyRequired = true },
		func(p *wire.Policy) { p.EnrolUntil = time.Time{} },
		func(p *wire.Policy) { p.EnrolAccounts = nil },
	} {
		got := s.NewBrowser().Authorise("long").EnterSSOPassword("ann").Submit("/waiver", site.EnrolLater).RequireTokens("long")
		if life := got.Claims["exp"].(float64) - got.Claims["iat"].(float64); life != 300 {
			t.Errorf("the token lasts %v seconds", life)
		}
		if s.TightenPolicyBriefly(change); s.AskUserinfo(got.Access).Status != http.StatusUnauthorized {
			t.Errorf("the token works again after change %d", i)
		}
	}
}

func TestRADIUSRequestBindsOnce(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	link := s.InviteWithID("ann")
	ofBob, _ := s.EnrolApp(s.InviteWithID("bob"))
	expect := func(name, typed string, opens bool) {
		t.Helper()
		var reply site.RADIUSReply
		log := s.Directory.RecordOperations(func() { reply = s.JoinWiFi(name, typed) })
		binds := strings.Count(log, fmt.Sprintf("BIND dn=%q method", s.Directory.DN(name)))
		if binds != 1 || reply.IsAccept() != opens {
			t.Errorf("%d binds, and %v", binds, reply)
		}
	}

	s.WaiveAll("wifi")
	expect("ann", "wrong123456", false) // before the server knows the waiver
	expect("ann", "wrong123456", false)
	expect("ann", "wrong,123456", false)
	expect("ann", rig.Password, true)

	s.SetRules(wire.Rule{Name: "first", RememberDays: new(1)})
	expect("bob", "wrong123456", false)
	s.SetRules(wire.Rule{Name: "second", RememberDays: new(1)})
	expect("bob", rig.Password+ofBob.NextCode(), true)

	ofAnn := s.NewBrowser().OpenLink(link).ScanSeed()
	s.Directory.SetPassword("ann", "Summer123456")
	s.Directory.Set("ann", "pwdReset")
	expect("ann", "Summer123456", true)
	expect("ann", "Summer123456,"+ofAnn.NextCode(), true)
}

func TestWaiverEndsWithAnEnrolmentUnderAnyDomain(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{People: []string{"ann", "bob", "cara"}})
	for _, name := range []string{"ann", "bob", "cara"} {
		s.InviteWithID(name)
	}
	s.WaiveAll("vpn")

	for name, namesake := range map[string]string{"ann": `FORMER\Ann`, "bob": "bob@unrelated.example"} {
		link := s.Invite(namesake)
		if !s.BeginVPN(name).IsAccept() {
			t.Errorf("%s isn't waived before %s enrols", name, namesake)
		}
		s.EnrolApp(link)
		if s.BeginVPN(name).IsAccept() || s.ReadAccount(name).Waiver != nil {
			t.Errorf("%s is waived after %s has enrolled", name, namesake)
		}

		ctx := client.WithRules(t.Context(), s.ReadAccount(name).RulesVersion)
		request := wire.Verification{Waiver: &wire.WaiverRequest{Application: "vpn", Person: s.Directory.ID(name)}}
		_, err := s.Frontend.Verify(ctx, name, request)
		requireProblemNamed(t, err, "not-eligible")
	}
	if !s.BeginVPN("cara").IsAccept() {
		t.Error("the enrolments of others have ended cara's waiver")
	}

	list, err := s.Frontend.ListAccounts(t.Context(), wire.AccountQuery{}) // which the report on people reads
	rig.Check(t, err)
	for _, row := range list.Accounts {
		if (row.Waiver != nil) != (row.Account == "cara") {
			t.Errorf("the list has the waiver %v for %s", row.Waiver, row.Account)
		}
	}

	list, err = s.Frontend.ListAccounts(t.Context(), wire.AccountQuery{Only: wire.OnlyWaived})
	rig.Check(t, err)
	if len(list.Accounts) != 1 || list.Accounts[0].Account != "cara" {
		t.Errorf("the waived accounts are %+v, want only cara", list.Accounts)
	}
}

func TestWaiverEndsWithLeavingTheDirectoryGroup(t *testing.T) {
	t.Parallel()
	const enrolGroup = "enrol_group = 'cn=Staff,ou=groups,dc=acme,dc=example'\n"
	s := site.StartWithRules(t, site.Config{PortalKeys: enrolGroup})
	s.Directory.AddGroup("Sales", "ann")
	s.Directory.AddGroup("Staff", "Sales", "bob")
	s.InviteWithID("ann")
	s.WaiveAll("g1", site.ChatClient)
	s.StartGateways(enrolGroup+s.LDAPTable(), "")
	expectWaived := func(when string, want bool) {
		t.Helper()
		atGateway := s.AskGateway(1, "ann", rig.Password).IsAccept()
		atPortal := s.NewBrowser().Authorise(site.ChatClient).EnterSSOPassword("ann").HasForm("/waiver", site.EnrolLater)
		if atGateway != want || atPortal != want {
			t.Errorf("%s, she is waived at the gateway: %v, and at the portal: %v", when, atGateway, atPortal)
		}
	}

	expectWaived("in a nested group", true)
	s.Directory.RemoveMember("Sales", "ann")
	expectWaived("after leaving", false)
	s.Directory.SetPrimaryGroup("ann", "Staff")
	expectWaived("with it as her primary group", true)
}
