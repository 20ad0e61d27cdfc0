//go:build e2e

package browser

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// employee uses the portal without a pointer.
type employee struct {
	tab
	rig.Person
	url     string
	visit   func(b tab, page string)
	secrets []string // no log may have them
}

// press moves the focus to an element with Tab alone, and presses a key there.
func (e *employee) press(selector, key string) {
	e.tab.t.Helper()
	for range 80 {
		if e.eval[bool](fmt.Sprintf(`document.activeElement.matches(%q)`, selector)) {
			e.key(key)
			return
		}
		e.key(kb.Tab)
	}
	e.tab.t.Fatalf("Tab doesn't reach %s on:\n%s", selector, e.text("body"))
}

// submit presses Enter on an element, and waits for the next page.
func (e *employee) submit(selector string) {
	e.tab.t.Helper()
	e.exec(`void(window.former = true)`)
	e.press(selector, kb.Enter)
	e.until("the page after "+selector, `document.readyState === "complete" && !window.former`)
}

// paste puts a text into a field.
func (e *employee) paste(selector, text string) {
	e.tab.t.Helper()
	e.press(selector, kb.End)
	e.call("pasting", input.InsertText, input.InsertTextParams{Text: text})
}

func (e *employee) answer(selector, text string) {
	e.tab.t.Helper()
	sendsItself := e.eval[bool](fmt.Sprintf(
		`window.former = true; %q === "#code" && !!document.querySelector("#code-hint")?.checkVisibility()`, selector))
	e.paste(selector, text)
	if sendsItself && len(strings.ReplaceAll(text, " ", "")) == 6 {
		e.until("the page after the sixth digit", `document.readyState === "complete" && !window.former`)
		return
	}
	e.submit(selector)
}

// agree answers the page that asks before something ends.
func (e *employee) agree(page, question string) {
	e.tab.t.Helper()
	e.on(page, question)
	e.submit("#sure")
}

func (e *employee) goTo(address string) {
	e.tab.t.Helper()
	e.do("opening a link", chromedp.Navigate("about:blank"), chromedp.Navigate(address))
}

func (e *employee) link(page, token string) string {
	e.secrets = append(e.secrets, token)
	return e.url + "/" + page + "#" + url.Values{"account": {e.Account}, "token": {token}}.Encode()
}

func (e *employee) password() {
	e.tab.t.Helper()
	e.paste("#user", "ann@mail.example")
	e.answer("#password", rig.Password)
}

func (e *employee) backupCode(code string) {
	e.tab.t.Helper()
	e.press("#choose-backup", kb.Enter)
	e.answer("#backup", code)
}

// seed reads the key under the QR code.
func (e *employee) seed() string {
	seed := strings.Join(strings.Fields(e.text("#seed")), "")
	e.secrets = append(e.secrets, seed)
	return seed
}

func (e *employee) backupCodes() []string {
	e.tab.t.Helper()
	codes := strings.Fields(e.text("#codes"))
	if e.secrets = append(e.secrets, codes...); len(codes) != 10 {
		e.tab.t.Fatalf("there are %d backup codes", len(codes))
	}
	return codes
}

// reset has the operators reset the account, and returns the links of the invitation and of the veto.
func (e *employee) reset() (invitation, veto string) {
	token := rand.Text()
	sum, before := sha256.Sum256([]byte(token)), len(e.Pushes.All())
	ctx := client.WithTenant(e.Context(), e.Tenant.Name)
	resets := wire.Resets{Accounts: []wire.Reset{{Account: e.Account, InvitationSHA256: sum[:]}}}
	rig.Check(e.tab.t, e.Rack.Approved(ctx)(e.Rack.Operator.ResetAccounts(ctx, resets)))
	told := e.Pushes.All()[:before]
	notice := e.Pushes.Await(func(n wire.Notice) bool {
		return n.Type == wire.NoticeResetStarted &&
			!slices.ContainsFunc(told, func(old wire.Notice) bool { return old.Data.LinkToken.Reveal() == n.Data.LinkToken.Reveal() })
	})
	return e.link("invitation", token), e.link("veto", notice.Data.LinkToken.Reveal())
}

