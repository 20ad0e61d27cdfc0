package portal

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/texts"
)

// trustedBrowsers keeps the cookies of the browsers that accounts trust.
type trustedBrowsers struct {
	*site
}

// browserTrust is the cookie of a browser that an account trusts.
type browserTrust struct{ Browser, Token string }

// trustCookieName returns the name of the cookie that marks a trusted browser.
// It differs for each account, because users share computers.
func trustCookieName(account string) string {
	return fmt.Sprintf("trust-%.6x", sha256.Sum256([]byte(account)))
}

// readTrustCookie returns the browser's id and token for an account; zero if it has none.
func (p *trustedBrowsers) readTrustCookie(r *http.Request, account string) (browser, token wire.Secret) {
	var t browserTrust
	if p.unseal("trust\x00"+account, p.readCookie(r, trustCookieName(account)), &t) {
		return wire.NewSecret(t.Browser), wire.NewSecret(t.Token)
	}
	return browser, token
}

func (p *trustedBrowsers) setTrustCookie(w http.ResponseWriter, account string, browser wire.Secret, issued *wire.Issued) {
	if issued != nil && !issued.BrowserToken.IsZero() {
		t := browserTrust{browser.Reveal(), issued.BrowserToken.Reveal()}
		p.setCookie(w, trustCookieName(account), p.seal("trust\x00"+account, issued.ExpiresAt, t), time.Until(issued.ExpiresAt))
	}
}

// trustBrowser registers this browser as trusted, and sets its cookie.
// It is a separate call, so that a policy against trusted browsers doesn't make the sign-in fail.
func (p *trustedBrowsers) trustBrowser(w http.ResponseWriter, r *http.Request, s step, by proof) {
	q := wire.NewCredential{Name: nameBrowser(r, p.languageOf(r)), Browser: wire.NewSecret(rand.Text())}
	answer, err := p.Cluster.AddCredential(client.WithStepUp(r.Context(), by.StepUp), s.Account, q)
	if err != nil {
		p.Log.Warn("a browser doesn't become trusted", "account", s.Login, "error", err)
		return
	}
	p.setTrustCookie(w, s.Account, q.Browser, answer.Issued)
}

// nameBrowser is what the owner reads in the list of browsers. None of the header's own text gets into it.
func nameBrowser(r *http.Request, l texts.Language) string {
	first := func(marksAndNames ...string) string {
		for i := 0; i < len(marksAndNames); i += 2 {
			if strings.Contains(r.UserAgent(), marksAndNames[i]) {
				return marksAndNames[i+1]
			}
		}
		return ""
	}
	name := first("Edg", "Edge", "Firefox", "Firefox", "FxiOS", "Firefox", "Chrome", "Chrome", "CriOS", "Chrome", "Safari", "Safari")
	name = cmp.Or(name, l.Text("browser.unknown"))
	system := first("Windows", "Windows", "Android", "Android", "iPhone", "iPhone", "iPad", "iPad", "Mac OS", "macOS", "Linux", "Linux")
	if system != "" {
		name = l.Text("browser.on-system", "browser", name, "system", system)
	}
	return cutShownName(name)
}
