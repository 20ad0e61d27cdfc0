package connect

import (
	"bytes"
	"os/exec"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"strongroom.internal/tests/need"
)

func TestCheckWarnsAndStillPasses(t *testing.T) {
	need.Installed(t, "openssl")
	t.Chdir(t.TempDir())
	const script = `umask 077; mkdir web
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a -addext subjectAltName=DNS:www.acme.example \
	-keyout web/key.pem -out web/cert.pem
cp web/cert.pem web/authority.pem
echo "$(openssl rand -hex 32) " >portal.secret
cat >portal.toml <<END
url = "https://2fa.acme.example"
listen = "127.0.0.1:7310"
company = "ACME"
help = "Hal"
secret_file = "portal.secret"
nodes = ["127.0.0.1:7300"]
credentials = "web"
tls_cert_file = "web/cert.pem"
tls_key_file = "web/key.pem"
END`
	if out, err := exec.Command("bash", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("the script: %v: %s", err, out)
	}
	var log bytes.Buffer
	if _, err := Portal.Try(t.Context(), Trial{Config: "portal.toml", Offline: true}, hclog.New(&hclog.LoggerOptions{Output: &log})); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"secret_file: the secret in portal.secret ends with a space", `isn't for the name "2fa.acme.example"`} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q: %s", want, &log)
		}
	}

	registry := prometheus.NewRegistry()
	registry.MustRegister(newMonitor("portal", nil).newCertificateCollector(findOwnCertificates("portal.toml")))
	metrics, err := registry.Gather()
	if err != nil || len(metrics) != 1 || len(metrics[0].Metric) != 1 {
		t.Fatalf("want the expiry of one certificate: %v, %v", metrics, err)
	}
	if days := metrics[0].Metric[0].Gauge.GetValue() / (24 * 60 * 60); days < 29 || days > 30 {
		t.Errorf("the certificate has %.1f days left, want OpenSSL's default of 30", days)
	}
}
