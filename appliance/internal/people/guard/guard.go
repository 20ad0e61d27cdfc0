// Package guard protects the pages of the portal and of the help desk. It seals cookies and forms, ties them to a browser, and limits
// wrong passwords. It has no text that people read.
package guard

import (
	"crypto/sha256"
	"errors"
	"net/http"
	"net/netip"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/ratelimit"
	"strongroom.internal/appliance/internal/people/web"
)

// Config describes a site.
type Config struct {
	// Site is a part of each key, so that what one site has sealed opens at no other.
	Site string
	// CookiePrefix keeps the cookies of sites apart. Browsers share them among all ports of a host.
	CookiePrefix string
	Secret       wire.Secret // the same for all instances of the site
	IsHTTPS      bool        // people reach it by HTTPS
	// TakesCrossSitePosts says that other sites send people here with a form, and that their browser must be known then.
	TakesCrossSitePosts bool
}

// Guard protects one site. It is safe for concurrent use.
type Guard struct {
	config Config
	csrf   web.CSRF
	limits *ratelimit.Limiter
}

// New makes a Guard.
func New(c Config) *Guard {
	return &Guard{config: c, csrf: sha256.Sum256([]byte("strongroom/" + c.Site + "/csrf/v1\x00" + c.Secret.Reveal())), limits: ratelimit.New()}
}

const year = 365 * 24 * time.Hour

// CookieName is the name that browsers see.
func (g *Guard) CookieName(name string) string {
	if g.config.IsHTTPS {
		return "__Host-" + g.config.CookiePrefix + name // no other host of the domain can set it
	}
	return g.config.CookiePrefix + name
}

// ReadCookie is empty if the request has no such cookie.
func (g *Guard) ReadCookie(r *http.Request, name string) string {
	if c, err := r.Cookie(g.CookieName(name)); err == nil {
		return c.Value
	}
	return ""
}

// SetCookie sets a cookie; with a life of 0 until the browser is closed. An empty value deletes it.
func (g *Guard) SetCookie(w http.ResponseWriter, name, value string, life time.Duration) *http.Cookie {
	c := &http.Cookie{
		Name: g.CookieName(name), Value: value, Path: "/", MaxAge: int(life.Seconds()), HttpOnly: true, Secure: g.config.IsHTTPS,
		SameSite: http.SameSiteLaxMode,
	}
	if g.config.TakesCrossSitePosts && g.config.IsHTTPS && life > 0 {
		c.SameSite = http.SameSiteNoneMode
	}
	if value == "" {
		c.MaxAge = -1
	}
	http.SetCookie(w, c)
	return c
}

// FormToken goes into the field "csrf" of each form.
func (g *Guard) FormToken(w http.ResponseWriter, r *http.Request) string {
	return g.csrf.Token(g.EnsureBrowserID(w, r))
}

// Errors of ReadForm.
var (
	ErrFormTooLarge = errors.New("the form is too large")
	ErrForeignForm  = errors.New("the form doesn't have this browser's CSRF token; reload the page")
	// ErrFormerForm is for a form that this browser has got before RenewBrowser. No other site has forged it.
	ErrFormerForm = errors.New("the form is from before a sign-out, or before another user's sign-in")
)

// ReadForm parses a form of one of the site's pages. Read only r.PostForm afterwards: r.PostFormValue would take uploads of any size.
func (g *Guard) ReadForm(w http.ResponseWriter, r *http.Request) error {
	r.Body = http.MaxBytesReader(w, r.Body, web.MaxForm)
	if _, tooLarge := errors.AsType[*http.MaxBytesError](r.ParseForm()); tooLarge {
		return ErrFormTooLarge
	}

	switch {
	case g.isFormOfBrowser(w, r):
		return nil
	case g.isFormerForm(r):
		return ErrFormerForm
	}
	return ErrForeignForm
}

// ClientAddress is the IP address of the person.
func ClientAddress(r *http.Request) netip.Addr {
	at, _ := netip.ParseAddrPort(r.RemoteAddr)
	return at.Addr()
}
