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
	records *browserRecords
}

// browserTrust is the cookie of a browser that an account trusts.
type browserTrust struct {
	Browser, Token string
	Credential     string `json:",omitzero"` // its id in the account, by which a sign-out finds its sessions
}

// isRevokedIn reports whether the account is known not to trust the browser any more.
func (t browserTrust) isRevokedIn(a *wire.Account) bool {
	return t.Credential != "" && findCredential(a, t.Credential) == nil
}

// trustCookieName returns the name of the cookie that marks a trusted browser.
// It differs for each account, because users share computers.
func trustCookieName(account string) string {
	return fmt.Sprintf("trust-%.6x", sha256.Sum256([]byte(account)))
}

// readTrust returns the browser's trust for an account; zero if it has none.
func (p *trustedBrowsers) readTrust(r *http.Request, account string) (t browserTrust) {
	if !p.unseal("trust\x00"+account, p.readCookie(r, trustCookieName(account)), &t) {
		return browserTrust{}
	}
	return t
}

// isTrustedBy reports whether an account lists this browser as trusted. name is what the step calls the account.
func (p *trustedBrowsers) isTrustedBy(r *http.Request, name string, a *wire.Account) bool {
	k := findCredential(a, p.readTrust(r, name).Credential)
	return k != nil && k.State == wire.StateActive
}

// setTrustCookie stores a trust with the token that the cluster has issued, if it has.
func (p *trustedBrowsers) setTrustCookie(w http.ResponseWriter, account string, t browserTrust, issued *wire.Issued) {
	if issued != nil && !issued.BrowserToken.IsZero() {
		t.Token = issued.BrowserToken.Reveal()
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
	if issued := answer.Issued; issued != nil {
		p.setTrustCookie(w, s.Account, browserTrust{Browser: q.Browser.Reveal(), Credential: issued.Credential}, issued)
		p.records.addProver(w, r, issued.Credential)
	}
}

func nameBrowser(r *http.Request) string { return naming.NameBrowser(r.UserAgent()) }
