package company

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/connect/dirsync"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/tests/rig"
)

// site is a company with a real node and a real directory. Each server is a folder. In the place of systemd, a restart
// has the connector read its configuration, and then decide without listening.
type site struct {
	*testCluster
	directory *rig.Directory
	dir       string
	hostnames map[server]string // that differ from the names in the file
	units     map[string]*unit  // those that run, by HOST/CONNECTOR
	hasFailed map[string]bool   // the units whose last restart has
	isManual  bool              // the servers have no systemd

	// afterStep is called after each request and each signature. It stops apply by returning errStopped.
	afterStep func(at server, q *request) error
	// beforeRestart fails a restart with its error. With errStopped, the server's program dies there instead.
	beforeRestart func() error

	shownKeys map[server][]byte // public keys that servers claim in the place of their own
}

// unit is a connector that runs.
type unit struct {
	explainer    *connect.Explainer    // of a portal or a RADIUS server
	synchroniser *dirsync.Synchroniser // of the synchronisation
	stop         func()
}

var (
	errStopped = errors.New("stopped by the test")

	people  = []string{"ann", "ben", "ida"}
	members = map[string][]string{"Admins": {"ann"}, "Staff": {"ann", "ben"}, "Lab": {"ben", "ida"}, "All": people}
)

// startSite applies a file, and gives everybody a token. The text is added to the configuration of slapd.
func startSite(t *testing.T, first companyFile, slapdConfig string) *site {
	t.Parallel()
	return startSiteOn(startCluster(t), first, slapdConfig)
}

func startSiteOn(cluster *testCluster, first companyFile, slapdConfig string) *site {
	t := cluster.t
	s := &site{
		testCluster: cluster, dir: t.TempDir(), hostnames: map[server]string{}, units: map[string]*unit{},
	}
	s.hasFailed = map[string]bool{}
	s.directory = rig.StartOpenLDAP(t, slapdConfig)
	s.directory.Add(people...)
	for group, names := range members {
		s.directory.AddGroup(group, names...)
	}
	t.Cleanup(func() {
		for _, u := range s.units {
			u.stop()
		}
	})
	s.clearFaults()
	writeTokenKeys(t, s.pathOf("a", tokenKeysFile))
	s.applyWhole(first, "ldap.secret="+s.directory.PasswordFile)

	key, err := client.Folder(s.pathOf("a", "portal")).TLS()
	rig.Check(t, err)
	portal := s.newClient(key)
	for _, name := range people {
		uri := wire.NewSecret("otpauth://totp/token?secret=" + (rand.Text() + rand.Text())[:32])
		app := wire.NewCredential{Authenticator: &wire.Authenticator{URI: uri}}
		_, err := portal.AddCredential(t.Context(), name, app)
		rig.Check(t, err)
	}
	return s
}

// tokenKeys are shared by all sites. Otherwise, each trial in a site's first apply would generate an RSA key.
var tokenKeys struct {
	sync.Mutex
	content []byte
}

func writeTokenKeys(t *testing.T, path string) {
	tokenKeys.Lock()
	defer tokenKeys.Unlock()
	rig.Check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	if tokenKeys.content != nil {
		rig.Write(t, path, string(tokenKeys.content))
		return
	}

	_, err := oidc.PlanKey(path, time.Now())
	rig.Check(t, err)
	tokenKeys.content, err = os.ReadFile(path)
	rig.Check(t, err)
}

func (s *site) clearFaults() {
	s.afterStep, s.beforeRestart = func(server, *request) error { return nil }, func() error { return nil }
}

func (s *site) pathOf(at server, name string) string { return filepath.Join(s.dir, string(at), name) }

// runAs runs plan or apply as an operator, and returns all that it prints.
func (s *site) runAs(operator string, f companyFile, a Apply) (_ *Result, printed string, err error) {
	if a.Company, err = parseCompany(filepath.Join(s.dir, DefaultFile), []byte(f.format(s))); err != nil {
		return nil, "", err
	}

	var out strings.Builder
	a.Operator = s.operators[operator]
	a.Terminal, a.transport = &term.Terminal{In: strings.NewReader(""), Out: &out, Err: &out, Yes: true}, s.deliver
	a.Show = func(lines []string) { fmt.Fprintln(&out, strings.Join(lines, "\n")) }
	a.Sign = func(p *wire.Proposal) (*wire.Proposal, error) {
		signed, err := s.operators[operator].Sign(p)
		return signed, cmp.Or(err, s.afterStep("", &request{Step: "sign"}))
	}

	result, err := a.Run(s.t.Context())
	return result, out.String(), err
}

