package portal

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/directory"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// ssoSessions begins, checks and revokes the sessions of single sign-on.
type ssoSessions struct {
	*site
	people *people

	Directory *directory.Directory
	OIDC      *oidc.Provider
}

// ssoSession is a person who has given the portal their password and second factor for an ordinary client. It is sealed into a cookie,
// and opens only such clients.
type ssoSession struct {
	oidc.Session
	Account string
	Person  personRef
	Method  string
	Entry   int64 // of the proof, in the key-usage log
	Record  proofRecord
}

const ssoCookie = "sso"

// errSignInEnded says that a session, a code or an access token counts no more. After any other error, nothing is decided.
var errSignInEnded = errors.New("the sign-in has ended")

// readSSOSession sets no cookie in a browser that has no session.
func (p *ssoSessions) readSSOSession(w http.ResponseWriter, r *http.Request) (s ssoSession, ok bool) {
	sealed := p.readCookie(r, ssoCookie)
	ok = sealed != "" && p.OIDC != nil && p.unseal(p.bindToBrowser(w, r, ssoCookie), sealed, &s)
	return s, ok && time.Since(s.Began) < p.OIDC.SessionLife // a shorter setting holds at once
}

func (p *ssoSessions) setSSOCookie(w http.ResponseWriter, r *http.Request, s ssoSession) {
	p.setCookie(w, ssoCookie, p.seal(p.bindToBrowser(w, r, ssoCookie), s.Began.Add(p.OIDC.SessionLife), s), 0)
}

// beginSSOSession ends the browser's former session. Otherwise, a copy of that one would outlive the next logout.
func (p *ssoSessions) beginSSOSession(w http.ResponseWriter, r *http.Request, s *ssoSession) {
	if former, ok := p.readSSOSession(w, r); ok {
		if err := p.revokeSSOSession(r.Context(), former); err != nil {
			p.Log.Warn("ending a browser's former session", "error", err)
		}
	}
	s.ID, s.Began = rand.Text(), time.Now()
}

// grant is what the session gives to a request.
func (s ssoSession) grant(q oidc.Request) authorisationCode {
	q.Session = s.Session
	return authorisationCode{oidc.Grant{Request: q, Method: s.Method, Entry: s.Entry, At: s.Began}, s.Record, s.Person}
}

// newTicket returns the ticket that the session holds, and that a logout spends. Below feature level 5, where proofs have no generation,
// no ticket lasts long enough.
func (s ssoSession) newTicket() (_ wire.Ticket, ok bool) {
	ticket := wire.Ticket{ID: wire.NewSecret("session " + s.ID), IssuedAt: s.Began, Holder: ownTicketHolder, LongLived: true}
	return ticket, s.Record.Generation != ""
}

// ownTicketHolder holds the tickets that stay valid until a portal spends them.
var ownTicketHolder = wire.NewSecret("portal")

// checkSSOSession returns the person as the directory describes them now.
func (p *ssoSessions) checkSSOSession(ctx context.Context, s ssoSession) (directory.Person, error) {
	if ticket, ok := s.newTicket(); ok {
		if err := p.holdTicket(ctx, s.Account, ticket); err != nil {
			return directory.Person{}, err
		}
	}
	return p.checkSignIn(ctx, s.grant(oidc.Request{Person: oidc.Person{Account: s.Account}, AskPassword: true}))
}

// holdTicket returns errSignInEnded if the ticket is spent or has expired.
func (p *ssoSessions) holdTicket(ctx context.Context, account string, ticket wire.Ticket) error {
	ticket.Keep = true
	isHeld, err := p.spendTicket(ctx, account, ticket)
	if err == nil && !isHeld || problemName(err) == "not-found" {
		return errSignInEnded
	}
	return err
}

// revokeSSOSession ends a session in the cluster, so that no copy of its cookie works.
func (p *ssoSessions) revokeSSOSession(ctx context.Context, s ssoSession) error {
	ticket, ok := s.newTicket()
	if !ok {
		return nil
	}
	if _, err := p.spendTicket(ctx, s.Account, ticket); problemName(err) != "not-found" {
		return err
	}
	return nil
}

// checkSignIn compares a grant with the account and the directory. For a client that has checked the password itself, the person has only
// a Login.
func (p *ssoSessions) checkSignIn(ctx context.Context, g authorisationCode) (person directory.Person, _ error) {
	a, err := p.Cluster.GetAccount(ctx, g.Account)
	switch {
	case problemName(err) == "not-found" || err == nil && !g.Record.isValidFor(a):
		return person, errSignInEnded
	case err != nil:
		return person, err
	case !g.AskPassword:
		person.Login, err = p.people.checkNamedOwner(ctx, a, g.Person)
	case p.Directory == nil, a.Person != nil && a.Person.ID != g.Person.ID:
		return person, errSignInEnded
	default:
		person, err = p.Directory.Recheck(ctx, g.Person.ID, directory.WithGroups)
		password := directory.PasswordMark{Set: g.Session.PasswordSet, At: g.Session.Began.Unix()}
		if err == nil && password.IsOutdated(person, time.Now()) {
			err = directory.ErrOldPassword
		}
		if refusal := directory.RefusalOf(err); refusal != "" {
			p.Log.Info("refused", "login", g.Person.Login, "reason", string(refusal))
		}
	}
	if directory.RefusalOf(err) != "" {
		err = errSignInEnded
	}
	return person, err
}
