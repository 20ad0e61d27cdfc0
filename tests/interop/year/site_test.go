//go:build interop

package year

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

const (
	day    = 24 * time.Hour
	tenant = "acme"
	// stride is the longest jump. Daily timers fire only once in it, so it must be shorter than the seven days of a key.
	stride = 6 * day
)

// site is a company's installation. After its first day, the test reaches it only through programs that have the shifted clock.
type site struct {
	*clockFile
	t       *testing.T
	rack    *rig.Rack
	began   time.Time
	backups string
	people  []person // who take turns, because a code works once
	signIns int

	office, branch *machine
}

type person struct{ name, seed string }

// machine has a RADIUS connector, and a client that a timer of the package renews.
type machine struct {
	name   string
	radius rig.Connector
	timer  *timer
	config string   // of the client
	login  []string // the command with which the client verifies a code, without the account
	off    bool
}

func newSite(t *testing.T) *site {
	binary := buildShifted(t)
	t.Setenv(firmwaresim.BinaryVariable, binary)
	s := &site{clockFile: newClock(t), t: t, began: time.Now(), backups: t.TempDir()}
	ctx := rig.Deadline(t, 3*rig.Patience)
	config := firmwaresim.Config{Dir: t.TempDir() + "/rack", Binary: binary, Hardware: firmwaresim.SoftHSM}
	s.rack = rig.Open(t, config)
	for i, c := range s.rack.Chassis {
		text, err := os.ReadFile(c.ConfigFile())
		rig.Check(t, err)
		// The nodes take each jump for a long silence of their leader. A short heartbeat makes the election quick.
		quick := strings.Replace(string(text), "[cluster]\n", "[cluster]\nheartbeat = \"250ms\"\n", 1)
		rig.Write(t, c.ConfigFile(), fmt.Sprintf("%s[backup]\nto = %q\n", quick, s.backups))
		c.SetEnv(machineOf(i))
		rig.Check(t, c.PowerOff())
	}
	s.rack.Heal(t)
	for _, c := range s.rack.Chassis {
		if c.ModulePID() == 0 {
			t.Fatalf("the module of %s has no process of its own", c.ID())
		}
	}
	rig.Check(t, s.rack.Approved(ctx)(s.rack.Operator.PutPolicy(ctx, tenant, wire.Policy{AllowImport: true, OpenEnrolment: true})))
	files := t.TempDir()
	s.office = s.newMachine("office", "verifier", "strongroom-pam-renew", files, "connect", "pam", "--accepts", "code", "--account")
	s.branch = s.newMachine("branch", firmwaresim.Frontend, "strongroom-renew@branch", files, "account", "verify")

	branch := s.admit(firmwaresim.Frontend, "branch")
	s.limitToAYear(branch, "branch")

	frontend, err := s.rack.Client(branch)
	rig.Check(t, err)
	defer frontend.Close()
	for i := range 16 {
		p := person{fmt.Sprint("person", i), (rand.Text() + rand.Text())[:32]}
		_, err := frontend.PutAccount(ctx, p.name, wire.NewAccount{})
		rig.Check(t, err)
		uri := wire.NewSecret("otpauth://totp/acme:" + p.name + "?issuer=acme&secret=" + p.seed)
		_, err = frontend.AddCredential(ctx, p.name, wire.NewCredential{Authenticator: &wire.Authenticator{URI: uri}})
		rig.Check(t, err)
		s.people = append(s.people, p)
	}
	return s
}

func (s *site) admit(role, name string) firmwaresim.Credentials {
	c, err := s.rack.IssueClient(s.t.Context(), role, tenant, name)
	rig.Check(s.t, err)
	return c
}

// limitToAYear gives the admission of a front-end an end date. The other clients have none, which is the default.
func (s *site) limitToAYear(frontend firmwaresim.Credentials, name string) {
	key, err := client.Folder(frontend.Dir).PublicKey()
	rig.Check(s.t, err)

	ctx := s.t.Context()
	request := wire.ClientRequest{
		PublicKey: key, Role: firmwaresim.Frontend, Tenant: tenant, Name: name,
		LifetimeSeconds: int64(365 * day / time.Second),
	}
	rig.Check(s.t, s.rack.Approved(ctx)(s.rack.Operator.AdmitClient(ctx, request)))
}

