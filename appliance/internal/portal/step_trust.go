package portal

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net/http"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/naming"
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
	q := wire.NewCredential{Name: nameBrowser(r), Browser: wire.NewSecret(rand.Text())}
	answer, err := p.Cluster.AddCredential(client.WithStepUp(r.Context(), by.StepUp), s.Account, q)
	if err != nil {
		p.Log.Warn("a browser doesn't become trusted", "account", s.Login, "error", err)
		return
	}
	p.setTrustCookie(w, s.Account, q.Browser, answer.Issued)
}

func nameBrowser(r *http.Request) string { return naming.NameBrowser(r.UserAgent()) }
