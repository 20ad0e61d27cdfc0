//go:build e2e && interop

package browser

import (
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// prompted is Ann at a portal with one client, whose site is another one than the portal's.
type prompted struct {
	*employee
	seed, site, address string
}

func newPrompted(t *testing.T, client, more string) prompted {
	r := power(t)
	x, address := r.Tenant(t), rig.FreeAddress(t)
	site := "http://localhost" + strings.TrimPrefix(address, "127.0.0.1")
	portal := x.Portal(rig.OIDC(t) +
		fmt.Sprintf("[[oidc.clients]]\nid = %q\nredirect_uris = [%q]\nsecret_file = \"secret\"\n%s", client, site+"/callback", more))
	e := &employee{tab: r.window(t), Person: x.Named("ann"), url: portal.URL}
	e.watch()
	return prompted{e, e.Import(), site, address}
}

// Debian's Apache gets the configuration in oidc.md.
func TestInteropApacheSignsInByOpenIDConnect(t *testing.T) {
	p := newPrompted(t, "intranet", "")
	dir, err := os.MkdirTemp("", "apache") // its workers aren't root, and can't enter t.TempDir
	rig.Check(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	conf := fmt.Sprintf("ServerName localhost\nListen %s\nPidFile pid\nErrorLog log\nUser nobody\nGroup nogroup\n", p.address)
	for module := range strings.FieldsSeq("mpm_event authn_core authn_file authz_core authz_user auth_basic auth_openidc headers proxy proxy_http rewrite setenvif") {
		conf += fmt.Sprintf("LoadModule %s_module /usr/lib/apache2/modules/mod_%[1]s.so\n", module)
	}
	conf += `ForceType text/plain
		Header set X-Claims "sub=%{OIDC_CLAIM_sub}e acr=%{OIDC_CLAIM_acr}e amr=%{OIDC_CLAIM_amr}e" env=OIDC_CLAIM_sub
	` + strings.NewReplacer("*:443", p.address, "127.0.0.1:8080", rig.FreeAddress(t), "/etc/apache2", dir, "/var/www/html", dir, "Proto https", "Proto http",
		"https://2fa.acme.example", p.url, "https://intranet.acme.example", p.site, "CLIENT-SECRET", rig.Secret).
		Replace(codeblock.Text(t, "block:oidc-apache"))
	rig.Write(t, dir+"/conf", conf)
	rig.Shell(t, dir, `for name in ann bob+it@acme.example; do echo "$name:$(openssl passwd -6 $name-password)"; done >passwords
		echo "The menu of the week" >menu; chmod -R a+rX .`)
	rig.Start(t, "setsid", "/usr/sbin/apache2", "-d", dir, "-f", "conf", "-DFOREGROUND") // it ends its whole process group
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(rig.Shell(t, dir, "cat log"))
		}
	})
	rig.AwaitPort(t, p.address)
	password := func(name string) {
		basic := "Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+name+"-password"))
		p.call("typing the password", network.SetExtraHTTPHeaders,
			network.SetExtraHTTPHeadersParams{Headers: network.Headers{"Authorization": basic}})
	}

	password("ann")
	p.goTo(p.site + "/menu")
	p.see("h1", "Enter your code")
	p.submit("#cancel")
	// Newer versions of the module don't show the reason.
	p.until("Apache's refusal", `location.search.includes("error=access_denied") && /the person has cancelled|Bad Request/.test(document.body.innerText)`)
	t.Log(p.text("body"))
	p.goTo(p.site + "/menu")
	p.see("h1", "Enter your code")
	p.answer("#code", rig.Oathtool(t, p.seed, "--totp"))
	p.see("body", "The menu of the week")
	claims := p.await[string](`fetch("/menu", {cache: "no-store"}).then((answer) => answer.headers.get("X-Claims"))`)
	if t.Log("Apache has", claims); claims != "sub=ann acr=possession amr=otp" {
		t.Error("these are not Ann's claims")
	}

	bob := p.Named("bob+it@acme.example")
	bob.Import()
	password(bob.Account) // with Ann's second factor
	status := p.await[int](`fetch("/menu", {cache: "no-store"}).then((answer) => answer.status)`)
	if status != 401 && status != 403 {
		t.Errorf("Bob's password and Ann's code get status %d", status)
	}
	p.call("forgetting Ann", network.ClearBrowserCookies, cdp.Empty{})
	p.goTo(p.site + "/menu")
	p.see("main", "For "+bob.Account)
}

func TestInteropOpenIDClientAndAxeOnThePrompt(t *testing.T) {
	p, dir := newPrompted(t, "node", "trusted_browsers = true"), t.TempDir()
	p.Phone("+41445550167")
	p.visit = installAxe(t)
	rig.Check(t, os.CopyFS(dir, os.DirFS("testdata/oidc")))
	rig.Shell(t, dir, "npm ci --silent --ignore-scripts")
	t.Setenv("CLIENT_SECRET", rig.Secret)
	t.Setenv("PASSWORD", rig.Password)
	rig.Start(t, "node", dir+"/app.mjs", p.url, p.site).Await("listening")
	signIn := func(want string) {
		p.goTo(p.site)
		p.paste("#user", "ann")
		p.answer("#password", rig.Password)
		p.see("body", want)
	}

	signIn("Enter your code")
	p.submit("#cancel")
	p.see("body", "Refused: access_denied")

	signIn("Enter your code")
	p.do("reloading", chromedp.Reload())
	p.on("prompt", "Enter your code")
	p.answer("#code", "000000")
	p.on("prompt-wrong", "Enter your code")
	p.press("#trust", " ")
	p.allowScripts(false)
	p.paste("#code", rig.TOTP(t, p.seed, time.Now()))
	p.submit("#code")
	p.allowScripts(true)
	p.on("back", "Taking you back")
	p.submit("button")
	p.see("body", "Signed in: sub=ann acr=possession amr=otp")
	t.Log(p.text("body"))

	signIn("Signed in: sub=ann acr=possession amr=swk")
	t.Log(p.text("body"))

	p.goTo(p.url + "/oidc/authorize?client_id=node&login_hint=ann")
	p.on("refused", "This sign-in can't begin")
}
