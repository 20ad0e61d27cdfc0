package portal

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/directory"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/appliance/internal/texts"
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

func (p *myAccount) addSessionRoutes() {
	p.secondFactor.stepCallbacks["account"] = stepCallbacks{
		onProved:    p.openSession,
		onCancelled: func(w http.ResponseWriter, r *http.Request, _ step) { p.sessions.leaveToStart(w, r) },
	}
	if p.Directory != nil {
		p.handleForm("/{$}", p.handlePasswordForm)
	}
	p.mux.HandleFunc("GET /{$}", p.sessions.requireSession(p.showAccountOrAddDevice))
	p.handleForm("/change", p.sessions.requireSession(func(w http.ResponseWriter, r *http.Request, s session, a *wire.Account) {
		p.handleAccountChange(w, r, accountChange{session: s, account: a, form: r.PostForm})
	}))
	p.handleForm("/sign-out", func(w http.ResponseWriter, r *http.Request) {
		if p.logout.endSessions(w, r) {
			p.redirectHome(w, r, infoFlash("session.signed-out"))
		}
	})
}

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

// storedFlash is a flash in its cookie, in the reader's language.
type storedFlash struct {
	Text string
	Bad  bool
}

// redirectHome redirects to the first page, which then shows the message.
func (p *site) redirectHome(w http.ResponseWriter, r *http.Request, said flash) {
	if len(said.Sentences) > 0 {
		stored := storedFlash{p.languageOf(r).Say(said.Sentences...), said.Bad}
		p.setCookie(w, flashCookie, p.seal(flashCookie, time.Now().Add(time.Minute), stored), 0)
	}
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

// takeFlash returns the message that redirectHome has left in a cookie, and deletes the cookie.
func (p *site) takeFlash(w http.ResponseWriter, r *http.Request) flash {
	var stored storedFlash
	if !p.unseal(flashCookie, p.readCookie(r, flashCookie), &stored) {
		return flash{}
	}
	p.setCookie(w, flashCookie, "", 0)
	return flash{Sentences: []texts.Message{texts.Verbatim(stored.Text)}, Bad: stored.Bad}
}

// openSession starts a session after a sign-in or a step-up. After a step-up, it also applies the change that was waiting.
func (p *myAccount) openSession(w http.ResponseWriter, r *http.Request, from step, by proof) {
	a, err := p.Cluster.GetAccount(r.Context(), from.Account)
	if err != nil {
		p.secondFactor.failStep(w, r, from, "reading an account", err)
		return
	}
	s := session{
		Account: a.Account, Name: from.Name, Person: from.Person, Until: time.Now().Add(sessionLifetime), SignIn: by.SignIn, Proved: time.Now(),
		proofRecord: newProofRecord(a, by),
	}
	p.sessions.setSessionCookie(w, r, s)
	p.detours.addProofToDetour(w, r, a, by)
	if form, _ := url.ParseQuery(from.Carry); len(form) > 0 && s.isValidFor(a) {
		p.handleAccountChange(w, r, accountChange{session: s, account: a, form: form, steppedUp: true})
		return
	}
	p.redirectHome(w, r, flash{})
}
