package guard

import (
	"crypto/rand"
	"crypto/subtle"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	// BrowserCookie has a random id, to which forms and flows are tied.
	BrowserCookie = "browser"
	// Tabs that open at once in a browser without that cookie each get an id, and the last one overwrites the others. So each id is also in
	// a cookie with a name of its own, for as long as such a tab is likely to be used.
	spareBrowserCookie = "browser-"
	spareBrowserLife   = 2 * time.Hour
)

// EnsureBrowserID returns the id of the request's browser, and sets the cookie if there is none yet.
func (g *Guard) EnsureBrowserID(w http.ResponseWriter, r *http.Request) string {
	id := g.ReadCookie(r, BrowserCookie)
	if id == "" {
		id = rand.Text()
		ReplaceCookie(r, g.SetCookie(w, BrowserCookie, id, year))
		g.SetCookie(w, spareBrowserCookie+rand.Text()[:8], id, spareBrowserLife)
	}
	return id
}

// isFormOfBrowser reports whether a form was given to this browser. If that was under a spare id, this becomes the browser's id.
func (g *Guard) isFormOfBrowser(w http.ResponseWriter, r *http.Request) bool {
	if g.csrf.ReadForm(w, r, g.ReadCookie(r, BrowserCookie)) {
		return true
	}
	for _, spare := range r.Cookies() {
		if strings.HasPrefix(spare.Name, g.CookieName(spareBrowserCookie)) && g.csrf.ReadForm(w, r, spare.Value) {
			ReplaceCookie(r, g.SetCookie(w, BrowserCookie, spare.Value, year))
			return true
		}
	}
	return false
}

// formerFormsCookie has the beginnings of the form tokens that the browser had before RenewBrowser.
const (
	formerFormsCookie = "former-forms"
	maxFormerForms    = 8
	formerTokenLength = 16 // of base64, so 96 bits
)

// RenewBrowser gives the browser a new id. Nothing that was bound to the former one opens any more: no cookie, no form
// and no page in the history. Only the name of RememberName is kept.
func (g *Guard) RenewBrowser(w http.ResponseWriter, r *http.Request) {
	knownName := g.readKnownName(w, r)
	former := append(g.listFormerTokens(r), g.FormToken(w, r)[:formerTokenLength])
	g.SetCookie(w, formerFormsCookie, strings.Join(former[max(0, len(former)-maxFormerForms):], "."), 0)

	g.deleteCookies(w, r, pageKeyCookie)
	g.deleteCookies(w, r, spareBrowserCookie)
	ReplaceCookie(r, &http.Cookie{Name: g.CookieName(BrowserCookie)})
	g.EnsureBrowserID(w, r)

	if knownName != "" {
		g.RememberName(w, r, knownName)
	}
}

func (g *Guard) listFormerTokens(r *http.Request) []string {
	return strings.Fields(strings.ReplaceAll(g.ReadCookie(r, formerFormsCookie), ".", " "))
}

// isFormerForm reports whether a form was given to this browser before RenewBrowser.
func (g *Guard) isFormerForm(r *http.Request) bool {
	token := r.PostForm.Get("csrf")
	if len(token) < formerTokenLength {
		return false
	}

	return slices.ContainsFunc(g.listFormerTokens(r), func(former string) bool {
		return subtle.ConstantTimeCompare([]byte(former), []byte(token[:formerTokenLength])) == 1
	})
}

// deleteCookies deletes the cookies whose names begin with a prefix.
func (g *Guard) deleteCookies(w http.ResponseWriter, r *http.Request, prefix string) {
	for _, cookie := range g.listCookies(r, prefix) {
		ReplaceCookie(r, g.SetCookie(w, strings.TrimPrefix(cookie.Name, g.CookieName("")), "", 0))
	}
}

// ReplaceCookie lets the rest of a request see a cookie that its answer sets.
func ReplaceCookie(r *http.Request, changed *http.Cookie) {
	cookies := r.Cookies()
	r.Header.Del("Cookie")
	for _, cookie := range cookies {
		if cookie.Name != changed.Name {
			r.AddCookie(cookie)
		}
	}
	r.AddCookie(changed)
}

// BindToBrowser appends the browser's id to a purpose, so that a value that is sealed for it opens only in this browser.
func (g *Guard) BindToBrowser(w http.ResponseWriter, r *http.Request, purpose string) string {
	return purpose + "\x00" + g.EnsureBrowserID(w, r)
}
