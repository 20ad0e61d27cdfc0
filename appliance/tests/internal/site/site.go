package site

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/tests/rig"
)

const (
	Tenant        = "acme"
	RelyingParty  = "localhost"
	SendsPerPhone = 20 // in an hour; the most that a policy can allow
)

// Config says how a site differs from the usual one.
type Config struct {
	People             []string           // the uids in the directory; default: ann and bob. All have rig.Password
	Policy             func(*wire.Policy) // changes the tenant's first policy
	EnrolWithPassword  bool
	NoAccountAttribute bool // [ldap] lacks account_attribute
	FilterByUIDOnly    bool // the filter of [ldap] doesn't also find people by their mail address
	LowerCase          bool // for RADIUS and privacyIDEA
	Company            bool // the directory is that of rig.StartCompany, and all connectors have [ldap]
	NeedsCode          bool // the portal lacks passkey_is_enough
	PortalWithoutLDAP  bool
	ClientWithoutLDAP  bool   // the portal has [ldap], but its first client names accounts itself
	Language           string // of its browsers; empty: they ask for none
	PortalKeys         string // more lines for the top level of the portal's configuration

	PortalTables      func(*rig.Directory) string // more tables for it
	HasFixedAddresses bool                        // users can't change their email addresses, and [oidc] says so
	KeyTables         string                      // [oidc] with a module; empty: the key is in a file
}

// Site is a company's installation: a node with one managed tenant, a directory, and all connectors that face people.
// Its methods end the test if something can't be asked. They aren't safe for concurrent use.
type Site struct {
	T         testing.TB
	Config    Config
	Clock     *Clock
	Node      *ServedNode
	Directory *rig.Directory
	Policy    wire.Policy // as it is now; see ChangePolicy

	Operator *client.Client
	Frontend *client.Client // may do all that the portal may
	Officers []Officer
	Texts    *Inbox[wire.Message] // what the cluster sends to phones
	Notices  *Inbox[wire.Notice]  // what it tells the front-end

	PortalURL      string
	RADIUSAddress  string
	PrivacyIDEAURL string
	agent          rig.AgentSocket // empty until StartAgent
	Web            *http.Client    // follows no redirect, and has no cookies
	BrowserCount   int
	ConnectorDirs  map[string]string // by the connector's name
}

// Start runs a site until the test ends. Sites share nothing, so their tests can be parallel.
func Start(t testing.TB, config Config) *Site {
	t.Helper()
	nodetest.SkipIfShort(t)
	if config.People == nil {
		config.People = []string{"ann", "bob"}
	}
	s := New(t, config)
	if config.Company {
		s.Directory = rig.StartCompany(t, config.People...)
	} else {
		s.Directory = rig.StartDirectory(t, config.People...)
	}
	s.Node = StartNode(t, s.Clock)
	s.Operator = s.Node.NewClient("operator/olga")
	s.Frontend = s.Node.NewClient("tenant/" + Tenant + "/frontend/test")

	portalAddress := rig.FreeAddress(t)
	s.PortalURL = "http://" + strings.Replace(portalAddress, "127.0.0.1", RelyingParty, 1)
	s.createTenant()
	s.StartPortal(portalAddress)
	s.StartRADIUS()
	s.StartPrivacyIDEA()
	t.Cleanup(s.Web.CloseIdleConnections) // first, so that no connector waits for them
	return s
}

