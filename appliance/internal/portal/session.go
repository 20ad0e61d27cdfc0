package portal

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// sessions keeps a browser's session on "my account", and leads a browser without one to where it can go on.
type sessions struct {
	*site
	people      *people
	detours     *detours
	rules       *accessRules
	ssoSessions *ssoSessions

	Directory *directory.Directory
	OIDC      *oidc.Provider

	// A callback into a flow that is built later.
	resumePrompt http.HandlerFunc
}

// session is a person on "my account". Its cookie leads to the cluster's session, which is compared with the directory on each request.
type session struct {
	Account, Name string
	Person        personRef
	Until         time.Time
	StepUp        string `json:"SignIn"` // empty for a trusted browser
	Proved        time.Time

	proofRecord `json:"-"` // refreshSession takes it from the cluster's session

	Key   keyRef `json:",omitzero"`
	ID    string `json:",omitzero"` // in the cluster
	keyID string // is computed from the browser's cookies, and never sealed

	isBorrowed bool // see borrowSSOSession
}

func (s session) ref() sessionRef { return sessionRef{Account: s.Account, ID: s.ID} }

// hasSessionEnded reports whether the session in which a secret was shown is over. It is false while the cluster or the
// directory doesn't answer, because the page may be the only one that ever shows its secret.
func (p *sessions) hasSessionEnded(w http.ResponseWriter, r *http.Request, ref sessionRef) bool {
	if ref.ID == "" {
		return false
	}

	s, ok := p.readSession(w, r)
	if !ok || s.ref() != ref {
		return true
	}
	a, err := p.findAccountUnlessEnded(r.Context(), &s)
	return err == nil && a == nil
}

const sessionLifetime = 30 * time.Minute

// accountPurpose names the step that opens a session, or gives it a fresh proof.
const accountPurpose = "account"

func (p *sessions) readSession(w http.ResponseWriter, r *http.Request) (s session, ok bool) {
	ok = p.unseal(p.bindToBrowser(w, r, sessionCookie), p.readCookie(r, sessionCookie), &s)
	s.keyID = p.findKeyID(w, r, s.Key, wire.SessionAccount)
	return s, ok
}

func (p *sessions) setSessionCookie(w http.ResponseWriter, r *http.Request, s session) {
	p.forgetNewcomer(w, r)
	p.setCookie(w, sessionCookie, p.seal(p.bindToBrowser(w, r, sessionCookie), s.Until, s), 0)
}

// refreshSession reports whether a session counts, and takes its proof from the cluster's list.
func (p *sessions) refreshSession(s *session, a *wire.Account) (isValid bool) {
	if s.isBorrowed && isSpellingOf(s.Account, a) { // the tenant may fold names
		s.Account = a.Account
	}
	if a.Account != s.Account || s.isBorrowed && a.Person != nil && a.Person.ID != s.Person.ID {
		return false
	}
	held := a.FindSession(s.keyID)
	if s.keyID == "" || held == nil {
		return false
	}
	k := cmp.Or(findCredential(a, held.Credential), &wire.Credential{})
	s.ID, s.proofRecord = held.ID, newProofRecord(a, proof{Credential: held.Credential, Generation: k.Generation})
	s.Person.Password = directory.ParsePasswordMark(held.PasswordMark)
	return true
}

// takeProof lets a session rest on a new proof, and reports whether it counts. a must be from after that proof.
func (p *sessions) takeProof(w http.ResponseWriter, r *http.Request, s *session, a *wire.Account, by proof) (isValid bool) {
	s.StepUp, s.Proved = by.StepUp, time.Now()
	s.Key, s.keyID = by.Key, p.findKeyID(w, r, by.Key, wire.SessionAccount)
	return p.refreshSession(s, a)
}

// findAccountUnlessEnded returns a session's account, or nil if the session has ended or its user has left.
// After a rename, it updates s.Name.
func (p *sessions) findAccountUnlessEnded(ctx context.Context, s *session) (*wire.Account, error) {
	a, err := p.Cluster.GetAccount(ctx, s.Account)
	if wire.ProblemName(err) == "not-found" || err == nil && !p.refreshSession(s, a) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if s.Name, err = p.people.checkOwner(ctx, a, s.Person); directory.RefusalOf(err) != "" {
		if err == directory.ErrOldPassword {
			p.tryToEndClusterSession(ctx, s.Account, s.ID)
		}
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return a, nil
}

// findAccountOfSession returns a session's account, or nil if the session has ended or the access rules reject it for
// this request.
func (p *sessions) findAccountOfSession(ctx context.Context, s *session) (*wire.Account, error) {
	a, err := p.findAccountUnlessEnded(ctx, s)
	if a == nil {
		return nil, err
	}
	if isTaken, err := p.rules.takesAccountSession(ctx, s, a); !isTaken {
		return nil, err
	}
	return a, nil
}

// findSession returns the browser's session on "My account", or else that of single sign-on. The account is nil if
// neither is valid.
func (p *sessions) findSession(w http.ResponseWriter, r *http.Request) (s session, a *wire.Account, err error) {
	s, ok := p.readSession(w, r)
	if ok {
		if a, err = p.findAccountOfSession(r.Context(), &s); a != nil || err != nil {
			return s, a, err
		}
	}

	if s, ok = p.borrowSSOSession(w, r); ok {
		a, err = p.findAccountOfSession(r.Context(), &s)
	}
	return s, a, err
}

// requireSession asks for the password unless the request has a valid session.
func (p *sessions) requireSession(next func(http.ResponseWriter, *http.Request, session, *wire.Account)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch s, a, err := p.findSession(w, r); {
		case err != nil:
			p.showCallError(w, r, "checking a session", err)
			return
		case a != nil:
			next(w, r, s, a)
			return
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
	data["WantsNewPassword"] = wantsNewPassword(r)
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

func (p *sessions) forgetIssuedCodes(w http.ResponseWriter, r *http.Request) {
	p.deleteCookie(w, r, issuedCodesCookie)
}

// isSpellingOf reports whether a tenant that folds names could take a name for that of an account.
func isSpellingOf(name string, a *wire.Account) bool {
	return directory.FoldName(name) == directory.FoldName(a.Account)
}