func TestPortalByKeyboard(t *testing.T) {
	walkPortal(t, func(b tab, page string) {
		b.readable(page)
		b.checkLabels(page)
		b.shoot(page, dark, narrow, light)
	})
}

// walkPortal follows an employee from the invitation to a reset, and calls visit on each page. Two portals answer in turn.
func walkPortal(t *testing.T, visit func(b tab, page string)) {
	r := power(t)
	x := r.Tenant(t, func(p *wire.Policy) { p.Managed, p.OpenEnrolment = true, false })
	settings := rig.StartDirectory(t, "ann").Table()
	portals := []rig.Portal{x.Portal(settings), x.Portal(settings)}
	e := &employee{tab: r.window(t), Person: x.Named("ann"), url: inTurn(t, portals), visit: visit, secrets: []string{rig.Password}}
	e.watch()

	seed, codes := e.enrol()
	e.lookAfterAccount(seed, codes)
	e.losePhone()

	for i, p := range portals {
		log := p.Said()
		if !strings.Contains(log, "account=ann") || strings.Contains(log, "[ERROR]") {
			t.Errorf("portal %d has done nothing, or has an error:\n%s", i, log)
		}
		for _, secret := range e.secrets {
			if strings.Contains(log, secret) {
				t.Errorf("the log of portal %d has the secret %s", i, secret)
			}
		}
	}
}

// inTurn is a load balancer. It sends each form to another portal than the form before.
func inTurn(t *testing.T, portals []rig.Portal) string {
	var forms atomic.Int64
	balancer := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		query := r.In.URL.Query()
		if r.In.URL.Path == "/page" {
			query.Del("p") // it is sealed under a key in the browser's cookie
		}
		if len(query) > 0 || r.In.Referer() != "" {
			t.Errorf("a proxy could log %s, with the Referer %q", r.In.URL, r.In.Referer())
		}
		if r.In.Method == http.MethodPost {
			forms.Add(1)
		}
		to, _ := url.Parse(portals[forms.Load()%2].URL)
		r.SetURL(to)
	}, ErrorLog: log.New(io.Discard, "", 0)})
	t.Cleanup(balancer.Close)
	return balancer.URL
}

func (e *employee) on(page, heading string) {
	e.tab.t.Helper()
	e.see("h1:not([hidden] *)", heading)
	e.see("header", rig.Company)
	e.see("footer", rig.HelpDesk)
	e.visit(e.tab, page)
}

func (e *employee) enrol() (seed string, codes []string) {
	t := e.tab.t
	e.goTo(e.url)
	e.on("password", "Sign in")
	e.password()
	e.on("no-factor", "You have no second factor yet")

	invited, err := e.At(0).Invite(e.Context(), e.Account, wire.NewInvitation{})
	rig.Check(t, err)
	link := e.link("invitation", invited.Issued.Invitation.Reveal())
	e.goTo(link)
	e.on("invitation", "Set up two-factor sign-in")
	e.submit("#begin")
	closed := e.seed()

	// The window was closed, and the next browser runs no scripts.
	e.allowScripts(false)
	e.goTo(link)
	e.paste("#link", link)
	e.submit("#begin")
	seed = e.seed()
	e.answer("#code", rig.TOTP(t, closed, time.Now()))
	e.see("#said", "That code is not right")
	e.allowScripts(true)
	e.on("wrong-first-code", "Type your first code")
	code := rig.TOTP(t, seed, time.Now())
	e.answer("#code", code[:3]+" "+code[3:])
	e.do("reloading", chromedp.Reload())
	e.on("backup-codes", "Save your backup codes")
	codes = e.backupCodes()

	e.submit("#done")
	e.on("enrolled", "You are all set")

	e.goTo(link)
	e.on("used-invitation", "This invitation no longer works")
	return seed, codes
}

