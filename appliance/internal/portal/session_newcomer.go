package portal

import (
	"net/http"
	"time"

	"strongroom.internal/api/wire"
)

// newcomerSignIn records that a newcomer has given their password on "my account", so that they needn't give it again after
// enrolling. It is sealed into a cookie, and opens nothing without a second factor.
type newcomerSignIn struct {
	Account   string
	CreatedAt time.Time // of the account; a later one with this name may be somebody else's
	Person    personRef
}

const newcomerCookie = "newcomer"

// enrolmentLifetime is how long an enrolment waits for its first code. It leaves time to install an app.
const enrolmentLifetime = time.Hour

func (n newcomerSignIn) isFor(a *wire.Account) bool {
	return n.Account == a.Account && n.CreatedAt.Equal(a.CreatedAt)
}

func (p *sessions) rememberNewcomer(w http.ResponseWriter, r *http.Request, a *wire.Account, person personRef) {
	n := newcomerSignIn{Account: a.Account, CreatedAt: a.CreatedAt, Person: person}
	sealed := p.seal(p.bindToBrowser(w, r, newcomerCookie), time.Now().Add(enrolmentLifetime), n)
	p.setCookie(w, newcomerCookie, sealed, 0)
}

func (p *sessions) readNewcomer(w http.ResponseWriter, r *http.Request) (n newcomerSignIn, ok bool) {
	sealed := p.readCookie(r, newcomerCookie)
	ok = sealed != "" && p.unseal(p.bindToBrowser(w, r, newcomerCookie), sealed, &n)
	return n, ok
}

func (p *sessions) forgetNewcomer(w http.ResponseWriter, r *http.Request) {
	p.deleteCookie(w, r, newcomerCookie)
}

// findSessionForFirstProof returns the session that a new credential's first proof continues, or opens for a newcomer. An
// invitation alone gets none, because nobody has given the password.
func (p *sessions) findSessionForFirstProof(w http.ResponseWriter, r *http.Request, a *wire.Account) (_ session, ok bool) {
	if s, ok := p.readSession(w, r); ok && p.refreshSession(&s, a) {
		return s, true
	}

	n, ok := p.readNewcomer(w, r)
	if !ok || !n.isFor(a) {
		return session{}, false
	}
	return session{Account: a.Account, Name: n.Person.Login, Person: n.Person, Until: time.Now().Add(sessionLifetime)}, true
}
