//go:build e2e

package browser

import (
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"strongroom.internal/tests/inputs"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

// renderManual writes the manual into a folder, and returns a function that opens its pages from disk. It needs no rack.
func renderManual(t *testing.T) (folder string, open func(t *testing.T, page string) tab) {
	folder = t.TempDir()
	const renderer, pages = "../../appliance/package/internal/htmlmanual", "../../appliance/docs"
	inputs.AddFiles(pages)
	rig.Check(t, inputs.AddPackages(t.Context(), renderer))
	render := exec.CommandContext(t.Context(), "go", "run", renderer, pages, folder)
	if output, err := render.CombinedOutput(); err != nil {
		t.Fatalf("rendering the pages: %v: %s", err, output)
	}
	var r lab
	t.Cleanup(func() { rig.Check(t, r.close()) })
	rig.Check(t, r.startBrowser(need.Chromium(t)))

	return folder, func(t *testing.T, page string) tab {
		b := r.window(t)
		b.watch()
		b.allowOnlyFiles()
		b.do("opening "+page, chromedp.EmulateViewport(1366, 900), chromedp.Navigate("file://"+folder+"/"+page))
		return b
	}
}

func TestHTMLManual(t *testing.T) {
	_, open := renderManual(t)
	const field, firstResult = "#_search input", "#_results li:first-child a"

	t.Run("leads from a search to the section", func(t *testing.T) {
		b := open(t, "index.html")
		b.fill(field, "lost phone")
		b.see(firstResult+" mark", "phone")
		b.shoot("results", light, dark, narrow)
		b.send(firstResult)
		b.until("the help desk's page", `location.pathname.endsWith("/support/helpdesk.html")`)
		b.see("h2:target, h3:target", "lost")
		b.see("nav [aria-current]", b.text("h1"))
		b.shoot("section", light, dark, narrow)
		b.readable("the help desk's page")
	})
	t.Run("ranks the best section first", func(t *testing.T) {
		b := open(t, "install/install.html")
		for query, want := range map[string]string{
			"losing phones":                    "/support/helpdesk.html#a-phone-is-lost",
			"how do I rotate the wrapping key": "/operate/rotation.html#rotate-the-wrapping-key",
			"wrapping key rota":                "/operate/rotation.html#rotate-the-wrapping-key",
			"reset MFA":                        "/support/helpdesk.html#reset-mfa",
			"unlock user":                      "/support/helpdesk.html#unlock-a-user",
			"stolen phone":                     "/support/helpdesk.html#a-phone-is-stolen",
			"allow_import":                     "/reference/reference.html#policy.allow_import",
			"new phone":                        "/administer/portal.html#move-to-a-new-phone",
			"k8s":                              "/connect/agent.html#kubernetes",
			"add a node":                       "/operate/nodes.html#add-a-node",
		} {
			b.fill(field, query)
			if got := b.attribute(firstResult, "href"); !strings.HasSuffix(got, want) {
				t.Errorf("%q finds %s first, want %s", query, got, want)
			}
		}
		b.fill(field, "--client-config")
		b.see("#_results mark", "--client-config")
	})
	t.Run("is searched by keyboard", func(t *testing.T) {
		b := open(t, "index.html")
		b.pressSlash()
		b.key("backup" + kb.ArrowDown + kb.ArrowDown + kb.ArrowUp)
		b.until("the focus on the first result", `document.activeElement.matches("`+firstResult+`")`)
		b.key(kb.Escape)
		b.until("an empty field", `document.activeElement.value === "" && document.getElementById("_results").hidden`)
		b.key("allow_import" + kb.Enter)
		b.see("tr:target", "allow_import")
		b.readable("the reference")
	})
	t.Run("answers odd queries", func(t *testing.T) {
		b := open(t, "index.html")
		b.fill(field, "<qqq zzz=qzqz> ( [ \\")
		b.see("#_results", "Nothing found")
		b.fill(field, strings.Repeat("phone ", 100))
		b.see("#_results", "at most 200 characters")
	})
	t.Run("shows markup in a result as text", func(t *testing.T) {
		b := open(t, "index.html")
		b.exec(`void manualEntries.push({url: "index.html", page: "<i>page",
			heading: "<i>qqq", text: "<i>qqq <i>text", isGuide: true})`)
		b.fill(field, "qqq")
		b.see(firstResult, "<i>qqq <i>page <i>qqq <i>text")
	})
	t.Run("is read without JavaScript", func(t *testing.T) {
		b := open(t, "index.html")
		b.allowScripts(false)
		b.do("reloading", chromedp.Reload())
		b.until("no search field", `document.getElementById("_search").hidden`)
		b.click("nav details:first-child summary")
		b.send("nav details:first-child li:first-child a")
		b.see("nav [aria-current]", b.text("h1"))
	})
}

// allowOnlyFiles fails the test if the window requests anything but files, or a file is missing.
func (b tab) allowOnlyFiles() {
	b.t.Helper()
	var requests atomic.Int64
	err := chromedp.Listen(b.ctx, func(event any) {
		switch e := event.(type) {
		case *network.EventRequestWillBeSent:
			requests.Add(1)
			if !strings.HasPrefix(e.Request.URL, "file:///") {
				b.t.Errorf("the page requests %s", e.Request.URL)
			}
		case *network.EventLoadingFailed:
			if !e.Canceled {
				b.t.Errorf("a request of the type %s fails: %s", e.Type, e.ErrorText)
			}
		}
	})
	rig.Check(b.t, err)

	b.t.Cleanup(func() {
		if requests.Load() == 0 {
			b.t.Error("the browser reported no request, not even the page's")
		}
	})
}
