//go:build e2e && !race

package models

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"text/template"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/cli"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/engine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// The directory's groups. testdata/bystanders.toml has their rules.
const (
	staffGroup       = "Staff"       // directory sync suspends everyone else
	remoteGroup      = "Remote"      // only its members may use the VPN
	blockedGroup     = "Blocked"     // denied everywhere
	onLeaveGroup     = "OnLeave"     // denied everywhere, and at times empty
	contractorsGroup = "Contractors" // denied at the VPN
	auditedGroup     = "Audited"     // denied everywhere, and in groups_may_be_empty
	obsoleteGroup    = "Obsolete"    // denied everywhere, until it is emptied and deleted
)

const (
	month = 30 * site.Day
	year  = 365 * site.Day
)

// deployment is a real node, with the connectors that `strongroom connect apply` has set up. It needs rig.RunAt, which
// gives all programs one clock.
type deployment struct {
	*site.Site
	outsideServices

	dir           string
	rack          *rig.Rack
	node          *firmwaresim.Chassis
	nodeSettings  string
	radius        *rig.Program
	radiusMetrics string
	renewedAt     time.Time
}

func startDeployment(t *testing.T) *deployment {
	d := &deployment{Site: site.New(t, site.Config{}), dir: t.TempDir(), renewedAt: time.Now()}
	d.Clock.StepAll = d.advanceClocks
	d.startDirectory()
	d.startOutsideServices()
	d.startNode()
	d.startConnectors()

	// company.toml has no section for these two clients.
	d.Frontend = d.admitClient("frontend", "application", "--until-suspended", "--exempt-from-rules")
	d.admitClient("verifier", "pam", "--until-suspended")
	bothServers := fmt.Sprintf(`urls = ["ldaps://%s", `, d.firstDirectoryServer.Address)
	ldap := strings.Replace(d.Directory.Table(), "urls = [", bothServers, 1)
	rig.Write(t, d.path("pam.toml"), fmt.Sprintf("nodes = [%q]\ncredentials = 'pam'\n%s", d.node.APIAddr(), ldap))
	return d
}

func (d *deployment) path(name string) string { return filepath.Join(d.dir, name) }

func (d *deployment) startDirectory() {
	if folder := os.Getenv(sambaVariable); folder != "" {
		// Other tests can't share a domain that is created in the past. This process runs no other test.
		rig.Check(d.T, os.Setenv(sambaVariable, filepath.Join(folder, "past")))
	}
	d.Directory = rig.StartCompany(d.T, "founder")
	d.Directory.DisablePasswordExpiry()

	for _, group := range lastingGroups {
		d.Directory.AddGroup(group, "founder")
	}
	d.Directory.AddGroup(obsoleteGroup, "founder")
	d.Directory.AddGroup(auditedGroup)
}

func (d *deployment) startNode() {
	config := firmwaresim.Config{Dir: d.T.TempDir(), Binary: rig.Binary(d.T), Nodes: 1, Hardware: firmwaresim.SoftHSM}
	d.rack = rig.Open(d.T, config)
	d.node = d.rack.Chassis[0]
	d.T.Cleanup(func() {
		if log, _ := d.node.Logs(); d.T.Failed() {
			d.T.Logf("the node's log ends with:\n%s", log[max(0, len(log)-3000):])
		}
	})

	settings, err := os.ReadFile(d.node.ConfigFile())
	rig.Check(d.T, err)
	rig.Check(d.T, os.Mkdir(d.path("backups"), 0o700))
	// With a short heartbeat, a restarted node elects itself sooner.
	d.nodeSettings = strings.Replace(string(settings), "[cluster]\n", "[cluster]\nheartbeat = '250ms'\n", 1) +
		fmt.Sprintf("[backup]\nto = %q\n", d.path("backups"))
	d.restartNode()
}

func (d *deployment) restartNode() {
	d.restartNodeWith("")
	d.awaitNode()
}

// restartNodeWith adds tables to the node's usual settings. It doesn't wait until the node is ready.
func (d *deployment) restartNodeWith(tables string) {
	rig.Check(d.T, d.node.Kill())
	rig.Write(d.T, d.node.ConfigFile(), d.nodeSettings+tables)
	rig.Check(d.T, d.node.PowerOn(d.T.Context()))
}

func (d *deployment) awaitNode() { rig.Check(d.T, d.node.AwaitReady(rig.Deadline(d.T, rig.Patience))) }

