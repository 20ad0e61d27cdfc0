package portal

import (
	"net/http"
	"net/url"
	"strings"
	"time"

	"strongroom.internal/api/wire"
)

// session is a person on "my account". It is sealed into a cookie, and compared with the account on each request.
type session struct {
	Account, Name string
	Until         time.Time
	SignIn        string // empty for a trusted browser
	Proved        time.Time
	proofRecord
}

const (
	sessionCookie = "session"
	sessionLife   = 30 * time.Minute
	saidCookie    = "said" // has the message for the page after a redirect
)

func (p *Portal) sessionRoutes() {
	if p.Directory == nil {
		p.mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
			p.show(w, r, view{Page: "note", Title: "Two-factor sign-in", OffersVeto: true, Data: "To set it up, open the link in your invitation."})
		})
		return
	}
	p.endings["account"] = ending{
		proved:    p.openSession,
		cancelled: func(w http.ResponseWriter, r *http.Request, _ step) { p.home(w, r, saying{}) },
	}
	p.mux.HandleFunc("GET /{$}", p.signedIn(p.accountPage))
	p.form("/{$}", p.checkPassword)
	p.form("/change", p.signedIn(func(w http.ResponseWriter, r *http.Request, s session, a *wire.Account) {
		p.change(w, r, change{session: s, account: a, form: r.PostForm})
	}))
	p.form("/sign-out", func(w http.ResponseWriter, r *http.Request) {
		p.setCookie(w, sessionCookie, "", 0)
		p.home(w, r, saying{Text: "You are signed out."})
	})
}

func (p *Portal) session(w http.ResponseWriter, r *http.Request) (s session, ok bool) {
	ok = p.unseal(p.inBrowser(w, r, sessionCookie), p.cookie(r, sessionCookie), &s)
	return s, ok
}

func (p *Portal) keepSession(w http.ResponseWriter, r *http.Request, s session) {
	p.setCookie(w, sessionCookie, p.seal(p.inBrowser(w, r, sessionCookie), s.Until, s), 0)
}

func (s session) isValidFor(a *wire.Account) bool {
	return a.Account == s.Account && s.proofRecord.isValidFor(a)
}

// signedIn asks for the password unless the request has a valid session.
func (p *Portal) signedIn(next func(http.ResponseWriter, *http.Request, session, *wire.Account)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if s, ok := p.session(w, r); ok {
			a, err := p.Cluster.GetAccount(r.Context(), s.Account)
			if err != nil && problemName(err) != "not-found" {
				p.fail(w, r, "reading an account", err)
				return
			}
			if err == nil && s.isValidFor(a) {
				next(w, r, s, a)
				return
			}
		}
		said := p.heard(w, r)
		if p.cookie(r, sessionCookie) != "" || r.Method == http.MethodPost {
			p.setCookie(w, sessionCookie, "", 0)
			said.Text = strings.TrimSpace(said.Text + " Your session has ended. Please sign in again.")
		}
		p.askPassword(w, r, said, http.StatusOK)
	}
}

// home leads to the first page, which then says something.
func (p *Portal) home(w http.ResponseWriter, r *http.Request, said saying) {
	if said.Text != "" {
		p.setCookie(w, saidCookie, p.seal(saidCookie, time.Now().Add(time.Minute), said), 0)
	}
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

func (p *Portal) heard(w http.ResponseWriter, r *http.Request) (said saying) {
	if !p.unseal(saidCookie, p.cookie(r, saidCookie), &said) {
		return saying{}
	}
	p.setCookie(w, saidCookie, "", 0)
	return said
}

// openSession is the ending of a sign-in and of a step-up. The step-up carries the change that has asked for it.
func (p *Portal) openSession(w http.ResponseWriter, r *http.Request, from step, by proof) {
	a, err := p.Cluster.GetAccount(r.Context(), from.Account)
	if err != nil {
		p.fail(w, r, "reading an account", err)
		return
	}
	s := session{
		Account: a.Account, Name: from.Name, Until: time.Now().Add(sessionLife), SignIn: by.SignIn, Proved: time.Now(),
		proofRecord: recordProof(a, by),
	}
	p.keepSession(w, r, s)
	if form, _ := url.ParseQuery(from.Carry); len(form) > 0 && s.isValidFor(a) {
		p.change(w, r, change{session: s, account: a, form: form, steppedUp: true})
		return
	}
	p.home(w, r, saying{})
}
