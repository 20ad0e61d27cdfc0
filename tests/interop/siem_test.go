//go:build interop

package interop

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"testing"

	"strongroom.internal/api/siem"
	"strongroom.internal/cluster/audit"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// TestNettyConfirmsABatch: Logstash's tcp input, among others, receives with Netty.
func TestNettyConfirmsABatch(t *testing.T) {
	dir := t.TempDir()
	rig.Shell(t, dir, `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -keyout key.pem -out cert.pem -addext subjectAltName=IP:127.0.0.1`)
	certificate, err := os.ReadFile(dir + "/cert.pem")
	rig.Check(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	path := "/usr/share/java/jctools-core.jar"
	for _, part := range []string{"buffer", "codec", "common", "handler", "resolver", "transport"} {
		path += ":/usr/share/java/netty-" + part + ".jar"
	}
	netty := rig.Start(t, "java", "-cp", path, "testdata/Receiver.java", dir)
	address := "127.0.0.1:" + netty.Await(`port (\d+)\n`)
	for size, version := range map[int]uint16{1200: tls.VersionTLS12, 1300: tls.VersionTLS13} {
		events := make([]siem.Event, size)
		for i := range events {
			events[i] = siem.NewEvent("test/log/2026", &audit.Entry{Index: int64(i)})
		}
		if err := siem.Syslog(address, &tls.Config{RootCAs: roots, MaxVersion: version})(t.Context(), events); err != nil {
			t.Fatalf("%s: %v", tls.VersionName(version), err)
		}
		netty.Await(fmt.Sprintf(`got (%d) messages`, size))
	}
}

// TestRsyslogGetsEveryEntry uses the configuration in siem.md. First rsyslog refuses the connector. Then the leader and the
// connector are killed, and rsyslog is restarted, while codes are verified.
func TestRsyslogGetsEveryEntry(t *testing.T) {
	r, dir, address := &judges{Rack: rig.Power(t)}, t.TempDir(), rig.FreeAddress(t)
	rig.Shell(t, dir, `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -keyout key.pem -out cert.pem \
		-addext subjectAltName=IP:127.0.0.1,DNS:connector.example.com; cp cert.pem authority.pem`)
	receive := func(peer string) *rig.Program {
		here := strings.NewReplacer("/etc/rsyslog.d", dir, "/var/log", dir, "connector.example.com", peer,
			`port="6514"`, `address="`+strings.Replace(address, ":", `" port="`, 1)+`"`)
		config := rig.Write(t, dir+"/rsyslog.conf", here.Replace(codeblock.Text(t, "block:siem-rsyslog")))
		return rig.Start(t, "rsyslogd", "-n", "-iNONE", "-f", config)
	}
	auditor, err := r.IssueClient(t.Context(), firmwaresim.Auditor, "", "siem")
	rig.Check(t, err)
	config := r.ClientConfig(t, auditor, fmt.Sprintf(`syslog = %q
syslog_authority = "%s/authority.pem"
syslog_certificate = "%[2]s/cert.pem"
syslog_key = "%[2]s/key.pem"`, address, dir))
	send := func() *rig.Program { return rig.Start(t, "strongroom", "connect", "siem", "--config", config) }

	rsyslog, connector := receive("another.example.com"), send()
	rsyslog.Await("not authorized")
	connector.Await("events wait")
	rsyslog.Stop()
	rsyslog = receive("connector.example.com")
	r.load(t, 6000, func(done int) {
		switch done {
		case 1500:
			r.KillLeader(t)
		case 3000:
			connector.Kill()
			connector = send()
		case 4500:
			rsyslog.Stop()
			rsyslog = receive("connector.example.com")
		}
	})
	tree := r.signed(t)
	last := fmt.Sprint(tree.First + tree.Size - 1)
	rig.Eventually(t, func(context.Context) error {
		if got, _ := os.ReadFile(dir + "/strongroom.log"); !strings.Contains(string(got), `"index":`+last+",") {
			return fmt.Errorf("entry %s has not arrived", last)
		}
		return nil
	})
	rsyslog.Stop()
	ask := rig.Binary(t) + " audit %s --client-config " + r.ClientConfig(t, auditor, "")
	compare := fmt.Sprintf(ask, "compare strongroom.log --policy policy --from 0 --to "+last)
	t.Log(rig.Shell(t, dir, fmt.Sprintf(ask, "policy >policy")+"; head -n 1 strongroom.log; wc -l strongroom.log; "+compare))
	found := rig.Shell(t, dir, `sed -i '/"index":4711,/d' strongroom.log; ! `+compare)
	if t.Log(found); !strings.Contains(found, "missing: 1 (index 4711)") {
		t.Error("the event that was removed is not found")
	}
}
