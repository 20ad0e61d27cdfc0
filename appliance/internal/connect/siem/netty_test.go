//go:build interop

package siem

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"testing"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/tests/rig"
)

// TestInteropNettyConfirmsABatch: Logstash's tcp input, among others, receives with Netty.
func TestInteropNettyConfirmsABatch(t *testing.T) {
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
		events := make([]Event, size)
		for i := range events {
			events[i] = NewEvent("test/log/2026", &audit.Entry{Index: int64(i)})
		}
		if err := Syslog(address, &tls.Config{RootCAs: roots, MaxVersion: version})(t.Context(), events); err != nil {
			t.Fatalf("%s: %v", tls.VersionName(version), err)
		}
		netty.Await(fmt.Sprintf(`got (%d) messages`, size))
	}
}
