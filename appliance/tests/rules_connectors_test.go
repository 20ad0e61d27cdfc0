package tests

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
	"strongroom.internal/tests/rig"
)

// expectCheckToSay looks at the warnings and the error of a connector's check. Without an error, that is <nil>.
func (s *site) expectCheckToSay(k connect.Connector, want string) {
	s.t.Helper()
	if said := fmt.Sprint(s.checkConnector(k)); !strings.Contains(said, want) {
		s.t.Errorf("the check of %s lacks %q: %s", k.Name, want, said)
	}
}

// startWatchedGateways is startGateways, and waits until the server counts so many unreadable groups.
func (s *site) startWatchedGateways(table string, unreadable int, gateways ...string) {
	s.t.Helper()
	monitor := rig.FreeAddress(s.t)
	s.startGateways(fmt.Sprintf("metrics_listen = %q\n%s", monitor, table), gateways...)
	rig.Eventually(s.t, func(ctx context.Context) error {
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
	s := startRuledSite(t, siteConfig{})
	app, _ := s.enrolApp(s.inviteWithID("ann"))
	opens := func(gateway int) bool {
		return s.askGateway(gateway, "ann", rig.Password+","+app.nextCode()).isAccept()
	}
	dn := s.directory.AddGroup("Barred", "ann")
	s.directory.HideMembers("Barred")
	s.directory.HideMemberOf("ann")
	s.nameGroups("Barred")
	s.setRules(wire.Rule{Name: "barred", Applications: []string{chatClient, "g1"}, Groups: []string{"Barred"}, Deny: true})
	s.startWatchedGateways(s.ldapTable(), 3, "",
		fmt.Sprintf("groups = [{dn = %q, filter_id = 'restricted'}]", dn),
		fmt.Sprintf("send_groups = {attribute = 'Filter-Id', under = %q, restricting_groups = [%q]}", rig.Groups, dn),
	)

	s.newBrowser().authorise(chatClient).enterSSOPassword("ann").requireText("barred")
	if opens(1) || opens(2) || opens(3) {
		t.Error("a gateway accepts a hidden member")
	}
	for k, application := range map[*connect.Connector]string{&connect.Portal: chatClient, &connect.RADIUS: "g1"} {
		if _, err := s.checkConnector(*k); !strings.Contains(fmt.Sprint(err), "groups_may_be_empty") {
			t.Errorf("the check of %s: %v", k.Name, err)
		}
		e, err := s.openExplainer(*k).Explain(t.Context(), connect.Question{Name: "ann", Application: application})
		if err != nil || e.GetsIn || !strings.Contains(e.Why, "shows no members of Barred") {
			t.Errorf("the explanation of %s: %+v, %v", k.Name, e, err)
		}
	}

	s.changePolicy(func(p *wire.Policy) { p.GroupsMayBeEmpty = []string{"Barred"} })
	s.expectCheckToSay(connect.RADIUS, "<nil>")
	if !opens(1) || !opens(2) || !opens(3) {
		t.Error("groups_may_be_empty doesn't end the refusal")
	}

	withoutKind := strings.Replace(s.ldapTable(), "kind =", "filter = '(cn={name})'\n# kind =", 1)
	s.startWatchedGateways(withoutKind, 1, "", "")
	if opens(1) || !opens(2) {
		t.Error("without kind, the rule must hold at its gateway, and only there")
	}
	s.expectCheckToSay(connect.RADIUS, `the rule barred holds for everybody at "g1"`)
}

func TestGatewayWithoutKindRestrictsNestedMembers(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{company: true})
	s.directory = rig.StartOpenLDAP(t, "overlay memberof")
	s.directory.Add("ann", "bob", "cara")
	s.directory.AddGroup("Team", "ann")
	dn := s.directory.AddGroup("Guests", "Team", "bob")
	s.startGateways(strings.Replace(s.ldapTable(), "kind =", "filter = '(cn={name})'\n# kind =", 1),
		fmt.Sprintf("filter_id = 'full'\ngroups = [{dn = %q, filter_id = 'guest', restricts = true}]", dn),
		fmt.Sprintf("filter_id = 'full'\ngroups = [{dn = %q, filter_id = 'guest'}]", dn),
		fmt.Sprintf("send_groups = {attribute = 'Filter-Id', under = %q, restricting_groups = [%q]}", rig.Groups, dn),
		fmt.Sprintf("groups = [{dn = %q, filter_id = 'admin', restricts = false}]", dn),
	)

	for name, answers := range map[string][]string{
		"ann":  {"guest", "rejected", "rejected", ""},
		"bob":  {"guest", "guest", "Guests", "admin"},
		"cara": {"full", "full", "", ""},
	} {
		app, _ := s.enrolApp(s.invite(name))
		for i, want := range answers {
			got := "rejected"
			if reply := s.askGateway(i+1, name, rig.Password+","+app.nextCode()); reply.isAccept() {
				got = reply.filter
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
	s := startSite(t, siteConfig{
		company: true, people: []string{"ann", "bob", "cara"}, enrolWithPassword: true,
		portalKeys: "change_expired_passwords = true", policy: func(p *wire.Policy) { p.FoldNames = true },
		portalTables: func(*rig.Directory) string { // it goes on with the wiki's table
			return "allow_enrolment = true\n" + ruledClientTable(chatClient, "") + smtp.Table(smtp.SMTPS)
		},
	})
	browseFrom := func(address string) *browser {
		b := s.newBrowser()
		b.address = address
		return b
	}
	signIn := func(address, name string) *page {
		return browseFrom(address).authorise(chatClient).enterSSOPassword(name)
	}
	myAccount := []string{wire.MyAccount}
	s.setRules(
		wire.Rule{Name: "office-only", Applications: myAccount, ExceptNetworks: []string{"10.0.0.0/8"}, Deny: true},
		wire.Rule{Name: "forget", RememberDays: new(1)},
	)

	// A newcomer.
	signIn(outside, "ann").requireText("office-only").requireText("set up a second factor")
	browseFrom(outside).openPrompt("ann").requireText("office-only")
	question := connect.Question{Name: "ann", Application: chatClient, Address: netip.MustParseAddr(outside)}
	e, err := s.openExplainer(connect.Portal).Explain(t.Context(), question)
	if err != nil || e.GetsIn || !strings.Contains(e.AccountChanges, "office-only") {
		t.Errorf("the explanation: %+v, %v", e, err)
	}
	question.Address = netip.MustParseAddr(inside)
	for _, question.Application = range []string{chatClient, wire.MyAccount} {
		e, err = s.openExplainer(connect.Portal).Explain(t.Context(), question)
		if err != nil || !e.GetsIn || !strings.Contains(e.Why, "can enrol") {
			t.Errorf("the explanation in the office: %+v, %v", e, err)
		}
	}
	if p := signIn(inside, "ann"); !isEnrolment(p) {
		t.Errorf("a newcomer in the office gets %v", p)
	}

	// Somebody who is waived.
	s.inviteWithID("cara")
	s.waiveAll(chatClient)
	enrolNow := fields{"do": "enrol"}
	if p := signIn(outside, "cara"); p.hasForm("/waiver", enrolNow) || !p.submit("/waiver", enrolLater).givesToken(chatClient) {
		t.Errorf("a waived person outside must get in, and no offer to enrol: %v", p)
	}
	offer := signIn(inside, "cara")
	offer.browser.address = outside
	offer.submit("/waiver", enrolNow).requireText("office-only")

	// An expired password.
	app, _ := s.enrolApp(s.inviteWithID("bob"))
	s.directory.ExpirePassword("bob")
	change := fields{"password": rig.Password, "new": "another password", "again": "another password"}
	signIn(outside, "bob").requireText("office-only")
	form := signIn(inside, "bob").enterCode(app.nextCode()).requireName("new-password")
	form.browser.address = outside
	form.submit("/password", change).requireText("office-only")

	s.setRules(wire.Rule{Name: "keys", Applications: myAccount, Methods: []string{wire.MethodPasskey}})
	signIn(inside, "bob").requireName("note")
	form.submit("/password", change).requireText("Please begin again")
	s.setRules()
	form.submit("/password", change).requireTokens(chatClient)
}

// describePAM writes the configuration that the returned connector's check and explainer read.
func (s *site) describePAM(table string) connect.Connector {
	k, credentials := connect.DescribePAM("login"), s.node.issueCredentials("tenant/"+tenant+"/verifier/pam")
	s.connectorDirs[k.Name] = s.t.TempDir()
	rig.Write(s.t, s.findConfig(k), fmt.Sprintf("nodes = [%q]\ncredentials = %q\n%s", s.node.address, credentials, table))
	return k
}

func TestRulesHoldAtPAMPrivacyIDEAAndLemonLDAP(t *testing.T) {
	t.Parallel()
	s := startRuledSite(t, siteConfig{})
	app, _ := s.enrolApp(s.inviteWithID("ann"))
	s.directory.AddGroup("Own", "ann")
	s.directory.AddGroup("Other", "bob")
	s.nameGroups("Own", "Other")
	ways := []struct {
		connector connect.Connector
		service   string
		opens     func(name, code string) bool
	}{
		{connect.LemonLDAP, "sso", s.startLemonLDAP(s.ldapTable())},
		{s.describePAM(s.ldapTable()), "login", func(name, code string) bool {
			return s.askPAM(s.ldapTable(), name, code) == "accepted"
		}},
		{connect.PrivacyIDEA, "plugin", func(name, code string) bool {
			reply := s.beginPlugin(name)
			// A denied person is treated as a name without an account, and some of those seem to have only a passkey.
			seemsPasskeyOnly := s.policy.Rules[0].Deny && strings.HasPrefix(reply.Detail.Message, "Only a passkey")
			if !reply.isChallenge() && !seemsPasskeyOnly {
				t.Errorf("the rule %s tells %s from a name without an account", s.policy.Rules[0].Name, name)
			}
			return reply.isChallenge() && reply.enterCode(code).isAccept()
		}},
	}

	named := []string{"sso", "login", "plugin"}
	for _, c := range []struct {
		rule            wire.Rule
		isListed, opens bool
	}{
		{wire.Rule{Name: "named", Applications: named, Deny: true}, false, false},
		{wire.Rule{Name: "unnamed", Deny: true}, false, true},
		{wire.Rule{Name: "listed", Deny: true}, true, false},
		{wire.Rule{Name: "elsewhere", Applications: []string{"vpn"}, Deny: true}, true, true},
		{wire.Rule{Name: "keys", Applications: named, Methods: []string{wire.MethodPasskey}}, false, false},
		{wire.Rule{Name: "backup", Applications: named, Methods: []string{wire.MethodBackupCode}}, false, false},
		{wire.Rule{Name: "phones", Applications: named, Methods: []string{wire.MethodPhone}}, false, false},
		{wire.Rule{Name: "apps", Methods: []string{wire.MethodOTP}}, true, true},
		{wire.Rule{Name: "away", Applications: named, Networks: []string{"10.0.0.0/8"}, Deny: true}, false, false},
		{wire.Rule{Name: "own", Applications: named, Groups: []string{"Own"}, Deny: true}, false, false},
		{wire.Rule{Name: "other", Applications: named, Groups: []string{"Other"}, Deny: true}, false, true},
	} {
		if s.policy.RuleClients = nil; c.isListed {
			s.policy.RuleClients = []string{"lemonldap", "pam", "privacyidea"}
		}
		s.setRules(c.rule)
		for _, way := range ways {
			question := connect.Question{Name: "ann", Application: way.service}
			e, err := s.openExplainer(way.connector).Explain(t.Context(), question)
			rig.Check(t, err)
			isExplained := slices.Contains(e.Methods, wire.MethodOTP)
			if got := way.opens("ann", app.nextCode()); got != c.opens || isExplained != c.opens {
				t.Errorf("the rule %s at %s: opens %t, and explain says %+v", c.rule.Name, way.connector.Name, got, e)
			}
		}
	}
	s.requireLogged("refused-by-rule", "rule named")

	for _, way := range ways {
		s.expectCheckToSay(way.connector, "<nil>")
	}
	if s.askPAM("", "ann", app.nextCode()) != "refused" || s.startLemonLDAP("")("ann", app.nextCode()) {
		t.Error("a rule with groups is lifted without [ldap]")
	}
	s.expectCheckToSay(s.describePAM(""), `the rule other holds for everybody at "login"`)
	s.expectCheckToSay(s.describePAM(""), `the rules for ["plugin" "sso"] aren't checked`)
	s.expectCheckToSay(connect.LemonLDAP, `the rule other holds for everybody at "sso"`)
}

func TestExplainFollowsTheRuleClientsOfADraft(t *testing.T) {
	t.Parallel()
	s := startRuledSite(t, siteConfig{})
	s.enrolApp(s.inviteWithID("ann"))
	pam := s.describePAM(s.ldapTable())

	for stored, drafted := range map[string]string{"pam": "other", "other": "pam"} {
		s.policy.RuleClients = []string{stored}
		s.setRules(wire.Rule{Name: "nobody", Deny: true})
		question := connect.Question{Name: "ann", Application: "login"}
		question.Draft = func(list wire.AccessRules) (*wire.AccessRules, error) {
			list.RuleClients = []string{drafted}
			return &list, nil
		}

		e, err := s.openExplainer(pam).Explain(t.Context(), question)
		if err != nil || e.GetsIn != (drafted != "pam") {
			t.Errorf("with %s in the draft: %+v, %v", drafted, e, err)
		}
	}
}

func TestRulesBelieveAPluginsAddressOnlyWithSendsAddress(t *testing.T) {
	t.Parallel()
	s := startRuledSite(t, siteConfig{})
	app, _ := s.enrolApp(s.inviteWithID("ann"))
	s.setRules(wire.Rule{Name: "away", Applications: []string{"plugin"}, ExceptNetworks: []string{"10.0.0.0/8"}, Deny: true})
	opensFrom := func(address string) bool {
		var reply pluginReply
		form := url.Values{"user": {"ann"}, "client": {address}}
		s.postForJSON(s.privacyIDEAURL+"/validate/check", form, &reply)
		form["transaction_id"], form["pass"] = []string{reply.Detail.Transaction}, []string{app.nextCode()}
		s.postForJSON(s.privacyIDEAURL+"/validate/check", form, &reply)
		return reply.isAccept()
	}
	if opensFrom("10.1.2.3") {
		t.Error("the address counts without sends_address")
	}
	s.expectCheckToSay(connect.PrivacyIDEA, "the rule away holds for every address")

	s.startPrivacyIDEA("sends_address = true")
	t.Cleanup(s.web.CloseIdleConnections)
	if !opensFrom("10.1.2.3") || opensFrom("198.51.100.7") || opensFrom("") {
		t.Error("with sends_address, exactly the office must get in")
	}
}

func TestPluginTakesAllCasesOfAnUnknownNameForOne(t *testing.T) {
	t.Parallel()
	s := startRuledSite(t, siteConfig{})
	s.enrolApp(s.inviteWithID("ann"))
	// With a rule about methods, each name is asked for a code. Otherwise, some seem to have only a passkey.
	s.setRules(wire.Rule{Name: "apps", Applications: []string{"plugin"}, Methods: []string{wire.MethodOTP}})
	answerInUpperCase := func(name string) string {
		reply := s.beginPlugin(name)
		reply.name = strings.ToUpper(name)
		return reply.enterCode("00000000").String()
	}
	if known, unknown := answerInUpperCase("ann"), answerInUpperCase("zed"); known != unknown {
		t.Errorf("a known name gets %s, and an unknown one %s", known, unknown)
	}
}

func TestExplainKnowsOfGroupsThatCannotBeSent(t *testing.T) {
	t.Parallel()
	s := startRuledSite(t, siteConfig{})
	s.directory.AddGroup("Odd_Name", "ann")
	s.startGateways(s.ldapTable(),
		fmt.Sprintf("send_groups = {attribute = 'Class', under = %q, separator = '_'}", rig.Groups))

	for name, getsIn := range map[string]bool{"ann": false, "bob": true} {
		s.enrolApp(s.inviteWithID(name))
		e, err := s.openExplainer(connect.RADIUS).Explain(t.Context(), connect.Question{Name: name, Application: "g1"})
		if err != nil || e.GetsIn != getsIn || !getsIn && !strings.Contains(e.Why, "can't be sent") {
			t.Errorf("the explanation for %s: %+v, %v", name, e, err)
		}
	}
}
