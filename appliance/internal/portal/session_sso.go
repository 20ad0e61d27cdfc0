package portal

import (
	"context"
	"errors"
	"net/http"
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
	Entry   int64 // of the proof, in the key-usage log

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
	return p.unsealSSOCookie(w, r, time.Time{})
}

func (p *ssoSessions) unsealSSOCookie(w http.ResponseWriter, r *http.Request, asOf time.Time) (s ssoSession, ok bool) {
	sealed := p.readCookie(r, ssoCookie)
	ok = sealed != "" && p.OIDC != nil && p.guard.UnsealAt(asOf, p.bindToBrowser(w, r, ssoCookie), sealed, &s)
	s.keyID = p.findKeyID(w, r, s.Key, wire.SessionSSO)
	return s, ok && s.keyID != ""
}

func (p *ssoSessions) setSSOCookie(w http.ResponseWriter, r *http.Request, s ssoSession) {
	p.setCookie(w, ssoCookie, p.seal(p.bindToBrowser(w, r, ssoCookie), s.Began.Add(p.OIDC.SessionLife), s), 0)
}

// beginSSOSession gives a new session its id and start time, and revokes the browser's previous one.
// Otherwise, a copy of that one would survive the next logout.
func (p *ssoSessions) beginSSOSession(w http.ResponseWriter, r *http.Request, s *ssoSession, held *wire.Session) {
	s.ID, s.Began = held.ID, time.Now()
	if former, ok := p.readSSOSessionToEnd(w, r); ok && former.ID != s.ID {
		if err := p.replaceSSOSession(r.Context(), former, *s); err != nil {
			p.Log.Warn("ending a browser's former session", "error", err)
		}
	}
}

// replaceSSOSession revokes a browser's former session. If the same user has only signed in again, their applications
// stay open and keep their tokens, and end with the new session. If that hand-over fails, they end at once.
func (p *ssoSessions) replaceSSOSession(ctx context.Context, former, next ssoSession) error {
	if former.Account == next.Account {
		_, err := p.Cluster.ReplaceSession(ctx, former.Account, former.ID, wire.SessionSuccessor{Session: next.ID})
		if err == nil {
			return nil
		}
	}
	return p.endClusterSession(ctx, former.Account, former.ID)
}
