package journeys

import (
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// expectCheckToSay looks at the warnings and the error of a connector's check. Without an error, that is <nil>.
func expectCheckToSay(s *site.Site, k connect.Connector, want string) {
	s.T.Helper()
	if said := fmt.Sprint(s.CheckConnector(k)); !strings.Contains(said, want) {
		s.T.Errorf("the check of %s lacks %q: %s", k.Name, want, said)
	}
}

// startWatchedGateways is StartGateways, and waits until the server counts so many unreadable groups.
func startWatchedGateways(s *site.Site, table string, unreadable int, gateways ...string) {
	s.T.Helper()
	monitor := rig.FreeAddress(s.T)
	s.StartGateways(fmt.Sprintf("metrics_listen = %q\n%s", monitor, table), gateways...)
	rig.Eventually(s.T, func(ctx context.Context) error {
		page, err := rig.Get(ctx, "http://"+monitor+"/metrics")
		want := fmt.Sprintf(`strongroom_connector_unreadable_groups{connector="radius"} %d`, unreadable)
		if err == nil && !strings.Contains(page, want) {
			err = fmt.Errorf("the metrics lack %s", want)
		}
		return err
	})
}

func TestDirectoryThatHidesMembersLiftsNoRestriction(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	opens := func(gateway int) bool {
		return s.AskGateway(gateway, "ann", rig.Password+","+app.NextCode()).IsAccept()
	}
	dn := s.Directory.AddGroup("Barred", "ann")
	s.Directory.HideMembers("Barred")
	s.Directory.HideMemberOf("ann")
	s.NameGroups("Barred")
	s.SetRules(wire.Rule{Name: "barred", Applications: []string{site.ChatClient, "g1"}, Groups: []string{"Barred"}, Deny: true})
	unreadable := 3
	if s.Directory.Kind == "active-directory" { // where tokenGroups singles the member out
		unreadable = 0
	}
	startWatchedGateways(s, s.LDAPTable(), unreadable, "",
		fmt.Sprintf("groups = [{dn = %q, filter_id = 'restricted'}]", dn),
		fmt.Sprintf("send_groups = {attribute = 'Filter-Id', under = %q, restricting_groups = [%q]}", rig.Groups, dn),
	)

	s.NewBrowser().Authorise(site.ChatClient).EnterSSOPassword("ann").RequireText("barred")
	if opens(1) || opens(2) || opens(3) {
		t.Error("a gateway accepts a hidden member")
	}
	for k, application := range map[*connect.Connector]string{&connect.Portal: site.ChatClient, &connect.RADIUS: "g1"} {
		if _, err := s.CheckConnector(*k); strings.Contains(fmt.Sprint(err), "groups_may_be_empty") != (unreadable > 0) {
			t.Errorf("the check of %s: %v", k.Name, err)
		}
		e, err := s.OpenExplainer(*k).Explain(t.Context(), connect.Question{Name: "ann", Application: application})
		if err != nil || e.GetsIn || !strings.Contains(e.Why, "shows no members of Barred") {
			t.Errorf("the explanation of %s: %+v, %v", k.Name, e, err)
		}
	}

	s.ChangePolicy(func(p *wire.Policy) { p.GroupsMayBeEmpty = []string{"Barred"} })
	expectCheckToSay(s, connect.RADIUS, "<nil>")
	if !opens(1) || !opens(2) || !opens(3) {
		t.Error("groups_may_be_empty doesn't end the refusal")
	}
}

func TestGatewayWithoutKindFindsNestedMembers(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true})
	s.Directory = rig.StartOpenLDAP(t, "overlay memberof")
	s.Directory.Add("ann", "bob", "cara")
	s.Directory.AddGroup("Team", "ann")
	dn := s.Directory.AddGroup("Guests", "Team", "bob")
	s.StartGateways(strings.Replace(s.LDAPTable(), "kind =", "filter = '(cn={name})'\n# kind =", 1),
		fmt.Sprintf("filter_id = 'full'\ngroups = [{dn = %q, filter_id = 'guest', restricts = true}]", dn),
		fmt.Sprintf("filter_id = 'full'\ngroups = [{dn = %q, filter_id = 'guest'}]", dn),
		fmt.Sprintf("send_groups = {attribute = 'Filter-Id', under = %q, restricting_groups = [%q]}", rig.Groups, dn),
		fmt.Sprintf("groups = [{dn = %q, filter_id = 'admin', restricts = false}]", dn),
	)

	for name, answers := range map[string][]string{
		"ann":  {"guest", "guest", "Guests", "admin"},
		"bob":  {"guest", "guest", "Guests", "admin"},
		"cara": {"full", "full", "", ""},
	} {
		app, _ := s.EnrolApp(s.Invite(name))
		for i, want := range answers {
			got := "rejected"
			if reply := s.AskGateway(i+1, name, rig.Password+","+app.NextCode()); reply.IsAccept() {
				got = reply.Filter
			}
			if got != want {
				t.Errorf("%s at gateway %d: got %q, want %q", name, i+1, got, want)
			}
		}
	}
}

