//go:build e2e

package manual

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// company has what the tutorial needs before its first command.
type company struct {
	rack      *rig.Rack
	desk      *rig.Desk
	servers   servers
	units     *units
	directory *rig.Directory
	mail      *rig.MailServer
	staff     int

	tlsDir      string // has the certificate of the proxies and the SIEM
	authorities *x509.CertPool
	// All servers share one network, so each has ports of its own: for its proxy, and for the portal or the desk behind it.
	proxies, backends                 map[string]string
	portalURL, deskURL, radiusAddress string
	siemHasSetup                      atomic.Bool

	// What people get during the tutorial.
	secrets  map[string]string // by their files
	passkeys map[string]*passkeytest.Key
}

var officers = []string{"olga", "otto", "omar"}

// isInterop says whether the directory is Samba, and the servers are real.
func isInterop() bool { return os.Getenv("STRONGROOM_SAMBA") != "" }

// newCompany has Ann, Ben and Ida in Staff through another group. The visitor isn't in it.
func newCompany(t *testing.T, staff int) *company {
	c := &company{
		servers: newServers(t, isInterop()), directory: rig.StartCompany(t, append([]string{"ann", "ben", "ida", "visitor"}, officers...)...), mail: rig.StartMailServer(t),
		staff: staff, tlsDir: t.TempDir(), authorities: x509.NewCertPool(), proxies: map[string]string{}, backends: map[string]string{},
		radiusAddress: rig.FreeAddress(t), secrets: map[string]string{}, passkeys: map[string]*passkeytest.Key{},
	}
	c.authorities.AppendCertsFromPEM([]byte(rig.Shell(t, c.tlsDir, "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "+
		"-subj /CN=acme -addext subjectAltName=DNS:localhost,IP:127.0.0.1 -keyout tls.key -out tls.pem; cat tls.pem")))
	t.Setenv("SSL_CERT_FILE", c.tlsDir+"/tls.pem") // for the node's webhook, in the place of a public authority
	c.rack = rig.OpenCopy(t)
	c.desk, c.units = c.rack.Desk(t), startUnits(t, c.servers)
	c.directory.AddGroup("Engineering", "ann", "ben", "ida")
	c.directory.AddGroup("Desk", officers...)
	c.directory.AddGroup("Staff", "Engineering", "Desk")
	c.directory.AddMany(staff-3-len(officers), "Staff")
	rig.Shell(t, c.desk.Path(""), fmt.Sprintf("cat %s %s/tls.pem %s/tls.pem >acme-ca.pem", c.directory.Authority, c.mail.Dir, c.tlsDir))
	c.startProxies(t)
	return c
}

// startProxies runs nginx with the tutorial's configuration for each server.
func (c *company) startProxies(t *testing.T) {
	config := "daemon off; master_process off; pid nginx.pid; events {} http { access_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += kind + "_temp_path temporary;\n"
	}
	for _, host := range serverNames {
		c.proxies[host], c.backends[host] = rig.FreeAddress(t), rig.FreeAddress(t)
		here := strings.NewReplacer("443", c.proxies[host], "127.0.0.1:7310", c.backends[host], "/etc/nginx", c.tlsDir)
		config += here.Replace(codeblock.Text(t, "block:tutorial-proxy"))
	}
	rig.Start(t, "/usr/sbin/nginx", "-e", "stderr", "-p", c.tlsDir, "-c", rig.Write(t, c.tlsDir+"/nginx.conf", config+"}"))
	rig.AwaitPort(t, c.proxies[inner])
	asURL := strings.NewReplacer("127.0.0.1", "https://localhost")
	c.portalURL, c.deskURL = asURL.Replace(c.proxies[p1]), asURL.Replace(c.proxies[inner])
}

// startSIEM receives syslog, and looks for the entry of the proposal.
func (c *company) startSIEM(t *testing.T) (address string) {
	pair, err := tls.LoadX509KeyPair(c.tlsDir+"/tls.pem", c.tlsDir+"/tls.key")
	rig.Check(t, err)
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
	rig.Check(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			words := bufio.NewScanner(conn)
			for words.Split(bufio.ScanWords); words.Scan(); {
				c.siemHasSetup.CompareAndSwap(false, strings.Contains(words.Text(), "set-up-tenant"))
			}
			conn.Close()
		}
	}()
	return listener.Addr().String()
}

