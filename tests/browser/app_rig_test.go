//go:build e2e

package browser

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/webauthn"
	"github.com/chromedp/chromedp"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// appPortal is a portal on localhost, where passkeys and service workers need no TLS. Its directory has ann and ben.
type appPortal struct {
	*rig.Tenant
	lab      *lab
	portal   rig.Portal
	url      string
	relay    *httptest.Server
	target   atomic.Pointer[url.URL]    // of the relay; nil: it drops each connection
	ldap     string                     // the table
	onScreen func(b tab, screen string) // is called for each screen that a test names with see
}

// startAppPortal runs a portal of a new tenant on a rack. tables are more of its configuration.
func (r *lab) startAppPortal(t *testing.T, rack *rig.Rack, tables string) *appPortal {
	t.Helper()
	p := &appPortal{lab: r, onScreen: shootApp, ldap: rig.StartDirectory(t, "ann", "ben").Table()}
	p.relay = httptest.NewServer(http.HandlerFunc(p.relayRequest))
	p.url = strings.Replace(p.relay.URL, "127.0.0.1", "localhost", 1)
	t.Cleanup(p.relay.Close)
	p.Tenant = rack.Tenant(t, func(policy *wire.Policy) { policy.Managed, policy.OpenEnrolment = true, false })
	p.reconfigure(tables)
	return p
}

// reconfigure puts a portal with other tables at the same address.
func (p *appPortal) reconfigure(tables string) {
	p.portal = p.Portal(fmt.Sprintf("url = %q\nproxies = [\"127.0.0.1\"]\n%s%s", p.url, p.ldap, tables))
	target, err := url.Parse(p.portal.URL)
	rig.Check(p.T(), err)
	p.target.Store(target)
}

