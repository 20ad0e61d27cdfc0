//go:build e2e

package audit

import (
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/cli"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/engine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// startSite runs a rack of one node, a directory, the portal and RADIUS. The node is the real program, because only that
// has a safe, and can be restored.
func (l *life) startSite(t testing.TB, clientTables string) {
	l.Site = site.New(t, site.Config{Company: true, PortalTables: func(*rig.Directory) string {
		return clientTables
	}})
	l.Directory = rig.StartOpenLDAP(l.T, "")
	l.Directory.SetPolicy("pwdMaxAge", "0")
	l.Directory.Add("admin")
	l.Directory.AddGroup("admins", "admin")

	l.rack = rig.Open(l.T, firmwaresim.Config{Dir: l.path("rack"), Nodes: 1, Hardware: firmwaresim.SoftHSM})
	l.Clock.StepAll = l.stepClock
	address := l.chassis().APIAddr()
	l.Node = &site.ServedNode{T: l.T, Address: address, ConnectorAddress: address, Admit: l.admit}

	portalAddress := rig.FreeAddress(l.T)
	l.PortalURL = "http://" + strings.Replace(portalAddress, "127.0.0.1", site.RelyingParty, 1)
	l.createTenant()
	l.Frontend = l.Node.NewClient("tenant/" + site.Tenant + "/frontend/it")
	client.Folder(l.path("it")).RenewWhenRefused(l.Frontend, func(error) {})

	l.StartPortal(portalAddress)
	l.StartRADIUS()
	l.T.Cleanup(l.Web.CloseIdleConnections)
}

func (l *life) createTenant() {
	l.Policy = wire.Policy{
		NoResetWait: true,
		Managed:     true, FoldNames: true, AllowReveal: true, AllowAppPasswords: true, LogCountries: true, KeepNamesDays: 3660,
		PasskeyRPID: site.RelyingParty, PasskeyOrigins: []string{l.PortalURL}, RuleClients: []string{"portal", "radius"},
	}
	for _, name := range []string{"olga", "otto"} {
		_, private, err := ed25519.GenerateKey(rand.Reader)
		rig.Check(l.T, err)
		key, err := ssh.NewSignerFromKey(private)
		rig.Check(l.T, err)
		l.Officers = append(l.Officers, site.Officer{Key: key})
		l.Policy.Officers = append(l.Policy.Officers, name+" account=none "+string(ssh.MarshalAuthorizedKey(key.PublicKey())))
	}
	l.approve(l.openOperator().PutPolicy(l.T.Context(), site.Tenant, l.Policy))

	l.Texts = &site.Inbox[wire.Message]{T: l.T}
	gateway := httptest.NewServer(l.Texts)
	l.T.Cleanup(gateway.Close)
	l.approve(l.openOperator().PutWebhook(l.T.Context(), site.Tenant, "gateway", wire.Webhook{URL: gateway.URL}))
}

func (l *life) chassis() *firmwaresim.Chassis { return l.rack.Chassis[0] }

func (l *life) isNodeOn() bool { return l.chassis().Power() == firmwaresim.On }

func (l *life) path(name string) string { return filepath.Join(l.dir, name) }

// newPath returns a path that no file has had, and that ends with the name.
func (l *life) newPath(name string) string {
	l.fileCount++
	return l.path(fmt.Sprintf("%d-%s", l.fileCount, name))
}

// stepClock advances the clock of all programs, and tells the node to believe it, as `strongroom clock` does.
func (l *life) stepClock(by time.Duration) {
	rig.AdvanceClock(l.T, by)
	if l.isNodeOn() {
		l.confirmClock()
		rig.Check(l.T, l.chassis().AwaitReady(rig.Deadline(l.T, rig.Patience)))
	}
}

func (l *life) confirmClock() {
	rig.Check(l.T, engine.ConfirmClock(filepath.Join(l.chassis().DataDir(), datadir.ClusterDir), time.Now()))
}

// openOperator begins a session of alice. One lasts only for hours.
func (l *life) openOperator() *client.Client {
	operator, err := l.rack.Client(l.rack.Rack.Operator())
	rig.Check(l.T, err)
	l.T.Cleanup(operator.Close)
	return operator
}

// openOfficers begins new sessions of both officers.
func (l *life) openOfficers() {
	for i, o := range l.Officers {
		session, err := client.Folder(l.rack.Rack.Operator().Dir).Session(o.Key)
		rig.Check(l.T, err)
		config := client.Config{Nodes: []string{l.Node.Address}, TLS: session, Timeout: rig.Patience}
		l.Officers[i].Client, err = client.New(config)
		rig.Check(l.T, err)
		l.T.Cleanup(l.Officers[i].Close)
	}
}

// approve has alice sign a proposal, and bob too if it needs two.
func (l *life) approve(p *wire.Proposal, err error) {
	l.T.Helper()
	rig.Check(l.T, l.rack.Approved(l.T.Context())(p, err))
}

// admit lets a client in for the whole life. Call it before the first backup, so that no restore loses the client.
func (l *life) admit(identity string) client.Folder {
	l.clients = append(l.clients, filepath.Base(identity))
	return l.admitVisitor(identity)
}

// admitVisitor lets a client in whose key nobody renews. The last part of the identity names its folder.
func (l *life) admitVisitor(identity string) client.Folder {
	const yearSeconds = 366 * 24 * 60 * 60
	parts := strings.Split(identity, "/")
	request := wire.ClientRequest{
		Role: parts[len(parts)-2], Name: parts[len(parts)-1], Tenant: site.Tenant,
		LifetimeSeconds: 3 * yearSeconds, KeyLifetimeSeconds: yearSeconds,
	}
	if request.Role == firmwaresim.Auditor {
		request.Tenant, request.NamesOf = "", []string{site.Tenant}
	}

	folder := client.Folder(l.path(request.Name))
	var err error
	request.PublicKey, err = folder.NewKey()
	rig.Check(l.T, err)
	l.approve(l.openOperator().AdmitClient(l.T.Context(), request))

	authority, err := os.ReadFile(l.rack.Rack.Operator().AuthorityFile())
	rig.Check(l.T, err)
	rig.Check(l.T, folder.Finish("spiffe://"+l.rack.TrustDomain()+"/"+identity, authority))
	return folder
}

// renewClients does what the clients' timers would do. The steps of the clock fire no timer.
func (l *life) renewClients() {
	for _, name := range l.clients {
		l.runAs(name, "client", "renew").requireSuccess()
	}
	l.renewedAt = l.slot
}

// commandResult is how a run of the command line has ended.
type commandResult struct {
	life           *life
	args           []string
	code           int
	stdout, stderr string
}

func (r commandResult) String() string {
	return fmt.Sprintf("`strongroom %s` ends with %d:\n%.3000s%s", strings.Join(r.args, " "), r.code, r.stdout, r.stderr)
}

func (r commandResult) requireSuccess() commandResult {
	r.life.T.Helper()
	if r.code != 0 {
		r.life.T.Fatal(r)
	}
	return r
}

// run runs the command line in this process.
func (l *life) run(args ...string) commandResult {
	var stdout, stderr strings.Builder
	program := cli.Program{Stdin: strings.NewReader(""), Stdout: &stdout, Stderr: &stderr}
	code := program.Run(l.T.Context(), args)
	return commandResult{life: l, args: args, code: code, stdout: stdout.String(), stderr: stderr.String()}
}

// runAs runs a command with the key of an admitted client, or of the operator alice.
func (l *life) runAs(name string, args ...string) commandResult {
	key := l.path(name)
	if name == "alice" {
		key = l.rack.Rack.Operator().Dir
	}
	return l.run(append(args, "--nodes", l.Node.Address, "--credentials", key, "--timeout", rig.Patience.String())...)
}
