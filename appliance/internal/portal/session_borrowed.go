package portal

import (
	"net/http"
	"slices"

	"strongroom.internal/api/wire"
)

// ssoField names, among the sealed fields of a step-up, the single sign-on session that has asked for it.
const ssoField = "sso"

// borrowSSOSession returns the browser's single sign-on session as one for "My account". It has no step-up, so changes
// ask for a second factor. It gets no cookie of its own, so it ends with single sign-on.
func (p *sessions) borrowSSOSession(w http.ResponseWriter, r *http.Request) (_ session, ok bool) {
	sso, ok := p.ssoSessions.readSSOSession(w, r)
	if !ok || sso.Method == wire.Waived || p.Directory == nil {
		return session{}, false
	}
	return session{Account: sso.Account, Person: sso.Person, keyID: sso.keyID, isBorrowed: true}, true
}

// isSessionListed reports whether an account has a valid session with this id.
func isSessionListed(a *wire.Account, id string) bool {
	return slices.ContainsFunc(a.Sessions, func(s wire.Session) bool { return s.ID == id })
}