func TestRulesOfMyAccountHoldForChangesInsideASignIn(t *testing.T) {
	t.Parallel()
	const inside, outside = "10.1.2.3", "198.51.100.7"
	smtp := rig.StartMailServer(t)
	s := site.Start(t, site.Config{
		Company: true, People: []string{"ann", "bob", "cara"}, EnrolWithPassword: true,
		PortalKeys: "change_expired_passwords = true", Policy: func(p *wire.Policy) { p.FoldNames = true },
		PortalTables: func(*rig.Directory) string { // it goes on with the wiki's table
			return "allow_enrolment = true\n" + site.RuledClientTable(site.ChatClient, "") + smtp.Table(smtp.SMTPS)
		},
	})
	browseFrom := func(address string) *site.Browser {
		b := s.NewBrowser()
		b.Address = address
		return b
	}
	signIn := func(address, name string) *site.Page {
		return browseFrom(address).Authorise(site.ChatClient).EnterSSOPassword(name)
	}
	myAccount := []string{wire.MyAccount}
	s.SetRules(
		wire.Rule{Name: "office-only", Applications: myAccount, ExceptNetworks: []string{"10.0.0.0/8"}, Deny: true},
		wire.Rule{Name: "forget", RememberDays: new(1)},
	)

	// A newcomer.
	signIn(outside, "ann").RequireText("office-only").RequireText("set up a second factor")
	browseFrom(outside).OpenPrompt("ann").RequireText("office-only")
	question := connect.Question{Name: "ann", Application: site.ChatClient, Address: netip.MustParseAddr(outside)}
	e, err := s.OpenExplainer(connect.Portal).Explain(t.Context(), question)
	if err != nil || e.GetsIn || !strings.Contains(e.AccountChanges, "office-only") {
		t.Errorf("the explanation: %+v, %v", e, err)
	}
	question.Address = netip.MustParseAddr(inside)
	for _, question.Application = range []string{site.ChatClient, wire.MyAccount} {
		e, err = s.OpenExplainer(connect.Portal).Explain(t.Context(), question)
		if err != nil || !e.GetsIn || !strings.Contains(e.Why, "can enrol") {
			t.Errorf("the explanation in the office: %+v, %v", e, err)
		}
	}
	if p := signIn(inside, "ann"); !site.IsEnrolment(p) {
		t.Errorf("a newcomer in the office gets %v", p)
	}

	// Somebody who is waived.
	s.InviteWithID("cara")
	s.WaiveAll(site.ChatClient)
	enrolNow := site.Fields{"do": "enrol"}
	if p := signIn(outside, "cara"); p.HasForm("/waiver", enrolNow) ||
		!p.Submit("/waiver", site.EnrolLater).GivesToken(site.ChatClient) {
		t.Errorf("a waived person outside must get in, and no offer to enrol: %v", p)
	}
	offer := signIn(inside, "cara")
	offer.Browser.Address = outside
	offer.Submit("/waiver", enrolNow).RequireText("office-only")

	// An expired password.
	app, _ := s.EnrolApp(s.InviteWithID("bob"))
	s.Directory.ExpirePassword("bob")
	change := site.Fields{"password": rig.Password, "new": "another password", "again": "another password"}
	signIn(outside, "bob").RequireText("office-only")
	form := signIn(inside, "bob").EnterCode(app.NextCode()).RequireName("new-password")
	form.Browser.Address = outside
	form.Submit("/password", change).RequireText("office-only")

	s.SetRules(wire.Rule{Name: "keys", Applications: myAccount, Methods: []string{wire.MethodPasskey}})
	signIn(inside, "bob").RequireName("note")
	form.Submit("/password", change).RequireText("Please begin again")
	s.SetRules()
	form.Submit("/password", change).RequireTokens(site.ChatClient)
}

// describePAM writes the configuration that the returned connector's check and explainer read.
func describePAM(s *site.Site, table string) connect.Connector {
	k, credentials := connect.DescribePAM("login"), s.Node.IssueCredentials("tenant/"+site.Tenant+"/verifier/pam")
	s.ConnectorDirs[k.Name] = s.T.TempDir()
	rig.Write(s.T, s.FindConfig(k), fmt.Sprintf("nodes = [%q]\ncredentials = %q\n%s", s.Node.Address, credentials, table))
	return k
}

