package journeys

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/tests/rig"
)

func requireLogged(s *site.Site, outcome, detail string) {
	s.T.Helper()
	entries := s.ReadLogEntries(wire.LogQuery{Tenant: site.Tenant, Outcome: outcome})
	if !slices.ContainsFunc(entries, func(e *audit.Entry) bool { return strings.Contains(e.Detail, detail) }) {
		s.T.Errorf("none of %d entries with the outcome %s has %q", len(entries), outcome, detail)
	}
}

func TestRulesHoldForWhatWasOpenedBeforeThem(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	key := s.AddInvitedPasskey("ann")
	for _, rule := range []wire.Rule{{Name: "closed", Deny: true}, {Name: "keys", Methods: []string{wire.MethodPasskey}}} {
		s.SetRules()
		b := s.SignInWithCode("ann", app.NextCode())
		token := b.Authorise(site.ChatClient).EnterSSOPassword("ann").EnterCode(app.NextCode()).RequireTokens(site.ChatClient)
		withCode, prompt, challenge := b.Authorise(site.TicketsClient), b.OpenPrompt("ann"), s.BeginVPN("ann")
		s.SetRules(rule)
		for what, opens := range map[string]bool{
			"My account": b.IsSignedIn(), "a code": withCode.GivesToken(site.TicketsClient),
			"userinfo":    s.AskUserinfo(token.Access).Status == http.StatusOK,
			"a prompt":    prompt.EnterCode(app.NextCode()).GivesToken(site.OIDCClientID),
			"a challenge": challenge.EnterCode(app.NextCode()).IsAccept(),
		} {
			if opens {
				t.Errorf("%s works despite the rule %s", what, rule.Name)
			}
		}
		requireLogged(s, "refused-by-rule", "rule "+rule.Name+", service wiki.acme.example")
		if !rule.Deny {
			b.Authorise(site.ChatClient).UsePasskey(key).RequireTokens(site.ChatClient) // without the password
		}
	}
}

func TestRulesShortenTheTrustInABrowser(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	b := s.NewBrowser()
	b.EnterPassword("ann").Submit("/step/code", site.Fields{"code": app.NextCode(), "trust": "yes"}).RequireName("account")
	s.Clock.Advance(2 * site.Day)
	for i, c := range []struct {
		rule      wire.Rule
		isTrusted bool
	}{
		{wire.Rule{RememberDays: new(0)}, false},
		{wire.Rule{RememberDays: new(2)}, false},
		{wire.Rule{Methods: []string{wire.MethodOTP}}, false},
		{wire.Rule{RememberDays: new(3)}, true},
		{wire.Rule{Methods: []string{wire.MethodOTP, wire.MethodBrowser}}, true},
		{wire.Rule{RememberDays: new(1), ReportOnly: true}, true},
	} {
		c.rule.Name = "away"
		s.SetRules(c.rule)
		if p := b.OpenPrompt("ann"); p.GivesToken(site.OIDCClientID) != c.isTrusted || !c.isTrusted && p.Name() != "step" {
			t.Errorf("case %d: %v", i, p)
		}
	}
	requireLogged(s, "accepted", "would be refused by rule away")
	s.Clock.Advance(30 * site.Day)
	s.SetRules(wire.Rule{Name: "longer", RememberDays: new(400)})
	b.OpenPrompt("ann").RequireName("step")
}

