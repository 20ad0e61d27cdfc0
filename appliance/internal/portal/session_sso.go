package portal

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// ssoSessions begins, checks and revokes the sessions of single sign-on.
type ssoSessions struct {
	*site
	people *people

	Directory *directory.Directory
	OIDC      *oidc.Provider
}

// ssoSession is a person who has given the portal their password and second factor for an ordinary client. Its cookie leads to the
// cluster's session, and opens only such clients.
type ssoSession struct {
	oidc.Session
	Account string
	Person  personRef
	Method  string
	Entry   int64       // of the proof, in the key-usage log
	Record  proofRecord // counts only without a key

	Key   keyRef `json:",omitzero"`
	keyID string // is computed from the browser's cookies, and never sealed
}

const ssoCookie = "sso"

// errSignInEnded says that a session, a code or an access token counts no more. After any other error, nothing is decided.
var errSignInEnded = errors.New("the sign-in has ended")

// readSSOSession returns the browser's single sign-on session from its cookie.
// It sets no cookie in a browser without a session.
func (p *ssoSessions) readSSOSession(w http.ResponseWriter, r *http.Request) (s ssoSession, ok bool) {
	s, ok = p.unsealSSOCookie(w, r, time.Now())
	return s, ok && time.Since(s.Began) < p.OIDC.SessionLife // a shorter setting holds at once
}

// readSSOSessionToEnd is readSSOSession, but also returns an expired session, whose applications may still be open.
func (p *ssoSessions) readSSOSessionToEnd(w http.ResponseWriter, r *http.Request) (ssoSession, bool) {
	if s, ok := p.unsealSSOCookie(w, r, time.Time{}); ok && s.keyID != "" {
		return s, true
	}
	return p.readSSOSession(w, r)
}

func (p *ssoSessions) unsealSSOCookie(w http.ResponseWriter, r *http.Request, asOf time.Time) (s ssoSession, ok bool) {
	sealed := p.readCookie(r, ssoCookie)
	ok = sealed != "" && p.OIDC != nil && p.guard.UnsealAt(asOf, p.bindToBrowser(w, r, ssoCookie), sealed, &s)
	s.keyID = p.findKeyID(w, r, s.Key, wire.SessionSSO)
	return s, ok
}

func (p *ssoSessions) setSSOCookie(w http.ResponseWriter, r *http.Request, s ssoSession) {
	p.setCookie(w, ssoCookie, p.seal(p.bindToBrowser(w, r, ssoCookie), s.Began.Add(p.OIDC.SessionLife), s), 0)
}

// beginSSOSession gives a new session its id and start time, and revokes the browser's previous one.
// Otherwise, a copy of that one would survive the next logout. held is nil below feature level 6.
func (p *ssoSessions) beginSSOSession(w http.ResponseWriter, r *http.Request, s *ssoSession, held *wire.Session) {
	if s.ID, s.Began = rand.Text(), time.Now(); held != nil {
		s.ID = held.ID
	}
	if former, ok := p.readSSOSessionToEnd(w, r); ok && former.ID != s.ID {
		if err := p.replaceSSOSession(r.Context(), former, *s); err != nil {
			p.Log.Warn("ending a browser's former session", "error", err)
		}
	}
}

// replaceSSOSession revokes a browser's former session. If the same user has only signed in again, their applications
// stay open, and end with the new session.
func (p *ssoSessions) replaceSSOSession(ctx context.Context, former, next ssoSession) error {
	if former.keyID != "" && former.Account == next.Account {
		_, err := p.Cluster.ReplaceSession(ctx, former.Account, former.ID, wire.SessionSuccessor{Session: next.ID})
		if err == nil { // a cluster below feature level 8 refuses it
			return nil
		}
	}
	return p.revokeSSOSession(ctx, former)
}

// grant is what the session gives to a request.
func (s ssoSession) grant(q oidc.Request) authorisationCode {
	q.Session = s.Session
	return authorisationCode{Grant: oidc.Grant{Request: q, Method: s.Method, Entry: s.Entry, At: s.Began}, Person: s.Person, KeyID: s.keyID, Record: s.Record}
}

// checkSSOSession returns the person as the directory describes them now.
func (p *ssoSessions) checkSSOSession(ctx context.Context, s ssoSession) (directory.Person, *wire.Account, error) {
	if ticket, ok := s.newTicket(); ok {
		if err := p.holdTicket(ctx, s.Account, ticket); err != nil {
			return directory.Person{}, nil, err
		}
	}
	return p.checkSignIn(ctx, s.grant(oidc.Request{Person: oidc.Person{Account: s.Account}, AskPassword: true}))
}

// revokeSSOSession ends a session in the cluster, so that no copy of its cookie works.
func (p *ssoSessions) revokeSSOSession(ctx context.Context, s ssoSession) error {
	if s.keyID != "" {
		return p.endClusterSession(ctx, s.Account, s.ID)
	}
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
// a Login, and the cluster judges the session when it gets the grant.
func (p *ssoSessions) checkSignIn(ctx context.Context, g authorisationCode) (person directory.Person, _ *wire.Account, _ error) {
	a, err := p.Cluster.GetAccount(ctx, g.Account)
	if problemName(err) == "not-found" {
		err = errSignInEnded
	}
	switch {
	case err != nil:
	case g.KeyID == "" && !(p.trustsSealedProofs(a) && g.Record.isValidFor(a)):
		err = errSignInEnded
	case !g.AskPassword:
		person.Login, err = p.people.checkNamedOwner(ctx, a, g.Person)
	case g.KeyID != "" && g.Method != wire.Waived && a.FindSession(g.KeyID) == nil, p.Directory == nil, a.Person != nil && a.Person.ID != g.Person.ID:
		err = errSignInEnded
	default:
		person, err = p.recheckPerson(ctx, g, a)
	}
	if directory.RefusalOf(err) != "" {
		err = errSignInEnded
	}
	return person, a, err
}

// recheckPerson asks the directory about the person of a session, and ends that in the cluster if they have left or
// have a new password.
func (p *ssoSessions) recheckPerson(ctx context.Context, g authorisationCode, a *wire.Account) (directory.Person, error) {
	held := cmp.Or(a.FindSession(g.KeyID), &wire.Session{})
	detail := directory.WithoutGroups // accessRules asks for them if it needs them
	if slices.Contains(g.TokenClaims, "groups") || slices.Contains(g.UserinfoClaims, "groups") {
		detail = directory.WithGroups
	}
	person, err := p.Directory.Recheck(ctx, g.Person.ID, detail)
	err = p.people.applyDirectoryChanges(ctx, a, person, err)

	sealed, stored := directory.PasswordMark{Set: g.Session.PasswordSet, At: g.Session.Began.Unix()}, directory.ParsePasswordMark(held.PasswordMark)
	if now := time.Now(); err == nil && (sealed.IsOutdated(person, now) || stored.IsOutdated(person, now)) {
		err = directory.ErrOldPassword
		p.tryToEndClusterSession(ctx, g.Account, held.ID)
	}
	if refusal := directory.RefusalOf(err); refusal != "" {
		p.Log.Info("refused", "login", g.Person.Login, "reason", string(refusal))
	}
	return person, err
}