func TestRulesHoldAtPAMPrivacyIDEAAndLemonLDAP(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	s.Directory.AddGroup("Own", "ann")
	s.Directory.AddGroup("Other", "bob")
	s.NameGroups("Own", "Other")
	ways := []struct {
		connector connect.Connector
		service   string
		opens     func(name, code string) bool
	}{
		{connect.LemonLDAP, "sso", s.StartLemonLDAP(s.LDAPTable())},
		{describePAM(s, s.LDAPTable()), "login", func(name, code string) bool {
			return s.AskPAM(s.LDAPTable(), name, code) == "accepted"
		}},
		{connect.PrivacyIDEA, "plugin", func(name, code string) bool {
			reply := s.BeginPlugin(name)
			// A denied person is treated as a name without an account, and some of those seem to have only a passkey.
			seemsPasskeyOnly := s.Policy.Rules[0].Deny && strings.HasPrefix(reply.Detail.Message, "Only a passkey")
			if !reply.IsChallenge() && !seemsPasskeyOnly {
				t.Errorf("the rule %s tells %s from a name without an account", s.Policy.Rules[0].Name, name)
			}
			return reply.IsChallenge() && reply.EnterCode(code).IsAccept()
		}},
	}

	named := []string{"sso", "login", "plugin"}
	for _, c := range []struct {
		rule           wire.Rule
		isBound, opens bool
	}{
		{wire.Rule{Name: "named", Applications: named, Deny: true}, false, false},
		{wire.Rule{Name: "unnamed", Deny: true}, false, true},
		{wire.Rule{Name: "general", Deny: true}, true, false},
		{wire.Rule{Name: "elsewhere", Applications: []string{"vpn"}, Deny: true}, true, true},
		{wire.Rule{Name: "keys", Applications: named, Methods: []string{wire.MethodPasskey}}, false, false},
		{wire.Rule{Name: "backup", Applications: named, Methods: []string{wire.MethodBackupCode}}, false, false},
		{wire.Rule{Name: "phones", Applications: named, Methods: []string{wire.MethodPhone}}, false, false},
		{wire.Rule{Name: "apps", Methods: []string{wire.MethodOTP}}, true, true},
		{wire.Rule{Name: "away", Applications: named, Networks: []string{"10.0.0.0/8"}, Deny: true}, false, false},
		{wire.Rule{Name: "own", Applications: named, Groups: []string{"Own"}, Deny: true}, false, false},
		{wire.Rule{Name: "other", Applications: named, Groups: []string{"Other"}, Deny: true}, false, true},
	} {
		if s.Policy.RuleExemptions = []string{}; !c.isBound {
			s.Policy.RuleExemptions = []string{"lemonldap", "pam", "privacyidea"}
		}
		s.SetRules(c.rule)
		for _, way := range ways {
			question := connect.Question{Name: "ann", Application: way.service}
			e, err := s.OpenExplainer(way.connector).Explain(t.Context(), question)
			rig.Check(t, err)
			isExplained := slices.Contains(e.Methods, wire.MethodOTP)
			if got := way.opens("ann", app.NextCode()); got != c.opens || isExplained != c.opens {
				t.Errorf("the rule %s at %s: opens %t, and explain says %+v", c.rule.Name, way.connector.Name, got, e)
			}
		}
	}
	requireLogged(s, "refused-by-rule", "rule named")

	for _, way := range ways {
		expectCheckToSay(s, way.connector, "<nil>")
	}
	if s.AskPAM("", "ann", app.NextCode()) != "refused" || s.StartLemonLDAP("")("ann", app.NextCode()) {
		t.Error("a rule with groups is lifted without [ldap]")
	}
	expectCheckToSay(s, describePAM(s, ""), `the rule other holds for everybody at "login"`)
	expectCheckToSay(s, describePAM(s, ""), `the rules for ["plugin" "sso"] aren't checked`)
	expectCheckToSay(s, connect.LemonLDAP, `the rule other holds for everybody at "sso"`)
}

func TestExplainFollowsTheExemptionsOfADraft(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	s.EnrolApp(s.InviteWithID("ann"))
	pam := describePAM(s, s.LDAPTable())

	for stored, drafted := range map[string]string{"pam": "other", "other": "pam"} {
		s.Policy.RuleExemptions = []string{stored}
		s.SetRules(wire.Rule{Name: "nobody", Deny: true})
		question := connect.Question{Name: "ann", Application: "login"}
		question.Draft = func(list wire.AccessRules) (*wire.AccessRules, []string, error) {
			return &list, []string{drafted}, nil
		}

		e, err := s.OpenExplainer(pam).Explain(t.Context(), question)
		if err != nil || e.GetsIn != (drafted == "pam") {
			t.Errorf("with %s in the draft: %+v, %v", drafted, e, err)
		}
	}
}

