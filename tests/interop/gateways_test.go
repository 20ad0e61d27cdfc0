//go:build interop

package interop

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// site is a company with a directory, and a machine with a gateway. The machine's files are those that the manual prints. They
// are in a folder of their own, and all addresses are loopback.
type site struct {
	*rig.Tenant
	t    *testing.T
	dir  string
	here *strings.Replacer
	port string // of the connector
}

func newSite(t *testing.T) *site {
	t.Helper()
	dir, err := os.MkdirTemp("", "gateway-") // short, for sockets; and servers that give up root must reach it
	rig.Check(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	rig.Check(t, os.Chmod(dir, 0o755))
	rig.Check(t, os.Mkdir(dir+"/pam.d", 0o755))
	rig.Certificate(t, dir)
	s := &site{Tenant: rig.Power(t).Tenant(t), t: t, dir: dir, port: shortPort(t)}
	s.here = strings.NewReplacer(
		"192.0.2.10", "127.0.0.1", "192.0.2.20", "127.0.0.1", "192.0.2.21", "127.0.0.1", "192.0.2.22", "127.0.0.1", "192.0.2.23", "127.0.0.1",
		"1812", s.port, "SECRET", rig.Secret, "/etc/radcli/dictionary", "/etc/radcli/dictionary",
		"/etc/openvpn/server", dir, "/etc/openvpn", dir, "/run/openvpn-server", dir, "/etc/radcli", dir,
		"pam_radius_auth.so", "pam_radius_auth.so conf="+dir+"/pam_radius_auth.conf",
		"pam_strongroom.so", fmt.Sprintf("%s/pam_strongroom.so config=%[1]s/pam.toml program=%s", dir, rig.Binary(t)))
	return s
}

// shortPort is a free UDP port of four digits: OpenVPN's plugin reads no more.
func shortPort(t *testing.T) (port string) {
	t.Helper()
	rig.Eventually(t, func(context.Context) error {
		port = fmt.Sprint(2000 + rand.IntN(5000))
		conn, err := net.ListenPacket("udp", "127.0.0.1:"+port)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return port
}

// printed returns a named block, with the site's addresses and folders.
func (s *site) printed(block string) string {
	s.t.Helper()
	return s.here.Replace(codeblock.Text(s.t, block))
}

// write writes a named block to a file of the machine, with what the page leaves to the reader.
func (s *site) write(name, block, more string) (path string) {
	s.t.Helper()
	return rig.Write(s.t, s.dir+"/"+name, s.printed(block)+more)
}

// connect starts the directory, and the connector for the gateway in a named block.
func (s *site) connect(block string) rig.Radius {
	s.t.Helper()
	table := regexp.MustCompile(`\w+\.secret`).ReplaceAllString(s.printed(block), "secret")
	table = strings.Replace(table, "[[radius.clients]]", "[[clients]]", 1) // as connect apply does
	return s.Radius("127.0.0.1:"+s.port, rig.StartDirectory(s.t, "ann", "ben").Table()+table)
}

// withPAM is a command line for which the site's folder is /etc/pam.d. The real one stays as it is.
func (s *site) withPAM(command ...string) []string {
	return append([]string{"--mount", "sh", "-c", `mount --bind "$0" /etc/pam.d && exec "$@"`, s.dir + "/pam.d"}, command...)
}

// run runs a client, with what the person types.
func (s *site) run(lines []string, name string, arguments ...string) (said string, ok bool) {
	c := exec.CommandContext(rig.Deadline(s.t, rig.Patience), name, arguments...)
	c.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	out, err := c.CombinedOutput()
	return string(out), err == nil
}

// twoFactors has ann sign in three times with the same code: with a wrong password, with the right one, and again.
func (s *site) twoFactors(signIn func(password, code string) (said string, in bool)) {
	s.t.Helper()
	ann := s.Named("ann")
	rig.SteadyStep()
	code := rig.Oathtool(s.t, ann.Import(), "--totp")
	try := func(what, password string, want bool) {
		s.t.Helper()
		said, in := signIn(password, code)
		if in != want {
			s.t.Fatalf("%s: in is %t, want %t:\n%s", what, in, want, said)
		}
		s.t.Logf("%s: in is %t", what, in)
	}
	try("a wrong password with the right code", "any password", false)
	if a := ann.Read(0); a.Failures != 0 || len(a.SignIns) != 0 {
		s.t.Errorf("the wrong password has reached the cluster: %+v", a)
	}
	try("the right password with that code", rig.Password, true)
	try("both again", rig.Password, false)
}

func TestPAMRadiusNeedsPasswordAndCode(t *testing.T) {
	s := newSite(t)
	s.connect("block:pam-radius-gateway")
	s.write("pam_radius_auth.conf", "block:pam-radius-servers", "")
	s.write("pam.d/sudo", "block:pam-radius-sudo", "")
	s.twoFactors(func(password, code string) (string, bool) {
		return s.run([]string{password, code}, "unshare", s.withPAM("pamtester", "sudo", "ann", "authenticate")...)
	})
}

func TestOcservNeedsPasswordAndCode(t *testing.T) {
	s := newSite(t)
	s.connect("block:ocserv-gateway")
	s.write("radiusclient.conf", "block:ocserv-radcli", "")
	s.write("servers", "block:ocserv-secret", "")
	address := rig.FreeAddress(t)
	config := s.write("ocserv.conf", "block:ocserv-server", fmt.Sprintf(`listen-host = 127.0.0.1
tcp-port = %s
run-as-user = nobody
run-as-group = nogroup
socket-file = %s/socket
server-cert = %[2]s/tls.pem
server-key = %[2]s/tls.key
device = unused
ipv4-network = 198.51.100.0/24
max-ban-score = 0
`, strings.TrimPrefix(address, "127.0.0.1:"), s.dir))
	rig.Start(t, "ocserv", "--foreground", "--debug", "2", "--config", config).Await("sec-mod initialized")
	s.twoFactors(func(password, code string) (string, bool) { // --authenticate opens no tunnel
		return s.run([]string{password, code}, "openconnect", "--authenticate", "--no-proxy", "--cafile", s.dir+"/tls.pem",
			"--user", "ann", "--passwd-on-stdin", "https://"+address)
	})
}

// startOpenVPNClient answers the question for the second field as a desktop client does, through the management interface.
func (s *site) startOpenVPNClient(port, password, code string, hasSecondField bool) *rig.Program {
	arguments := []string{
		"--client", "--dev", "null", "--disable-dco", "--ifconfig-noexec", "--route-noexec", "--nobind",
		"--remote", "127.0.0.1", port, "--ca", s.dir + "/tls.pem", "--reneg-sec", "2", "--hand-window", "10", "--verb", "3",
	}
	if !hasSecondField {
		typed := rig.Write(s.t, s.dir+"/typed", "ann\n"+password+code+"\n")
		return rig.Start(s.t, "openvpn", append(arguments, "--auth-user-pass", typed)...)
	}

	socket := s.dir + "/management"
	client := rig.Start(s.t, "openvpn", append(arguments, "--config", s.write("client.conf", "block:openvpn-second-field", ""),
		"--auth-user-pass", "--management", socket, "unix", "--management-query-passwords")...)
	client.Await("MANAGEMENT: unix domain socket listening")
	conn, err := net.Dial("unix", socket)
	rig.Check(s.t, err)
	s.t.Cleanup(func() { _ = conn.Close() })

	for lines := bufio.NewScanner(conn); !strings.Contains(lines.Text(), "username/password SC:"); {
		if !lines.Scan() {
			s.t.Fatalf("OpenVPN asks for no second field: %v", lines.Err())
		}
	}
	encode := base64.StdEncoding.EncodeToString
	_, err = fmt.Fprintf(conn, "username Auth ann\npassword Auth SCRV1:%s:%s\n", encode([]byte(password)), encode([]byte(code)))
	rig.Check(s.t, err)
	return client
}

func TestOpenVPNNeedsPasswordAndCode(t *testing.T) { signInThroughOpenVPN(t, false) }

func TestOpenVPNTakesTheCodeInASecondField(t *testing.T) { signInThroughOpenVPN(t, true) }

// The server's tun device stays down and gets no address. Clients have none.
func signInThroughOpenVPN(t *testing.T, hasSecondField bool) {
	s := newSite(t)
	connector := s.connect("block:openvpn-gateway")
	s.write("radiusplugin.cnf", "block:openvpn-plugin", "")
	port := freePort(t)
	rig.Start(t, "openvpn", "--config", s.write("server.conf", "block:openvpn-server", fmt.Sprintf(`mode server
tls-server
dev tun
disable-dco
ifconfig-noexec
local 127.0.0.1
port %s
dh none
ca %s/tls.pem
cert %[2]s/tls.pem
key %[2]s/tls.key
verify-client-cert none
keepalive 1 60
verb 3
`, port, s.dir))).Await("Initialization Sequence Completed")
	s.twoFactors(func(password, code string) (string, bool) {
		client := s.startOpenVPNClient(port, password, code, hasSecondField)
		defer client.Stop()
		if client.Await("AUTH_FAILED|Initialization Sequence Completed") == "AUTH_FAILED" {
			return client.Said(), false
		}
		// The session survives renegotiations, and they don't repeat the code.
		asked := strings.Count(connector.Said(), "Access-")
		client.Await(`(?s)AUTH_FAILED|(Control Channel: TLS.*){3}`)
		return client.Said(), !strings.Contains(client.Said(), "AUTH_FAILED") && strings.Count(connector.Said(), "Access-") == asked
	})
}