// mustRun has alice run plan or apply, which must print some texts.
func (s *site) mustRun(f companyFile, a Apply, wanted ...string) *Result {
	s.t.Helper()
	result, printed, err := s.runAs("alice", f, a)
	if err != nil {
		s.t.Fatalf("%v\n%s", err, printed)
	}
	for _, text := range wanted {
		if !strings.Contains(printed, text) {
			s.t.Errorf("%q is missing in:\n%s", text, printed)
		}
	}
	return result
}

func (s *site) mustFail(f companyFile, a Apply, want string) {
	s.t.Helper()
	if _, printed, err := s.runAs("alice", f, a); err == nil || !strings.Contains(err.Error(), want) {
		s.t.Fatalf("want an error with %q, got %v\n%s", want, err, printed)
	}
}

func (s *site) applyWhole(f companyFile, secrets ...string) {
	s.t.Helper()
	if s.mustRun(f, Apply{Secrets: secrets}); s.approveAll() > 0 {
		s.mustRun(f, Apply{})
	}
	s.synchronise()
}

// deliver takes the place of ssh.
func (s *site) deliver(at server, ctx context.Context, sent *request) (answer reply, err error) {
	defer func() {
		if cause := recover(); cause == errStopped {
			err = cmp.Or(s.afterStep(at, sent), errStopped)
		} else if cause != nil {
			panic(cause)
		}
	}()

	var q request
	rig.Check(s.t, json.Unmarshal([]byte(formatValue(sent)), &q))
	q.Folder = s.pathOf(at, "")
	units := unitManager{
		runCommand:   func(_ context.Context, words ...string) (string, error) { return s.runUnit(at, &q, words[0]) },
		awaitService: func(*installation, context.Context, []string) error { return nil },
	}

	rig.Check(s.t, json.Unmarshal([]byte(formatValue(answerRequest(ctx, &q, units))), &answer))
	answer.State.Hostname = cmp.Or(s.hostnames[at], string(at))
	if key := s.shownKeys[at]; key != nil && q.Step == stepInspect {
		answer.State.PublicKeys["credentials"] = key
	}
	return answer, s.afterStep(at, &q)
}

func (s *site) runUnit(at server, q *request, verb string) (_ string, err error) {
	name, path := string(at)+"/"+q.Connector, s.pathOf(at, q.Connector+".toml")
	switch {
	case s.isManual, verb == "enable":
		return "", nil
	case verb == "show" && s.units[name] != nil:
		return "ExecStart=" + path + "\nActiveState=active\n", nil
	case verb == "show" && s.hasFailed[name]:
		return "ExecStart=" + path + "\nActiveState=failed\n", nil
	case verb == "show":
		return "ExecStart=" + path + "\nActiveState=inactive\n", nil
	case verb == "restart":
		if err = s.beforeRestart(); err == errStopped {
			panic(err)
		}
	}

	if former := s.units[name]; former != nil {
		former.stop()
		delete(s.units, name)
	}
	if s.hasFailed[name] = err != nil; err != nil || verb == "disable" {
		return "", err
	}

	u := &unit{stop: func() {}}
	switch findPart(q.Connector) {
	case syncPart:
		u.synchroniser, u.stop, err = connect.OpenSynchroniser(path, hclog.NewNullLogger())
	case portalPart, radiusPart:
		u.explainer, err = connect.OpenExplainer(path, hclog.NewNullLogger())
		u.stop = u.explainer.Close
	}
	if err == nil {
		s.units[name] = u
	}
	return "", err
}

// synchronise makes a run, if the synchronisation is on.
func (s *site) synchronise() {
	if u := s.units["a/directory"]; u != nil {
		_, err := u.synchroniser.Run(s.t.Context(), dirsync.Options{})
		rig.Check(s.t, err)
	}
}

// attempt is a sign-in with the right password and the right code.
type attempt struct {
	person, application string
	isInOffice          bool
}

// getsIn asks every portal and RADIUS server that runs.
func (s *site) getsIn(a attempt) bool {
	q := connect.Question{Name: a.person, Application: a.application, Address: netip.MustParseAddr("203.0.113.7")}
	if a.isInOffice {
		q.Address = netip.MustParsePrefix(office).Addr().Next()
	}

	for _, u := range s.units {
		if u.explainer == nil {
			continue
		}
		explanation, err := u.explainer.Explain(s.t.Context(), q)
		switch {
		case err == nil && explanation.GetsIn:
			return true
		case err == nil, strings.Contains(err.Error(), "--application must be"),
			strings.Contains(err.Error(), "suspended"):
		default:
			s.t.Fatal(err)
		}
	}
	return false
}