func TestCheckNamesTheRulesThatAnExemptClientSkips(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	s.Policy.RuleExemptions = []string{"pam"}
	s.SetRules(wire.Rule{Name: "nobody", Deny: true})

	expectCheckToSay(s, describePAM(s, ""), `"login" skips the rules ["nobody"]`)
}

func TestCheckSaysWhatAnExemptClientLacksToApplyTheRules(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	s.Directory.AddGroup("Blocked", "bob")
	s.NameGroups("Blocked")
	s.Policy.RuleExemptions = []string{"pam"}
	s.SetRules(wire.Rule{Name: "blocked", Groups: []string{"Blocked"}, Deny: true})

	const warning = "don't end this client's exemption yet"
	expectCheckToSay(s, describePAM(s, ""), warning+`. Without it, the rule blocked holds for everybody at "login"`)
	if said := fmt.Sprint(s.CheckConnector(describePAM(s, s.LDAPTable()))); strings.Contains(said, warning) {
		t.Errorf("with a directory, the check says %s", said)
	}
}

func TestFrontEndThatIgnoresRulesNeedsAnExemption(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	s.EnrolApp(s.InviteWithID("ann"))
	web := s.Node.NewClient("tenant/" + site.Tenant + "/frontend/shop")
	denial := wire.Rule{Name: "no-vpn", Applications: []string{"vpn"}, Deny: true}
	trial := denial
	trial.ReportOnly = true

	for _, c := range []struct {
		name       string
		rule       wire.Rule
		exemptions []string
		problem    string
	}{
		{"a rule that only reports", trial, nil, ""},
		{"a rule", denial, nil, "rules-ignored"},
		{"its exemption", denial, []string{"shop"}, ""},
		{"a policy that names no exemptions", denial, nil, ""},
		{"an empty list", denial, []string{}, "rules-ignored"},
	} {
		s.Policy.RuleExemptions = c.exemptions
		s.SetRules(c.rule)
		if _, err := web.BeginSignIn(t.Context(), "ann", rig.NewMac); wire.ProblemName(err) != c.problem {
			t.Errorf("after %s: %v", c.name, err)
		}
	}
}

func TestRulesBelieveAPluginsAddressOnlyWithSendsAddress(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	s.SetRules(wire.Rule{Name: "away", Applications: []string{"plugin"}, ExceptNetworks: []string{"10.0.0.0/8"}, Deny: true})
	opensFrom := func(address string) bool {
		var reply site.PluginReply
		form := url.Values{"user": {"ann"}, "client": {address}}
		s.PostForJSON(s.PrivacyIDEAURL+"/validate/check", form, &reply)
		form["transaction_id"], form["pass"] = []string{reply.Detail.Transaction}, []string{app.NextCode()}
		s.PostForJSON(s.PrivacyIDEAURL+"/validate/check", form, &reply)
		return reply.IsAccept()
	}
	if opensFrom("10.1.2.3") {
		t.Error("the address counts without sends_address")
	}
	expectCheckToSay(s, connect.PrivacyIDEA, "the rule away holds for every address")

	s.StartPrivacyIDEA("sends_address = true")
	t.Cleanup(s.Web.CloseIdleConnections)
	if !opensFrom("10.1.2.3") || opensFrom("198.51.100.7") || opensFrom("") {
		t.Error("with sends_address, exactly the office must get in")
	}
}

func TestPluginTakesAllCasesOfAnUnknownNameForOne(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	s.EnrolApp(s.InviteWithID("ann"))
	// With a rule about methods, each name is asked for a code. Otherwise, some seem to have only a passkey.
	s.SetRules(wire.Rule{Name: "apps", Applications: []string{"plugin"}, Methods: []string{wire.MethodOTP}})
	answerInUpperCase := func(name string) string {
		reply := s.BeginPlugin(name)
		reply.Name = strings.ToUpper(name)
		return reply.EnterCode("00000000").String()
	}
	if known, unknown := answerInUpperCase("ann"), answerInUpperCase("zed"); known != unknown {
		t.Errorf("a known name gets %s, and an unknown one %s", known, unknown)
	}
}

func TestExplainKnowsOfGroupsThatCannotBeSent(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	s.Directory.AddGroup("Odd_Name", "ann")
	s.StartGateways(s.LDAPTable(),
		fmt.Sprintf("send_groups = {attribute = 'Class', under = %q, separator = '_'}", rig.Groups))

	for name, getsIn := range map[string]bool{"ann": false, "bob": true} {
		s.EnrolApp(s.InviteWithID(name))
		e, err := s.OpenExplainer(connect.RADIUS).Explain(t.Context(), connect.Question{Name: name, Application: "g1"})
		if err != nil || e.GetsIn != getsIn || !getsIn && !strings.Contains(e.Why, "can't be sent") {
			t.Errorf("the explanation for %s: %+v, %v", name, e, err)
		}
	}
}