func (e *employee) lookAfterAccount(seed string, codes []string) {
	t := e.tab.t
	e.goTo(e.url)
	e.password() // the invitation has signed nobody in
	e.on("code", "Enter your code")
	e.press("#trust", " ")
	e.answer("#code", rig.TOTP(t, seed, time.Now().Add(30*time.Second)))

	e.on("first-account", "My account")

	const markup = `<img src=x>"Ann's" phone`
	e.press(".kind-authenticator summary", kb.Enter)
	e.answer(".kind-authenticator [name=name]", markup)
	e.see(".kind-authenticator strong", markup)
	e.press(".kind-authenticator summary", kb.Enter)
	e.submit(".kind-authenticator [value=remove]")
	e.see("#said", "That is your only second factor")

	e.press("#add", kb.Enter)
	e.press("#add-phone", kb.Enter)
	e.answer("#number", "+41 (0)44 555-01 67")
	text := e.Messages.Await(func(wire.Message) bool { return true })
	e.on("new-phone", "My account")
	e.answer(".kind-phone [name=code]", rig.CodeIn(t, text))
	e.see("#said", "The number is confirmed")

	// The trusted browser needs no code, until it adds something.
	e.submit("#sign-out")
	e.password()
	e.on("account", "My account")
	e.press("#add", kb.Enter)
	e.press("#add-app-password", kb.Enter)
	e.answer("#purpose", "Wi-Fi")
	e.press("#choose-backup", kb.Enter)
	e.on("step-up", "Enter a backup code")
	e.see(".purpose", "Confirm that it’s you")
	e.answer("#backup", codes[0])
	e.on("app-password", "Your app password")
	if a := e.Verify(0, wire.Verification{AppPassword: wire.NewSecret(e.text("#app-password"))}); a.Outcome != wire.Accepted {
		t.Errorf("the app password is %s", a.Outcome)
	}
	e.submit("#done")
	e.see(".kind-backup_codes", "9 left")
	e.press("#add", kb.Enter)
	e.submit("#add-backup-codes")
	e.agree("ask-new-codes", "Replace your backup codes?")
	e.backupCodes()
	e.submit("#done")
	e.see(".kind-backup_codes", "10 left") // the session outlasts the codes that opened it
	e.press("#add", kb.Enter)
	e.submit("#add-app")
	e.answer("#code", rig.TOTP(t, e.seed(), time.Now()))
	e.submit("#done")
}

func (e *employee) losePhone() {
	t := e.tab.t
	e.press(".kind-authenticator summary", kb.Enter)
	e.submit(".kind-authenticator [value=suspend]")
	e.agree("ask-suspend", "Suspend this?")
	e.see(".kind-authenticator .tag", "suspended")

	// Somebody else asks for a reset, and the owner stops it.
	e.Policy(func(p *wire.Policy) { p.ResetWaitMinutes, p.NoResetWait = 60, false })
	invitation, veto := e.reset()
	e.goTo(e.url)
	e.see("#said", "Your session has ended")
	e.goTo(invitation)
	e.submit("#begin")
	e.on("wait", "This invitation doesn't work yet")
	e.goTo(veto)
	e.on("veto", "Wasn’t this you?")
	if e.Read(0).Invitation == nil {
		t.Error("opening the link has stopped the reset")
	}
	e.submit("#stop")
	e.on("stopped", "It is stopped")
	if e.Read(0).Invitation != nil {
		t.Error("the reset goes on")
	}
	e.goTo(veto)
	e.submit("#stop")
	e.see("h1", "This link no longer works")

	e.Policy(func(p *wire.Policy) { p.ResetWaitMinutes, p.NoResetWait = 0, true })
	invitation, _ = e.reset()
	e.goTo(invitation)
	e.submit("#begin")
	e.on("qr", "Scan this with your app")
	if uri := e.attribute("main a", "href"); !strings.HasPrefix(uri, "otpauth://totp/") || !strings.Contains(uri, e.seed()) {
		t.Errorf("the link to the app is %s", uri)
	}
	e.answer("#code", rig.TOTP(t, e.seed(), time.Now()))
	codes := e.backupCodes()
	e.goTo(e.url)
	e.password()
	e.backupCode(codes[0])
	e.see("h1", "My account")

	_, err := e.At(0).PutSuspension(e.Context(), e.Account, wire.AccountSuspension{Suspended: true})
	rig.Check(t, err)
	e.goTo(e.url)
	e.password()
	e.see("h1", "Your account is suspended")
}