// command is a line on the operator's machine.
func (c *company) command(t *testing.T, line string) *exec.Cmd {
	command := exec.CommandContext(rig.Deadline(t, 4*rig.Patience), "bash", "-c", line)
	command.Dir = c.desk.Path("")
	path := c.servers.dir + ":" + strings.TrimSuffix(rig.Binary(t), "/strongroom") + ":" + os.Getenv("PATH")
	command.Env = append(os.Environ(), "HOME="+command.Dir, "XDG_CONFIG_HOME=", "PATH="+path)
	return command
}

// run runs a line without a terminal. It has to end with an exit code, and to say some things.
func (c *company) run(t *testing.T, line string, wantCode int, wanted ...string) string {
	t.Helper()
	command := c.command(t, line)
	printed, _ := command.CombinedOutput() // the exit code is checked
	said := string(printed)
	if code := command.ProcessState.ExitCode(); code != wantCode || slices.ContainsFunc(wanted, func(w string) bool { return !strings.Contains(said, w) }) {
		t.Fatalf("%s: exit code %d, want %d and %q:\n%s", line, code, wantCode, wanted, said)
	}
	return requireNoSecret(t, said)
}

func requireNoSecret(t *testing.T, text string) string {
	t.Helper()
	for _, secret := range []string{rig.SearcherPassword, rig.MailPassword, "whsec_", "PRIVATE KEY"} {
		if strings.Contains(text, secret) {
			t.Fatalf("%q is in:\n%s", secret, text)
		}
	}
	return text
}

// approve has a second operator run the command that another one has printed.
func (c *company) approve(t *testing.T, said string) {
	t.Helper()
	rig.Converse(t, c.command(t, approveCommand.FindString(said)+" --credentials ~/.config/strongroom/bob"), signing)
}

func (c *company) listProposals(t *testing.T) []wire.Proposal {
	t.Helper()
	all, err := c.rack.Operator.GetProposals(t.Context())
	rig.Check(t, err)
	return slices.DeleteFunc(all.Proposals, func(p wire.Proposal) bool { return !strings.Contains(p.Text, `"acme"`) })
}

// editFile replaces texts in company.toml, each of which it must have.
func (c *company) editFile(t *testing.T, oldAndNew ...string) (undo func()) {
	t.Helper()
	path := c.desk.Path("company.toml")
	before, err := os.ReadFile(path)
	rig.Check(t, err)
	for pair := range slices.Chunk(oldAndNew, 2) {
		if !strings.Contains(string(before), pair[0]) {
			t.Fatalf("the file lacks %s:\n%s", pair[0], before)
		}
	}
	rig.Write(t, path, strings.NewReplacer(oldAndNew...).Replace(string(before)))
	return func() { rig.Write(t, path, string(before)) }
}

// listServersFiles has the mode, the owner and the hash of each file beside the configurations. Running connectors change their keys.
func (c *company) listServersFiles(t *testing.T) string {
	return rig.Shell(t, c.servers.dir, `find */ -maxdepth 3 -type f -path '*/etc/strongroom/*' -printf '%m %U ' -exec sha256sum {} \; | sort -k 4`)
}

func (c *company) checkSecretFiles(t *testing.T) {
	t.Helper()
	for line := range strings.Lines(rig.Shell(t, c.servers.dir, `find */ -regextype egrep -regex '.*(\.secret|\.pin|(key|push|tokens)\.pem)' -printf '%m %U %p\n'`)) {
		if !strings.HasPrefix(line, "600 ") || c.servers.isReal && strings.HasPrefix(line, "600 0 ") || strings.Contains(line, "radius-smtp") {
			t.Errorf("a secret with the wrong mode, owner or connector: %s", line)
		}
	}
}

// askVPN returns what radclient says.
func (c *company) askVPN(t *testing.T, name, password string) string {
	t.Helper()
	return rig.Shell(t, "", fmt.Sprintf(`echo 'User-Name = %s, User-Password = "%s", Message-Authenticator = 0x00' | `+
		"radclient -r 10 -t 2 -S %s %s auth || true", name, password, c.servers.file(inner, "vpn.secret"), c.radiusAddress))
}
