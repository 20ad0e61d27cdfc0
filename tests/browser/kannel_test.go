//go:build e2e && interop

package browser

import (
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

const kannelPassword = "pass&word+1"

// startKannel runs Debian's Kannel on loopback with the user in sms.md. fakesmsc is its network operator, and prints the texts.
func startKannel(t *testing.T) (sendsms string, fakesmsc *rig.Program) {
	port := func() string { _, port, _ := net.SplitHostPort(rig.FreeAddress(t)); return port }
	admin, box, smsc, send := port(), port(), port(), port()
	conf := rig.Write(t, t.TempDir()+"/kannel.conf", fmt.Sprintf(`group = core
admin-port = %s
admin-interface = 127.0.0.1
admin-password = unused
smsbox-port = %s
smsbox-interface = 127.0.0.1

group = smsc
smsc = fake
port = %s
our-host = 127.0.0.1

group = smsbox
bearerbox-host = 127.0.0.1
sendsms-port = %s
sendsms-interface = 127.0.0.1

%s`, admin, box, smsc, send, strings.Replace(codeblock.Text(t, "block:kannel-user"), "PASSWORD", kannelPassword, 1)))
	listens := func(port string) {
		rig.Eventually(t, func(context.Context) error {
			sockets := strings.Fields(rig.Shell(t, ".", fmt.Sprintf(
				`awk -v port=$(printf :%%04X %s) '$4 == "0A" && $2 ~ port "$" { print $2 }' /proc/net/tcp*`, port)))
			if len(sockets) == 0 {
				return fmt.Errorf("nothing listens on port %s", port)
			} else if len(sockets) > 1 || !strings.HasPrefix(sockets[0], "0100007F:") {
				t.Fatalf("Kannel listens beyond loopback: %v", sockets)
			}
			return nil
		})
	}
	bearerbox := rig.Start(t, "/usr/sbin/bearerbox", conf)
	for _, port := range []string{admin, box, smsc} {
		listens(port)
	}
	rig.Start(t, "/usr/sbin/smsbox", conf).Await("Connected to bearerbox")
	listens(send)
	fakesmsc = rig.Start(t, "/usr/lib/kannel/test/fakesmsc", "-H", "127.0.0.1", "-r", smsc, "-m", "0", "1 2 text unused")
	bearerbox.Await("Fakesmsc client connected")
	return "127.0.0.1:" + send, fakesmsc
}

// The first provider is down, and the second is the recipe in sms.md.
func TestInteropKannelConfirmsAPhone(t *testing.T) {
	sendsms, fakesmsc := startKannel(t)
	r := power(t)
	x := r.Tenant(t)
	dir, address := t.TempDir(), rig.FreeAddress(t)
	secret := "whsec_" + base64.StdEncoding.EncodeToString([]byte(rig.Secret))
	hook := wire.Webhook{URL: "http://" + address + "/", Secret: wire.NewSecret(secret)}
	rig.Check(t, x.Rack.Approved(t.Context())(x.Rack.Operator.PutWebhook(t.Context(), x.Name, "gateway", hook)))
	rig.Write(t, dir+"/sms.secret", secret)
	rig.Write(t, dir+"/kannel.secret", kannelPassword)
	recipe := strings.ReplaceAll(codeblock.Text(t, "block:kannel-provider"), "[sms.", "[") // as connect apply does
	k := rig.Connector{Monitor: rig.FreeAddress(t)}
	head := fmt.Sprintf("listen = %q\nmetrics_listen = %q\nsecret_file = 'sms.secret'\ncountries = ['CH']\n", address, k.Monitor)
	up := strings.Replace(recipe, "127.0.0.1:13013", sendsms, 1)
	down := strings.NewReplacer("127.0.0.1:13013", rig.FreeAddress(t), `"kannel"`, `"down"`).Replace(recipe)

	k.Config = rig.Write(t, dir+"/sms.toml", head+up)
	t.Log(rig.Shell(t, dir, rig.Binary(t)+" connect sms test --config sms.toml --to +41445550100"))
	fakesmsc.Await(`<ACME \+41445550100 text This is a test of Strongroom's text messages\.>`)

	rig.Write(t, k.Config, head+down+up)
	k.Program = rig.Start(t, "strongroom", "connect", "sms", "--config", k.Config)
	k.Address()

	e := &employee{tab: r.window(t), Person: x.Named("ann"), url: x.Portal(rig.StartDirectory(t, "ann").Table()).URL}
	seed := e.Import()
	e.goTo(e.url)
	e.password()
	e.answer("#code", rig.TOTP(t, seed, time.Now()))
	e.press("#add", kb.Enter)
	e.press("#add-phone", kb.Enter)
	e.answer("#number", "+41 44 555 01 67")
	text := fakesmsc.Await(`<ACME \+41445550167 text (\d{6} is the code that confirms your phone number\.)`)
	t.Log("fakesmsc received:", text)
	e.answer(".kind-phone [name=code]", text[:6])
	e.see("#said", "The number is confirmed")
	t.Log("the portal says:", e.text("#said"))

	k.Shows("/metrics", `strongroom_sms_attempts_total{outcome="failed",provider="down"} 1`)
	k.Shows("/metrics", `strongroom_sms_messages_total{outcome="sent"} 1`)
	k.Shows("/metrics", `strongroom_connector_ready{check="provider",connector="sms"} 1`)
	if page, err := rig.Get(t.Context(), "http://"+k.Monitor+"/metrics"); err != nil || strings.Contains(page, "key") {
		t.Errorf("the metrics speak of a key: %v\n%s", err, page)
	}
	t.Log(k.Said())
	for _, secret := range []string{text[:6], "445550167", "pass&", "pass%26"} {
		if strings.Contains(k.Said(), secret) {
			t.Errorf("the log has %s", secret)
		}
	}
}
