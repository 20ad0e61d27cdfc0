package portal

import (
	"net/http"
	"net/url"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// logoutFlow ends a browser's sessions.
type logoutFlow struct {
	*site
	browsers    *browsers
	requests    *oidcRequests
	ssoSessions *ssoSessions

	OIDC *oidc.Provider
}

const (
	logoutConfirmPath = "/oidc/logout/confirm"
	logoutResumePath  = "/oidc/logout/resume" // a request that came as another site's form comes back here, with the cookies
	logoutPurpose     = "logout"
	logoutPageLife    = 24 * time.Hour
)

var logoutFailedPage = notePage("note.logout-failed")

func (p *logoutFlow) addLogoutRoutes() {
	p.mux.HandleFunc("GET "+oidc.LogoutPath, p.handleLogout)
	p.mux.HandleFunc("POST "+oidc.LogoutPath, p.handleLogout)
	p.handleForm(logoutResumePath, func(w http.ResponseWriter, r *http.Request) { p.logOutOrAsk(w, r, p.readLogoutForm(r)) })
	p.handleAnyonesForm(logoutConfirmPath, func(w http.ResponseWriter, r *http.Request) { p.logOut(w, r, p.readLogoutForm(r)) })
}

// readLogoutForm returns the logout request that is sealed into the form.
// It is zero if the page is too old: the user still signs out, but stays at the portal.
func (p *logoutFlow) readLogoutForm(r *http.Request) (logout oidc.Logout) {
	if !p.unseal(logoutPurpose, r.PostForm.Get("flow"), &logout) {
		return oidc.Logout{}
	}
	return logout
}

func (p *logoutFlow) sealLogout(logout oidc.Logout) string {
	return p.seal(logoutPurpose, time.Now().Add(logoutPageLife), logout)
}

func (p *logoutFlow) handleLogout(w http.ResponseWriter, r *http.Request) {
	var logout oidc.Logout
	err := parseOIDCForm(w, r)
	if err == nil {
		logout, err = p.OIDC.ParseLogout(r.Form, time.Now())
	}
	p.followUILocales(w, r, logout.UILocales)
	switch {
	case r.Method == http.MethodHead: // a link checker signs nobody out
	case err != nil:
		logRefusedRequest(p.Log, hclog.Warn, r, p.OIDC.FindClientOfLogout(r.Form, time.Now()), err)
		p.renderPage(w, r, view{Page: "logout", Title: "logout.title", Status: http.StatusBadRequest, Flow: p.sealLogout(logout), Data: err.Description})
	case r.Method == http.MethodPost:
		p.renderPage(w, r, view{Page: "onward", Title: "onward.title.wait", Flow: p.sealLogout(logout), Data: onwardPage{To: logoutResumePath}})
	default:
		p.logOutOrAsk(w, r, logout)
	}
}

// logOutOrAsk signs the browser out, or asks for confirmation if the request has no token of its session.
// Otherwise, any site could sign users out. A request that names no client leads nowhere without a confirmation, even
// if the browser has no session.
func (p *logoutFlow) logOutOrAsk(w http.ResponseWriter, r *http.Request, logout oidc.Logout) {
	s, hasSession := p.ssoSessions.readSSOSessionToEnd(w, r)
	hasMoreToLose := p.readCookie(r, sessionCookie) != "" || p.readCookie(r, issuedCodesCookie) != ""
	if logout.IsAnonymous || (hasSession && s.ID != logout.Session) || (!hasSession && hasMoreToLose) {
		p.renderPage(w, r, view{Page: "logout", Title: "logout.title", Flow: p.sealLogout(logout)})
		return
	}
	p.logOut(w, r, logout)
}

func (p *logoutFlow) logOut(w http.ResponseWriter, r *http.Request, logout oidc.Logout) {
	var said flash
	if logout.ReturnTo == "" {
		said = said.withOpenApplications(p.findAccountOfSSO(w, r))
	}

	switch {
	case !p.endSessions(w, r):
	case logout.ReturnTo == "":
		p.renderPage(w, r, view{Page: "logged-out", Title: "logged-out.title", Said: said})
	case r.Method == http.MethodGet:
		redirectToClient(w, r, logout.ReturnTo)
	default:
		p.requests.showWayToClient(w, r, logout.ReturnTo)
	}
}

// findAccountOfSSO returns the account of the browser's single sign-on session, or nil if it has none that is valid.
func (p *logoutFlow) findAccountOfSSO(w http.ResponseWriter, r *http.Request) *wire.Account {
	s, ok := p.ssoSessions.readSSOSession(w, r)
	if !ok {
		return nil
	}

	a, err := p.Cluster.GetAccount(r.Context(), s.Account)
	if err != nil || a.FindSession(s.keyID) == nil {
		return nil
	}
	return a
}

// handleSignOutForm answers the button on "My account".
func (p *logoutFlow) handleSignOutForm(w http.ResponseWriter, r *http.Request) {
	said := infoFlash("session.signed-out")
	if a := p.findAccountOfSSO(w, r); a != nil {
		said = said.withOpenApplications(a).followedBy("logged-out.lead")
	}

	if p.endSessions(w, r) {
		p.redirectHome(w, r, said)
	}
}

// endSessions signs the browser out of everything that it has opened. Unless ok, it has answered with a page on which
// the user can try again.
func (p *logoutFlow) endSessions(w http.ResponseWriter, r *http.Request) (ok bool) {
	s, hasSession := p.ssoSessions.readSSOSessionToEnd(w, r)
	if !p.browsers.releaseBrowser(w, r) {
		v := logoutFailedPage.view(http.StatusServiceUnavailable)
		v.Retry = &retry{Address: "/sign-out", Fields: url.Values{"again": {"yes"}}}
		p.renderPage(w, r, v)
		return false
	}

	if hasSession {
		p.Log.Info("signed out", "account", s.Person.Login, "address", clientAddress(r))
	}
	return true
}
