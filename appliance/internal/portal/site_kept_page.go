package portal

import (
	"cmp"
	"encoding/json"
	"net/http"
	"time"
)

// keptPages gives the answer to each form an address of its own, and redirects there (Post/Redirect/Get). So a reload, Back and a second
// tab draw the page again, and send no form again. The page is sealed into that address, because portals share no memory.
type keptPages struct {
	*site

	redrawers map[string]func(http.ResponseWriter, *http.Request, keptPage) // by page; see addRedrawer

	// A callback into a flow that is built later.
	hasSessionEnded func(http.ResponseWriter, *http.Request, sessionRef) bool
}

// keptPage is the content that is sealed into a page's address: either a State, or a View with its Flow and Data.
type keptPage struct {
	View  view
	Said  storedFlash     `json:",omitzero"`
	State json.RawMessage `json:",omitzero"`
}

const (
	keptPagePath = "/page"
	keptPageLife = wayBackLife

	// By default, IIS refuses a query of more than 2 KiB, and nginx an answer with more than 4 KiB of headers or a request line of more than 8 KiB.
	maxRedirectAddress = 2000
	maxRedirectHeaders = 3700
	maxKeptAddress     = 8000
)

// wayBackLife is for how long the page of a step that is over still leads back to the site that the person came from.
const wayBackLife = time.Hour

// maxProofAge is how long a code counts for changes. The tenant's policy can demand less.
const maxProofAge = 5 * time.Minute

// A finished page leads on to the session of "My account", or to backup codes that aren't saved yet.
const (
	sessionCookie = "session"

	issuedCodesCookie = "codes"
	issuedCodesLife   = 15 * time.Minute
	issuedCodesPath   = "/backup-codes"
)

// sessionRef names the cluster's session in which a secret was shown. Once that has ended, the secret isn't shown again. The zero value
// never ends.
type sessionRef struct{ Account, ID string }

// secretPageLives are for how long the pages that show a secret can be loaded again.
var secretPageLives = map[string]time.Duration{
	"app-password": maxProofAge, "protection-on": maxProofAge, "enrol": issuedCodesLife, "enrol-again": issuedCodesLife,
}

// addRedrawer says how the page of a view with a State is drawn again. The person may have gone on since, and redraw has to check that.
// It gets the view's Status and Said.
func addRedrawer[State any](p *site, page string, redraw func(http.ResponseWriter, *http.Request, State, view)) {
	p.keptPages.redrawers[page] = func(w http.ResponseWriter, r *http.Request, kept keptPage) {
		var state State
		if err := json.Unmarshal(kept.State, &state); err != nil { // another release has sealed it
			p.showMessage(w, r, http.StatusGone, pageGonePage)
			return
		}
		redraw(w, r, state, kept.View)
	}
}

var pageGonePage = notePage("note.page-gone")

// needsOwnAddress reports whether repeating the request could repeat an effect.
func needsOwnAddress(r *http.Request, v view) bool {
	switch {
	case r.URL.Path == keptPagePath, v.Page == "onward": // that page replaces itself in the history
		return false
	case r.Method == http.MethodPost:
		return r.PostForm.Has("csrf") // another site's form comes without our cookies
	}
	return v.State != nil
}

// keepPage redirects to a page's own address, if it needs one. An address that a proxy may refuse is only returned, for the page's
// script to put into the history. Then at worst a reload fails.
func (p *keptPages) keepPage(w http.ResponseWriter, r *http.Request, v view) (address string, hasRedirected bool) {
	if !needsOwnAddress(r, v) {
		return "", false
	}
	kept := keptPage{View: v, Said: storedFlash{p.languageOf(r).Say(v.Said.Sentences...), v.Said.Bad, v.Said.Field}}
	if v.State != nil {
		kept.View = view{Page: v.Page, Status: v.Status}
		kept.State, _ = json.Marshal(v.State) // our own structs
	}
	until := time.Now().Add(cmp.Or(secretPageLives[v.Page], keptPageLife))
	address = keptPagePath + "?p=" + p.guard.SealPage(w, r, until, kept)
	switch {
	case len(address) > maxKeptAddress:
		return "", false
	case len(address) > maxRedirectAddress, len(address)+measureHeaders(w.Header()) > maxRedirectHeaders:
		return address, false
	}
	w.Header().Set("Cache-Control", "no-store")
	http.Redirect(w, r, address, http.StatusSeeOther)
	return address, true
}

func measureHeaders(headers http.Header) (size int) {
	for name, values := range headers {
		for _, value := range values {
			size += len(name) + len(": \r\n") + len(value)
		}
	}
	return size
}

func (p *keptPages) showKeptPage(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has(leftParameter) {
		p.deleteCookie(w, r, secretPageCookie)
	}

	var kept keptPage
	if !p.guard.UnsealPage(r, r.URL.Query().Get("p"), &kept) || pages()[kept.View.Page] == nil {
		p.showMessage(w, r, http.StatusGone, pageGonePage)
		return
	}
	if p.wasLeft(r, kept.View) || p.hasSessionEnded(w, r, kept.View.ShownIn) {
		p.showMessage(w, r, http.StatusGone, pageGonePage)
		return
	}
	if kept.Said.Text != "" {
		kept.View.Said = kept.Said.restore()
	}
	if redraw := p.redrawers[kept.View.Page]; redraw != nil {
		redraw(w, r, kept)
		return
	}
	p.renderPage(w, r, kept.View)
}

// leaveFinishedPage answers a user who returns to a completed page.
// It redirects to their backup codes or their account, or else shows done.
func (p *keptPages) leaveFinishedPage(w http.ResponseWriter, r *http.Request, done messagePage) {
	switch {
	case p.readCookie(r, issuedCodesCookie) != "":
		http.Redirect(w, r, issuedCodesPath, http.StatusSeeOther)
	case p.readCookie(r, sessionCookie) != "":
		p.redirectHome(w, r, flash{})
	default:
		p.showMessage(w, r, http.StatusOK, done)
	}
}
