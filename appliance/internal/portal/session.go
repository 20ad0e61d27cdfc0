package portal

import (
	"context"
	"net/http"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/directory"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// sessions keeps a browser's session on "my account", and leads a browser without one to where it can go on.
type sessions struct {
	*site
	people  *people
	detours *detours

	Directory *directory.Directory
	OIDC      *oidc.Provider

	// A callback into a flow that is built later.
	resumePrompt http.HandlerFunc
}

// session is a person on "my account". It is sealed into a cookie, and compared with the account and the directory on each request.
type session struct {
	Account, Name string
	Person        personRef
	Until         time.Time
	SignIn        string // empty for a trusted browser
	Proved        time.Time
	proofRecord
}

const (
	sessionCookie   = "session"
	sessionLifetime = 30 * time.Minute
	flashCookie     = "said" // has the message for the page after a redirect
)

func (p *sessions) readSession(w http.ResponseWriter, r *http.Request) (s session, ok bool) {
	ok = p.unseal(p.bindToBrowser(w, r, sessionCookie), p.readCookie(r, sessionCookie), &s)
	return s, ok
}

func (p *sessions) setSessionCookie(w http.ResponseWriter, r *http.Request, s session) {
	p.setCookie(w, sessionCookie, p.seal(p.bindToBrowser(w, r, sessionCookie), s.Until, s), 0)
}

func (s session) isValidFor(a *wire.Account) bool {
	return a.Account == s.Account && s.proofRecord.isValidFor(a)
}

// findAccountOfSession returns nil if the session has ended, also because its person has left. After a rename, it updates s.Name.
func (p *sessions) findAccountOfSession(ctx context.Context, s *session) (*wire.Account, error) {
	a, err := p.Cluster.GetAccount(ctx, s.Account)
	if problemName(err) == "not-found" || err == nil && !s.isValidFor(a) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if s.Name, err = p.people.checkOwner(ctx, a, s.Person); directory.RefusalOf(err) != "" {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return a, nil
}

// requireSession asks for the password unless the request has a valid session.
func (p *sessions) requireSession(next func(http.ResponseWriter, *http.Request, session, *wire.Account)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if s, ok := p.readSession(w, r); ok {
			a, err := p.findAccountOfSession(r.Context(), &s)
			if err != nil {
				p.showCallError(w, r, "checking a session", err)
				return
			}
			if a != nil {
				next(w, r, s, a)
				return
			}
		}
		said := p.takeFlash(w, r)
		if p.readCookie(r, sessionCookie) != "" || r.Method == http.MethodPost {
			p.setCookie(w, sessionCookie, "", 0)
			said = said.followedBy("session.ended")
		}
		if p.Directory == nil {
			p.renderPage(w, r, view{Page: "home", Title: "note.home.title", Said: said, OffersVeto: true, Data: p.OIDC.LeadsToAccounts()})
			return
		}
		p.showPasswordPage(w, r, said, http.StatusOK)
	}
}

func (p *sessions) showPasswordPage(w http.ResponseWriter, r *http.Request, said flash, status int) {
	data := map[string]any{"Name": r.PostForm.Get("user"), "OffersReset": p.offersPasswordReset}
	p.renderPage(w, r, view{Page: "password", Title: "password.title", Status: status, Said: said, OffersVeto: true, Data: data})
}

// leaveToStart goes back to the application whose request waits, or else to the first page.
func (p *sessions) leaveToStart(w http.ResponseWriter, r *http.Request) {
	_, hasDetour := p.detours.readDetour(w, r)
	if _, hasSession := p.readSession(w, r); hasDetour && !hasSession {
		p.resumePrompt(w, r)
		return
	}
	p.redirectHome(w, r, flash{})
}

func (p *sessions) forgetIssuedCodes(w http.ResponseWriter) { p.setCookie(w, issuedCodesCookie, "", 0) }
