package demo

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"net/http"
	"sync"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/web"
	"strongroom.internal/api/wire"
)

const (
	browserCookie = "browser" // leads to the visitor's home; set by the first page
	sessionCookie = "session" // on the Mac
	visitCookie   = "visit"   // in a browser

	sessionLife = 12 * time.Hour
	maxSessions = 1000
)

// session is a person who signs in, or is signed in.
type session struct {
	account  string
	signIn   *wire.SignIn   // waits for its code
	attempt  client.Attempt // or for a passkey
	signedIn bool
	signInID string    // id of the sign-in whose code opened the session; empty: no code was needed
	trust    string    // id of the trust in the Mac or browser
	provedAt time.Time // when a second factor was shown; zero: only the password was
	expires  time.Time
}

// stepUpContext makes a call present the second factor that opened the session. Some changes need it.
func (x session) stepUpContext(r *http.Request) context.Context {
	return client.WithStepUp(web.Once(r), x.signInID)
}

// sessions are kept in memory, by the hash of their cookie.
type sessions struct {
	cookie string // its name

	mu   sync.Mutex // guards list
	list map[[sha256.Size]byte]session
}

func newSessions(cookie string) *sessions {
	return &sessions{cookie: cookie, list: make(map[[sha256.Size]byte]session)}
}

// id is zero, which no session has, for a request without the cookie.
func (s *sessions) id(r *http.Request) (id [sha256.Size]byte) {
	if c, err := r.Cookie(s.cookie); err == nil {
		id = sha256.Sum256([]byte(c.Value))
	}
	return id
}

// get is the session of a request; the zero session if it has none.
func (s *sessions) get(r *http.Request) session {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.list[s.id(r)]
	if time.Now().After(x.expires) {
		return session{}
	}
	return x
}

// begin begins a session and ends the former one. Its cookie is new, so a cookie that somebody planted is worth
// nothing.
func (s *sessions) begin(w http.ResponseWriter, r *http.Request, x session) {
	token := rand.Text()
	x.expires = time.Now().Add(sessionLife)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.list, s.id(r))
	for id, y := range s.list {
		if len(s.list) < maxSessions && time.Now().Before(y.expires) {
			continue
		}
		delete(s.list, id)
	}
	s.list[sha256.Sum256([]byte(token))] = x
	setCookie(w, r, s.cookie, token, 0)
}

// updateSignIn notes the new state of a sign-in that waits for its code.
func (s *sessions) updateSignIn(in *wire.SignIn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, x := range s.list {
		if x.signIn != nil && x.signIn.ID == in.ID {
			next := *in
			next.Passkey = x.signIn.Passkey // the client has checked only these options
			x.signIn = &next
			s.list[id] = x
		}
	}
}

// endOthers ends all sessions of an account but that of a request; nil: all.
func (s *sessions) endOthers(account string, r *http.Request) {
	var own [sha256.Size]byte
	if r != nil {
		own = s.id(r)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, x := range s.list {
		if x.account == account && id != own {
			delete(s.list, id)
		}
	}
}

func (s *sessions) end(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.list, s.id(r))
	setCookie(w, r, s.cookie, "", -1)
}

func setCookie(w http.ResponseWriter, r *http.Request, name, value string, maxAge int) {
	http.SetCookie(w, &http.Cookie{
		Name: name, Value: value, Path: "/", MaxAge: maxAge, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: r.TLS != nil,
	})
}

// ensureBrowserCookie returns the visitor's cookie, and sets a new one if there is none.
func ensureBrowserCookie(w http.ResponseWriter, r *http.Request) string {
	if c, err := r.Cookie(browserCookie); err == nil && len(c.Value) >= 26 && len(c.Value) <= 64 {
		return c.Value
	}
	token := rand.Text()
	setCookie(w, r, browserCookie, token, 365*24*3600)
	return token
}
