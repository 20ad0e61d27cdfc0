//go:build interop

package interop

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// TestWiFiThroughFreeRADIUS does what appliance/docs/connect/radius.md says to a copy of Debian's configuration of FreeRADIUS.
// Then eapol_test signs in as a Wi-Fi device does, with EAP-TTLS and PAP.
func TestWiFiThroughFreeRADIUS(t *testing.T) {
	x := rig.Power(t).Tenant(t)
	alice := x.Person()
	seed := alice.Import()
	port := freeRADIUS(t, x.Gateway("code", "app_password").Server)
	rig.SteadyStep()
	code := rig.Oathtool(t, seed, "--totp")
	if out, err := joinWiFi(t, port, alice.Account, code); err != nil {
		t.Errorf("with a right code: %v: %s", err, out)
	}
	out, err := joinWiFi(t, port, alice.Account, code)
	if err == nil || !strings.Contains(out, "EAP: Received EAP-Failure") {
		t.Errorf("with the same code again: %v: %s", err, out)
	}
}

// freeRADIUS runs FreeRADIUS in front of a server of ours, and returns its port.
func freeRADIUS(t *testing.T, server string) (port string) {
	t.Helper()
	const original = "/etc/freeradius/3.0"
	dir := filepath.Join(t.TempDir(), "3.0")
	if out, err := exec.Command("cp", "-a", original, dir).CombinedOutput(); err != nil {
		t.Fatalf("copying %s as root (apt-get install freeradius): %v: %s", original, err, out)
	}
	_, home, err := net.SplitHostPort(server)
	rig.Check(t, err)
	here := strings.NewReplacer(
		"192.0.2.10", "127.0.0.1", "1812", home, "SHARED-SECRET", rig.Secret, original, dir)
	rig.Write(t, dir+"/sites-enabled/strongroom", here.Replace(codeblock.Text(t, "block:freeradius-site")))
	rig.Shell(t, dir, here.Replace(codeblock.Text(t, "block:freeradius-enable")))
	// The copy keeps its files to itself, and listens on a port of its own. Its user couldn't read the test's folder.
	port = freePort(t)
	rewrite(t, dir+"/radiusd.conf", `(?m)^(raddbdir|logdir|run_dir) = .*`, "$1 = "+dir)
	rewrite(t, dir+"/radiusd.conf", `(?m)^\s+(user|group) = freerad$`, "")
	site := dir + "/sites-available/default"
	rewrite(t, site, `(?ms)^listen \{.*?^\}`, "")
	rewrite(t, site, `(?m)^server default \{`, "$0\nlisten {\n type = auth\n ipaddr = 127.0.0.1\n port = "+port+"\n}")

	rig.Start(t, "freeradius", "-d", dir, "-X").Await("Ready to process requests")
	return port
}

func freePort(t *testing.T) string {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	rig.Check(t, err)
	defer conn.Close()
	_, port, err := net.SplitHostPort(conn.LocalAddr().String())
	rig.Check(t, err)
	return port
}

// rewrite changes all that matches in a file.
func rewrite(t *testing.T, path, pattern, with string) {
	t.Helper()
	text, err := os.ReadFile(path)
	rig.Check(t, err)
	changed := regexp.MustCompile(pattern).ReplaceAll(text, []byte(with))
	if bytes.Equal(changed, text) {
		t.Fatalf("%s has no %s", path, pattern)
	}
	rig.Check(t, os.WriteFile(path, changed, 0o644))
}

// joinWiFi fails if FreeRADIUS doesn't let the device in.
func joinWiFi(t *testing.T, port, account, password string) (out string, err error) {
	t.Helper()
	config := filepath.Join(t.TempDir(), "network")
	rig.Check(t, os.WriteFile(config, fmt.Appendf(nil, `network={
	key_mgmt=WPA-EAP
	eap=TTLS
	phase2="auth=PAP"
	anonymous_identity="anonymous"
	identity=%q
	password=%q
}
`, account, password), 0o600))
	const secret = "testing123" // of Debian's client localhost
	device := exec.CommandContext(rig.Deadline(t, rig.Patience),
		"eapol_test", "-c", config, "-a", "127.0.0.1", "-p", port, "-s", secret, "-t", "30")
	text, err := device.CombinedOutput()
	return string(text), err
}
