package site

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"layeh.com/radius"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/tests/rig"
)

// RuledClientTable is an ordinary client with more settings.
func RuledClientTable(id, more string) string {
	return fmt.Sprintf("[[oidc.clients]]\nid = %q\nask_password = true\n"+
		"secret_file = 'secret'\nredirect_uris = [%q]\n%s\n", id, RedirectURI, more)
}

// StartWithRules runs a company with the clients chat and tickets, whose connectors the rules bind.
func StartWithRules(t testing.TB, config Config) *Site {
	t.Helper()
	more := config.PortalTables
	config.Company = true
	config.Policy = func(p *wire.Policy) { p.FoldNames, p.RuleClients = true, []string{"portal", "radius"} }
	config.PortalTables = func(d *rig.Directory) string {
		tables := RuledClientTable(ChatClient, "trusted_browsers = true") + RuledClientTable(TicketsClient, "")
		if more != nil {
			tables += more(d)
		}
		return tables
	}
	return Start(t, config)
}

func (s *Site) SetRules(rules ...wire.Rule) {
	s.T.Helper()
	s.ChangePolicy(func(p *wire.Policy) { p.Rules = rules })
}

// NameGroups lets rules name these groups of the directory.
func (s *Site) NameGroups(names ...string) {
	s.T.Helper()
	s.Policy.Groups = map[string]string{}
	for _, name := range names {
		s.Policy.Groups[name] = s.Directory.ID(name)
	}
}

// WaiveAll signs the list of all who haven't enrolled, for ten days.
func (s *Site) WaiveAll(applications ...string) {
	s.T.Helper()
	rows, err := access.ListWaivable(s.T.Context(), s.Frontend)
	rig.Check(s.T, err)
	s.ChangePolicy(func(p *wire.Policy) {
		p.EnrolUntil, p.EnrolApplications, p.EnrolAccounts = s.Clock.Now().Add(10*Day-time.Hour), applications, nil
		for _, row := range rows {
			p.EnrolAccounts = append(p.EnrolAccounts, row.WaiverID)
		}
	})
}

func (s *Site) FindConfig(k connect.Connector) string {
	return filepath.Join(s.ConnectorDirs[k.Name], "config.toml")
}

func (s *Site) OpenExplainer(k connect.Connector) *connect.Explainer {
	s.T.Helper()
	e, err := connect.OpenExplainer(s.FindConfig(k), hclog.NewNullLogger())
	rig.Check(s.T, err)
	s.T.Cleanup(e.Close)
	return e
}

// CheckConnector returns the warnings and the error of the last connector's check.
func (s *Site) CheckConnector(k connect.Connector) (string, error) {
	var warnings strings.Builder
	_, err := k.Try(s.T.Context(), connect.Trial{Config: s.FindConfig(k)}, hclog.New(&hclog.LoggerOptions{Output: &warnings}))
	return warnings.String(), err
}

// StartGateways runs another RADIUS server in the place of the site's. The first gateway has the address 127.0.0.1 and
// the service g1, and so on.
func (s *Site) StartGateways(top string, gateways ...string) {
	s.T.Helper()
	s.RADIUSAddress = rig.FreeAddress(s.T)
	settings := fmt.Sprintf("listen = %q\n%s\n", s.RADIUSAddress, top)
	for i, gateway := range gateways {
		if !strings.Contains(gateway, "accepts") {
			gateway += "\naccepts = ['password_and_code']"
		}
		settings += fmt.Sprintf(
			"[[clients]]\nnetwork = '127.0.0.%d/32'\nsecret_file = 'secret'\nservice = 'g%[1]d'\n%s\n", i+1, gateway)
	}
	s.StartConnector(connect.RADIUS, "verifier", settings)
	rig.Eventually(s.T, func(ctx context.Context) error {
		_, err := s.ExchangeRADIUS(ctx, VPNGateway, radius.New(radius.CodeStatusServer, []byte(rig.Secret)))
		return err
	})
}

func (s *Site) AskGateway(number int, name, typed string) RADIUSReply {
	s.T.Helper()
	return s.AskRADIUS(RADIUSRequest{Gateway: fmt.Sprint("127.0.0.", number), Name: name, Typed: typed})
}

var EnrolLater = Fields{"do": "later"}

// GivesToken reports whether the page leads back with a code, and that gives an ID token.
func (p *Page) GivesToken(client string) bool {
	code, s := p.ReadRedirect().Get("code"), p.Browser.Site
	if client == OIDCClientID {
		return code != "" && s.RedeemCode(code) != nil
	}
	return code != "" && s.RequestTokens(client, code).ReadText("id_token") != ""
}