func (d *deployment) startConnectors() {
	portal, sms := rig.FreeAddress(d.T), rig.FreeAddress(d.T)
	d.RADIUSAddress, d.radiusMetrics = rig.FreeAddress(d.T), rig.FreeAddress(d.T)

	// The node reaches the portal through a relay, and browsers reach it directly.
	d.webhook = rig.StartRelay(d.T, portal)
	d.PortalURL = "http://" + strings.Replace(d.webhook.Address, "127.0.0.1", site.RelyingParty, 1)
	d.Web.Transport = &http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, portal)
	}}

	d.applyCompanyFile("testdata/bystanders.toml", map[string]any{
		"Folder": d.dir, "Directory": d.Directory, "FirstDirectoryServer": d.firstDirectoryServer.Address,
		"Portal": portal, "PortalURL": d.PortalURL, "RADIUS": d.RADIUSAddress, "RADIUSMetrics": d.radiusMetrics,
		"SMS": sms, "SMSProvider": d.smsProvider.Address, "MailServer": d.mailServer.Address, "SIEM": d.siem.Address,
	})

	for _, name := range []string{"siem", "sms", "portal"} {
		d.startConnector(name)
	}
	d.startRADIUS()
	rig.AwaitPort(d.T, portal)
	rig.AwaitPort(d.T, sms)
	d.T.Cleanup(d.Web.CloseIdleConnections)
}

func (d *deployment) applyCompanyFile(path string, values map[string]any) {
	var text strings.Builder
	rig.Check(d.T, template.Must(template.ParseFiles(path)).Execute(&text, values))
	apply := []string{
		"connect", "apply", "--file", rig.Write(d.T, d.path("company.toml"), text.String()),
		"--secret", "ldap.secret=" + d.Directory.PasswordFile,
		"--secret", "vpn.secret=" + rig.Write(d.T, d.path("gateway"), rig.Secret),
	}

	d.runAsOperators(apply...) // changes the cluster
	d.runAsOperators(apply...) // writes the connectors' files
}

func (d *deployment) startConnector(name string) *rig.Program {
	return rig.Start(d.T, "strongroom", "connect", name, "--config", d.path(name+".toml"))
}

func (d *deployment) startRADIUS() {
	d.radius = d.startConnector("radius")
	d.radius.Await(`listening: address="?` + d.RADIUSAddress)
}

// admitClient has operators admit a client, whose folder gets its name.
func (d *deployment) admitClient(role, name string, flags ...string) *client.Client {
	command := []string{"client", "admit", "--tenant", site.Tenant, "--role", role, "--name", name, "--out", d.path(name)}
	d.runAsOperators(append(command, flags...)...)

	admitted := d.openClient(firmwaresim.Credentials{Dir: d.path(name)})
	client.Folder(d.path(name)).RenewWhenRefused(admitted, func(error) {})
	return admitted
}

func (d *deployment) openClient(credentials firmwaresim.Credentials) *client.Client {
	opened, err := d.rack.Client(credentials)
	rig.Check(d.T, err)
	d.T.Cleanup(opened.Close)
	return opened
}

// openOperator begins a new session, because one lasts only for hours.
func (d *deployment) openOperator() *client.Client { return d.openClient(d.rack.Rack.Operator()) }

// runCommand runs the command line in this process. The error includes all that it has printed.
func (d *deployment) runCommand(stdin string, args ...string) error {
	var stdout, stderr strings.Builder
	program := cli.Program{Stdin: strings.NewReader(stdin), Stdout: &stdout, Stderr: &stderr}
	if code := program.Run(d.T.Context(), args); code != 0 {
		return fmt.Errorf("`strongroom %s` exits with %d:\n%s%s", strings.Join(args, " "), code, &stdout, &stderr)
	}
	return nil
}

func (d *deployment) runWithKey(folder string, args ...string) error {
	return d.runCommand("", append(args,
		"--nodes", d.node.APIAddr(), "--credentials", folder, "--timeout", rig.Patience.String(), "--yes")...)
}

// runAsOperators has one operator run a command, and another approve what it proposes.
func (d *deployment) runAsOperators(args ...string) {
	rig.Check(d.T, d.runWithKey(d.rack.Rack.Operator().Dir, args...))

	all, err := d.openOperator().GetProposals(d.T.Context())
	rig.Check(d.T, err)
	for _, proposal := range all.Proposals {
		if proposal.State == "open" {
			rig.Check(d.T, d.runWithKey(d.rack.OperatorNamed("bob").Dir, "proposal", "approve", proposal.ID))
		}
	}
}

// advanceClocks lets time pass, in steps after which a key can still be renewed. A step fires no timer, and the node
// doesn't take it for elapsed time. So this confirms each one, and stands in for the daily renewal of keys.
func (d *deployment) advanceClocks(duration time.Duration) {
	for ; duration > 0; duration -= month {
		rig.AdvanceClock(d.T, min(duration, month))
		d.confirmClock()
		if time.Now().Round(0).Sub(d.renewedAt) >= site.Day {
			d.renewKeys()
		}
	}
}

// confirmClock does what `strongroom clock` does.
func (d *deployment) confirmClock() {
	rig.Check(d.T, engine.ConfirmClock(filepath.Join(d.node.DataDir(), datadir.ClusterDir), time.Now()))
	d.awaitNode()
}

// renewKeys runs about 50 times in a history. A node allows each client 60 renewals in a real hour.
func (d *deployment) renewKeys() {
	for _, name := range []string{"portal", "radius", "directory", "siem", "pam", "application"} {
		rig.Check(d.T, d.runWithKey(d.path(name), "client", "renew"))
	}
	d.renewedAt = time.Now()
}
