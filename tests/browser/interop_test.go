//go:build e2e && interop

package browser

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// axeResult is the value of rig.RunAxe.
type axeResult struct {
	Passes     []struct{}
	Violations []struct {
		ID    string
		Nodes []struct{ HTML string }
	}
}

// installAxe returns a function that has axe judge a page in each look. Default: narrow, dark and light.
func installAxe(t *testing.T, looks ...look) func(b tab, page string) {
	if len(looks) == 0 {
		looks = []look{narrow, dark, light}
	}

	axe := rig.Shell(t, t.TempDir(), "npm install --silent --prefix . axe-core@4 && cat node_modules/axe-core/axe.min.js")
	return func(b tab, page string) {
		b.exec(axe)
		b.shoot(page, light, dark, narrow)
		for _, l := range looks {
			b.setLook(l)
			result := b.await[axeResult](rig.RunAxe)
			if t.Logf("%s, %s: %d rules pass, %d violations", page, l.name, len(result.Passes), len(result.Violations)); len(result.Violations) > 0 {
				t.Errorf("%+v", result.Violations)
			}
		}
	}
}

func TestInteropAxeOnThePortal(t *testing.T) { walkPortal(t, installAxe(t)) }

// axe judges one page of each kind in the manual, or all pages if STRONGROOM_LONG is set.
func TestInteropAxeOnTheManual(t *testing.T) {
	folder, open := renderManual(t)
	pages := []string{"administer/portal.html", "install/tutorial.html", "reference/limits.html"}
	looks := []look{narrow, dark}
	if os.Getenv("STRONGROOM_LONG") != "" {
		looks = []look{narrow}                           // in which most blocks scroll
		pages, _ = fs.Glob(os.DirFS(folder), "*/*.html") // the pattern is right
		pages = append(pages, "CHANGELOG.html")
	}

	axe, b := installAxe(t, looks...), open(t, "index.html")
	axe(b, "manual")
	b.fill("#_search input", "new phone")
	b.see("#_results mark", "new")
	axe(b, "manual-search")

	for _, page := range pages {
		b.do("opening "+page, chromedp.Navigate("file://"+folder+"/"+page))
		axe(b, "manual-"+path.Base(page))
	}
}

// axe judges each page of the console. And Tab reaches each element that does something.
func TestInteropAxe(t *testing.T) {
	axe := installAxe(t)
	walkConsole(t, func(b tab, page string) {
		axe(b, page)
		left := b.eval[int](`window.left = new Set(document.querySelectorAll("a, button, input, textarea, .scroll"));
			document.addEventListener("focusin", (e) => left.delete(e.target));
			document.querySelector("nav a").focus(); left.size`)
		b.key(strings.Repeat(kb.Tab, left))
		left = b.eval[int](`document.querySelector("h1").focus(); left.size`)
		if left > 0 {
			t.Errorf("%s: Tab doesn't reach %d elements", page, left)
		}
	})
}

// Debian's portal of LemonLDAP::NG, with its demo users, gets the settings in lemonldap.md.
func TestInteropLemonLDAP(t *testing.T) {
	r := power(t)
	x := r.Tenant(t)
	doctor := x.Named("dwho")
	seed := doctor.Import()
	dir, address := t.TempDir(), rig.FreeAddress(t)
	portal := "http://auth.example.localhost" + strings.TrimPrefix(address, "127.0.0.1") + "/"
	here := strings.NewReplacer("SECRET", rig.Secret, "127.0.0.1:730", x.Connect("lemonldap", "secret_file = \"secret\"\nservice = \"portal\""))
	rig.Write(t, dir+"/ours", here.Replace(codeblock.Text(t, "block:lemonldap-settings")))
	rig.Shell(t, dir, `cp -r /var/lib/lemonldap-ng/. /etc/lemonldap-ng/lemonldap-ng.ini .
		sed -i "s,/var/lib/lemonldap-ng,$PWD,; s,http://auth.example.com/,`+portal+`,; s,example.com,example.localhost," *.ini conf/*.json
		sed -i '/^\[portal\]/r ours' *.ini`)
	t.Setenv("LLNG_DEFAULTCONFFILE", dir+"/lemonldap-ng.ini")
	const htdocs = "/usr/share/lemonldap-ng/portal/htdocs"
	rig.Start(t, "plackup", "-s", "Starman", "--workers", "8", "--disable-keepalive", "--listen", address,
		"-e", `enable "Static", path => qr{^/static/}, root => "`+htdocs+`";
			enable "Static", path => qr{^/javascript/}, root => "/usr/share"`, htdocs+"/index.psgi").Await("Accepting connections")

	code := rig.Oathtool(t, seed, "--totp")
	for _, want := range []string{"Connected as dwho", "Invalid verification code"} {
		b := r.window(t)
		b.do("opening the portal", chromedp.EmulateViewport(light.width, light.height), chromedp.Navigate(portal))
		b.fill("[name=user]", "dwho")
		b.fill("[name=password]", "dwho")
		b.send("button[type=submit]")
		b.fill("#extcode", code)
		b.send("button[type=submit]")
		b.see("body", want)
		t.Log("the portal says:", want)
	}
}

func TestInteropAxeOnPasskeys(t *testing.T) { walkPasskeys(t, installAxe(t), "ES256") }