func TestRefusalByARuleIsExplainedToThePersonAndTheDesk(t *testing.T) {
	t.Parallel()
	s, desk := site.StartWithDesk(t)
	desk.EnrolStaff("hal")
	s.EnrolApp(s.InviteWithID("ann"))
	s.SetRules(wire.Rule{Name: "office-only", ExceptNetworks: []string{"192.0.2.0/24"}, Deny: true})

	s.NewBrowser().EnterPassword("ann").RequireText("office-only")
	back := s.NewBrowser().OpenPrompt("ann").RequireText("office-only").Submit("/step/back", nil).ReadRedirect()
	if back.Get("error") != "access_denied" {
		t.Errorf("the client gets %v", back)
	}
	if reply := s.BeginVPN("ann"); reply.Message != `The rule "office-only" doesn't allow this sign-in. Ask your help desk.` {
		t.Errorf("the VPN says %v", reply)
	}
	if reply := s.JoinWiFi("ann", "abcd-efgh-ijkm-npqr"); !reply.HasOnlyHint() {
		t.Errorf("somebody without the password reads %v", reply)
	}
	if open := s.ReadAccount("ann").SignIns; len(open) > 0 {
		t.Errorf("sign-ins have begun: %+v", open)
	}
	requireLogged(s, "refused-by-rule", "rule office-only")

	staff := desk.SignIn("hal")
	staff.Get("/person?account=ann").RequireText("by the access rule office-only").RequireText("What the access rules say")
	e, err := s.OpenExplainer(connect.RADIUS).Explain(t.Context(), connect.Question{Name: "ann", Application: "vpn"})
	rig.Check(t, err)
	staff.Get("/access?account=ann&application=vpn").RequireText(e.Why).
		RequireText("the rule office-only denies it: the address is unknown")
	p := staff.Get("/access?account=ann&application=<b>&address=192.0.2.7").RequireText("The rules let them into")
	if strings.Contains(p.HTML, "<b>") {
		t.Error("an application's name becomes markup")
	}
}

func TestRulesRefuseOnlyTheClientsThatTheyBind(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	s.Policy.RuleExemptions = []string{"shop"}
	s.SetRules(wire.Rule{Name: "closed", Deny: true})
	old := s.Node.NewClient("tenant/" + site.Tenant + "/verifier/radius")
	code := wire.Verification{Code: wire.NewSecret(app.NextCode())}
	_, errVerify := old.Verify(t.Context(), "ann", code)
	_, errBegin := old.BeginSignIn(t.Context(), "ann", wire.NewSignIn{})
	_, errVersion := old.Verify(client.WithRules(t.Context(), wire.NoRules), "ann", code)
	for err, want := range map[error]string{errVerify: "rules-ignored", errBegin: "rules-ignored", errVersion: "rules-changed"} {
		if problem, is := errors.AsType[*wire.Problem](err); !is || !problem.Named(want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	exempt := s.Node.NewClient("tenant/" + site.Tenant + "/frontend/shop")
	if answer, err := exempt.Verify(t.Context(), "ann", code); err != nil || answer.Outcome != wire.Accepted {
		t.Errorf("an exempt front-end gets %+v, %v", answer, err)
	}
}

func TestCheckFindsAProxyThatPassesForgedAddresses(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	s.SetRules(wire.Rule{Name: "office", Networks: []string{"10.0.0.0/8"}})
	target, err := url.Parse(s.PortalURL)
	rig.Check(t, err)
	appending := httptest.NewServer(httputil.NewSingleHostReverseProxy(target))
	defer appending.Close()
	settings, err := os.ReadFile(s.FindConfig(connect.Portal))
	rig.Check(t, err)
	rig.Certificate(t, s.ConnectorDirs["portal"])
	for _, c := range []struct{ old, new, says string }{
		{`["127.0.0.1"]`, "[]", "proxies: is needed"},
		// the one that runs
		{`["127.0.0.1"]`, "[]\ntls_cert_file = 'tls.pem'\ntls_key_file = 'tls.key'", "reaches the portal unchanged"},
		{"", "", "reaches the portal unchanged"},
		{"proxies =", "# proxies =", "proxies: is needed"},
		{s.PortalURL, appending.URL, "<nil>"},
	} {
		rig.Write(t, s.FindConfig(connect.Portal), strings.Replace(string(settings), c.old, c.new, 1))
		if _, err := s.CheckConnector(connect.Portal); !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestRulesThatMissTheirAimAreExplained(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{PortalTables: func(*rig.Directory) string {
		return site.RuledClientTable("hr", "name = 'Payroll'")
	}})
	s.EnrolApp(s.InviteWithID("ann"))
	s.SetRules(wire.Rule{
		Name: "keys", Applications: []string{"Chat", "payroll", "vpn", wire.MyAccount},
		Methods: []string{wire.MethodPasskey},
	})
	if warnings, _ := s.CheckConnector(connect.Portal); strings.Count(warnings, "write the id exactly") != 2 {
		t.Errorf("the check warns:\n%s", warnings)
	}
	s.NewBrowser().EnterPassword("ann").RequireText("A rule of your organisation")
}