func (s *site) newMachine(name, role, unit, files string, login ...string) *machine {
	m := &machine{name: name, login: login, timer: newTimer(s.t, unit, strings.NewReplacer(" /", " "+files+"/"))}
	m.config = m.timer.command[len(m.timer.command)-1]
	rig.Check(s.t, os.MkdirAll(filepath.Dir(m.config), 0o700))
	rig.Check(s.t, os.Rename(s.rack.ClientConfig(s.t, s.admit(role, name), ""), m.config))
	m.timer.boot(s.now())
	m.radius = s.rack.Connector(s.t, "radius", s.admit("verifier", name+"-radius"), `listen = "127.0.0.1:0"
[[clients]]
network = "127.0.0.1/32"
secret_file = "secret"
service = "vpn"
accepts = ["code"]`)
	return m
}

func (s *site) running() (all []*machine) {
	for _, m := range []*machine{s.office, s.branch} {
		if !m.off {
			all = append(all, m)
		}
	}
	return all
}

func (s *site) day() int { return int(s.now().Sub(s.began) / day) }

func (s *site) logf(format string, args ...any) {
	s.t.Helper()
	s.t.Logf("day %3d, %s: %s", s.day(), s.now().Format(time.DateTime), fmt.Sprintf(format, args...))
}

func (s *site) must(what string, err error) {
	s.t.Helper()
	if err == nil {
		return
	}
	for _, c := range s.rack.Chassis {
		log, _ := c.Logs()
		s.t.Logf("%s said:\n%s", c.ID(), log[max(0, len(log)-6000):])
	}
	s.t.Fatalf("day %d: %s: %v", s.day(), what, err)
}

func (s *site) run(stdin string, args ...string) string {
	s.t.Helper()
	out, err := s.rack.Run(rig.Deadline(s.t, rig.Patience), stdin, args...)
	s.must(strings.Join(args, " ")+": "+out, err)
	return out
}

// operator runs a command as one of the operators.
func (s *site) operator(n int, args ...string) string {
	s.t.Helper()
	out, err := s.rack.RunAs(rig.Deadline(s.t, rig.Patience), s.rack.OperatorNamed(firmwaresim.Operators[n]), "", args...)
	s.must(strings.Join(args, " "), err)
	return out
}

// awaitNodes waits until each node can verify codes. Nobody helps it.
func (s *site) awaitNodes() {
	s.t.Helper()
	for _, c := range s.rack.Chassis {
		s.must("waiting for "+c.ID(), c.AwaitReady(rig.Deadline(s.t, rig.Patience)))
	}
}

func (s *site) runTimers() {
	s.t.Helper()
	for _, m := range s.running() {
		if m.timer.elapses(s.now()) {
			s.run("", m.timer.command[1:]...)
		}
	}
}

func (s *site) nextCode() (account, code string) {
	p := s.people[s.signIns%len(s.people)]
	s.signIns++
	return p.name, rig.OathtoolAt(s.t, p.seed, s.now(), "--totp")
}

// signIn has somebody sign in at each connector and each client. The first code has to work.
func (s *site) signIn() {
	s.t.Helper()
	for _, m := range s.running() {
		if got, _ := m.radius.Gateway().Ask(s.nextCode()); got != "Access-Accept" {
			s.must("RADIUS in the "+m.name, errors.New(got))
		}
		account, code := s.nextCode()
		s.run(code+"\n", append(m.login[:len(m.login):len(m.login)], account, "--client-config", m.config)...)
	}
}

func (s *site) scrape(ctx context.Context) (nodes, connectors []target) {
	for _, c := range s.rack.Chassis {
		page, _ := rig.Get(ctx, "http://"+c.MetricsAddr()+"/metrics") // empty if it is down
		nodes = append(nodes, target{"strongroom", c.ID(), page})
	}
	for _, m := range []*machine{s.office, s.branch} {
		page, _ := rig.Get(ctx, "http://"+m.radius.Monitor+"/metrics")
		connectors = append(connectors, target{"connectors-strongroom", m.name, page})
	}
	return nodes, connectors
}