func (p *appPortal) relayRequest(w http.ResponseWriter, r *http.Request) {
	target := p.target.Load()
	if target == nil {
		panic(http.ErrAbortHandler)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	proxy.ServeHTTP(w, r)
}

// disconnect makes the portal unreachable, also for service workers, which Chromium's offline mode for a page doesn't cover.
func (p *appPortal) disconnect() (reconnect func()) {
	target := p.target.Swap(nil)
	return func() { p.target.Store(target) }
}

// invite creates an account, and returns the link of its invitation.
func (p *appPortal) invite(account string) (rig.Person, string) {
	p.T().Helper()
	person := p.Named(account)
	invited, err := p.At(0).Invite(person.Context(), account, wire.NewInvitation{})
	rig.Check(p.T(), err)
	return person, p.url + "/invitation#" + url.Values{"account": {account}, "token": {invited.Issued.Invitation.Reveal()}}.Encode()
}

// appBrowser is a browser with storage of its own, which uses the app or the portal's pages.
type appBrowser struct {
	tab
	portal *appPortal
}

const (
	androidAgent = "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Mobile Safari/537.36"
	iPhoneAgent  = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/18.5 Mobile/15E148 Safari/604.1"
)

// newPhone opens a browser that is as large as a small phone.
func (p *appPortal) newPhone(t *testing.T, userAgent string) appBrowser {
	t.Helper()
	b := appBrowser{p.lab.window(t), p}
	b.watch()
	b.call("becoming a phone", emulation.SetUserAgentOverride, emulation.SetUserAgentOverrideParams{UserAgent: userAgent})
	b.do("sizing the window", chromedp.EmulateViewport(phoneWidth, phoneHeight))
	return b
}

// newComputer opens a browser in Zürich.
func (p *appPortal) newComputer(t *testing.T) appBrowser {
	t.Helper()
	b := appBrowser{p.lab.window(t), p}
	b.watch()
	b.call("going to Zürich", network.SetExtraHTTPHeaders,
		network.SetExtraHTTPHeadersParams{Headers: network.Headers{"X-Forwarded-For": "203.0.113.7"}})
	return b
}

// goTo loads an address, also if only its fragment is new.
func (b appBrowser) goTo(address string) {
	b.t.Helper()
	b.do("opening a link", chromedp.Navigate("about:blank"), chromedp.Navigate(address))
}

func (b appBrowser) openApp() {
	b.t.Helper()
	b.goTo(b.portal.url + "/key/")
}

// seeScreen waits until the app or the portal shows a text, and names the screen for screenshots and for axe.
func (b appBrowser) seeScreen(name, text string) {
	b.t.Helper()
	b.see("dialog[open], main", text)
	b.portal.onScreen(b.tab, name)
}

// tap presses what the topmost dialog has under this selector, or else the screen.
func (b appBrowser) tap(selector string) {
	b.t.Helper()
	find := fmt.Sprintf(`([...document.querySelectorAll("dialog[open]")].pop() ?? document).querySelector(%q)`, selector)
	b.until(selector, fmt.Sprintf(`((e) => e?.checkVisibility() && !e.closest(".busy") && (e.click(), true))(%s)`, find))
}

// addScreenLock gives the phone passkeys with a PRF, which verify their user.
func (b appBrowser) addScreenLock() key {
	b.t.Helper()
	return b.addAuthenticator(&webauthn.VirtualAuthenticatorOptions{
		Protocol: webauthn.AuthenticatorProtocolCtap2, Ctap2version: webauthn.Ctap2versionCtap21,
		Transport: webauthn.AuthenticatorTransportInternal, HasResidentKey: true, HasUserVerification: true,
		HasPrf: true, IsUserVerified: true, AutomaticPresenceSimulation: true,
	})
}

// enrolByInvitation sets the app up as an account's first factor, with the lock if the phone has a screen lock.
func (b appBrowser) enrolByInvitation(link string) (backupCodes []string) {
	b.t.Helper()
	b.goTo(strings.Replace(link, "/invitation#", "/key/#", 1))
	b.tap("#set-up")
	return b.saveBackupCodes()
}

func (b appBrowser) saveBackupCodes() []string {
	b.t.Helper()
	codes := strings.Fields(b.text("#codes"))
	b.tap("#saved")
	b.see("[data-screen=home]", "No requests")
	return codes
}

// enterPassword begins a sign-in to "My account", in a browser that has no session.
func (b appBrowser) enterPassword(name string) {
	b.t.Helper()
	b.fill("#user", name)
	b.fill("#password", rig.Password)
	b.send("#sign-in")
}

func (b appBrowser) beginSignIn(name string) {
	b.t.Helper()
	b.goTo(b.portal.url)
	b.enterPassword(name)
}

// enterCode answers the portal's page that asks for a code.
func (b appBrowser) enterCode(code string) {
	b.t.Helper()
	b.until("the field for the code", `document.querySelector("#code-hint")?.checkVisibility() ?? false`)
	b.exec(`void(window.former = true)`)
	b.fill("#code", code)
	if len(code) != 6 { // the sixth digit sends the form
		b.click("#enter")
	}
	b.until("the page after the code", `document.readyState === "complete" && !window.former`)
}

// readCode waits until the app shows six digits.
func (b appBrowser) readCode() string {
	b.t.Helper()
	return strings.Join(strings.Fields(b.text("#digits")), "")
}

// allow answers the request that the app shows, and returns its code.
func (b appBrowser) allow() string {
	b.t.Helper()
	b.tap("#allow")
	return b.readCode()
}

const phoneWidth, phoneHeight = 375, 720

// forEachColourScheme shows the page on a phone, dark and then light.
func (b tab) forEachColourScheme(visit func(scheme string)) {
	b.t.Helper()
	for _, scheme := range []string{"dark", "light"} {
		b.do("sizing the window", chromedp.EmulateViewport(phoneWidth, phoneHeight, chromedp.EmulateScale(2)))
		b.chooseColours(scheme, &emulation.MediaFeature{Name: "prefers-reduced-motion", Value: "reduce"})
		visit(scheme)
	}
}

// shootApp keeps screenshots of a screen, if STRONGROOM_SCREENSHOTS asks for them.
func shootApp(b tab, screen string) {
	b.t.Helper()
	dir := os.Getenv("STRONGROOM_SCREENSHOTS")
	if dir == "" {
		return
	}
	rig.Check(b.t, os.MkdirAll(dir, 0o755))
	b.forEachColourScheme(func(scheme string) {
		png := b.run("looking at the screen", chromedp.FullScreenshot(100))
		rig.Check(b.t, os.WriteFile(filepath.Join(dir, "app-"+screen+"-"+scheme+".png"), png, 0o644))
	})
}

// storedDevice is a promise of what the app has stored.
const storedDevice = `import("/key/storage.js").then((storage) => storage.readValue("device")).then((stored) => stored?.device)`

func (b appBrowser) hasStoredKey() bool {
	b.t.Helper()
	return b.await[bool](storedDevice + `.then((device) => device !== undefined)`)
}

// runOnEachPage runs a script before those of each page that is loaded from now on.
func (b appBrowser) runOnEachPage(script string) {
	b.t.Helper()
	b.call("adding a script", page.AddScriptToEvaluateOnNewDocument,
		page.AddScriptToEvaluateOnNewDocumentParams{Source: script})
}