// New returns a site of which nothing runs yet.
func New(t testing.TB, config Config) *Site {
	web := &http.Client{
		Transport:     &http.Transport{},
		Timeout:       rig.Patience,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return &Site{T: t, Config: config, Clock: &Clock{}, Web: web, ConnectorDirs: map[string]string{}}
}

func (s *Site) createTenant() {
	s.T.Helper()
	s.Policy = wire.Policy{
		Managed:             true,
		Officers:            []string{s.addOfficer("otto"), s.addOfficer("omar")},
		AllowReveal:         true,
		AllowAppPasswords:   true,
		PasskeyRPID:         RelyingParty,
		PasskeyOrigins:      []string{s.PortalURL},
		SendCooldownSeconds: 1,
		SendsPerPhone:       SendsPerPhone,
		SendsPerAccount:     40,
	}
	s.ChangePolicy(func(p *wire.Policy) {
		if s.Config.Policy != nil {
			s.Config.Policy(p)
		}
		p.NoResetWait = p.ResetWaitMinutes == 0 // most tests need a reset only on their way
	})
	s.Texts = startInbox[wire.Message](s, "gateway")
	s.Notices = startInbox[wire.Notice](s, "frontend")
}

func (s *Site) StartPortal(address string) {
	s.T.Helper()
	ldap, tables := s.LDAPTable(), s.oidcTable()
	if s.Config.PortalWithoutLDAP {
		ldap = ""
	}
	if s.Config.PortalWithoutLDAP || s.Config.ClientWithoutLDAP {
		tables = strings.Replace(tables, "ldap = true\n", "", 1)
	}
	if s.Config.PortalTables != nil {
		tables += s.Config.PortalTables(s.Directory)
	}
	s.StartConnector(connect.Portal, "frontend", fmt.Sprintf(`listen = %q
url = %q
proxies = ["127.0.0.1"]
company = "ACME"
help = "the help desk"
secret_file = "secret"
enrol_with_password = %t
passkey_is_enough = %t
%s
%s
%s`, address, s.PortalURL, s.Config.EnrolWithPassword, !s.Config.NeedsCode, s.Config.PortalKeys, ldap, tables))
	rig.AwaitPort(s.T, address)
}

func (s *Site) LDAPTable() string {
	table := s.Directory.Table()
	if s.Config.NoAccountAttribute {
		table = strings.Replace(table, "account_attribute", "# account_attribute", 1)
	}
	if s.Config.FilterByUIDOnly {
		table = strings.Replace(table, "(|(uid={name})(mail={name}))", "(uid={name})", 1)
	}
	return table
}

// StartConnector runs a connector as `strongroom connect` does. The file "secret" beside its configuration has rig.Secret.
// If the test fails, it shows the end of the connector's log. The connector runs until stop, or the end of the test.
func (s *Site) StartConnector(connector connect.Connector, role, settings string) (stop func()) {
	s.T.Helper()
	dir := s.T.TempDir()
	s.ConnectorDirs[connector.Name] = dir
	credentials := s.Node.IssueCredentials(fmt.Sprintf("tenant/%s/%s/%s", Tenant, role, connector.Name))
	rig.Write(s.T, filepath.Join(dir, "secret"), rig.Secret)
	path := rig.Write(s.T, filepath.Join(dir, "config.toml"),
		fmt.Sprintf("nodes = [%q]\ncredentials = %q\n%s\n", s.Node.ConnectorAddress, credentials, settings))
	return s.RunConnector(connector, path)
}

// RunConnector is StartConnector for a configuration that exists. The log goes to the file "log" beside it.
func (s *Site) RunConnector(connector connect.Connector, path string) (stop func()) {
	s.T.Helper()
	logPath := filepath.Join(filepath.Dir(path), "log")
	logFile, err := os.OpenFile(logPath, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	rig.Check(s.T, err)
	log := hclog.New(&hclog.LoggerOptions{Output: logFile, DisableTime: true})
	rig.Check(s.T, connector.Check(path, log))

	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- connector.Run(ctx, path, log) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			s.T.Errorf("running the connector %s: %v", connector.Name, err)
		}
		_ = logFile.Close()
		if written, _ := os.ReadFile(logFile.Name()); s.T.Failed() {
			s.T.Logf("the log of %s ends with:\n%s", connector.Name, written[max(0, len(written)-1000):])
		}
	})
	s.T.Cleanup(stop)
	return stop
}

// ReadLog returns what the last connector of this name has logged.
func (s *Site) ReadLog(connector string) string {
	s.T.Helper()
	text, err := os.ReadFile(filepath.Join(s.ConnectorDirs[connector], "log"))
	rig.Check(s.T, err)
	return string(text)
}

// NewToken returns a token that nobody has seen.
func NewToken() wire.Secret { return wire.NewSecret(rand.Text()) }
