package demo

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/demo/app"
	"strongroom.internal/api/web"
	"strongroom.internal/api/wire"
)

// The Mac is a device with a key of its own. With it, it proves that it is trusted.

// macTerminal describes the Mac. It has a key of its own, with which it proves that it is trusted.
func (s *Site) macTerminal() terminal {
	return terminal{
		pane: paneMac, what: "Mac", sessions: s.sessions,
		newSignIn: func(_ *http.Request, h *home) wire.NewSignIn {
			now := h.snapshot()
			return wire.NewSignIn{Device: now.mac.About(), Address: now.macAt, Signed: signTrustChallenge(now.mac, h.person.Account)}
		},
		credentialToTrust: func(_ http.ResponseWriter, _ *http.Request, h *home) *wire.NewCredential {
			return &wire.NewCredential{Device: h.snapshot().mac.About()}
		},
		storeIssued: func(_ http.ResponseWriter, _ *http.Request, h *home, issued *wire.Issued) string {
			mac := h.snapshot().mac
			s.completeEnrolment(h, mac, issued)
			return mac.ID()
		},
	}
}

// signTrustChallenge has a device sign a new challenge; nil if it isn't trusted.
func signTrustChallenge(d *app.Device, account string) *wire.Signed {
	challenge := make([]byte, 32)
	_, _ = rand.Read(challenge)
	proof, err := d.ProveTrust(account, challenge)
	if err != nil {
		return nil
	}
	return proof
}

// completeEnrolment gives a device what was issued for its key, if anything was.
func (s *Site) completeEnrolment(h *home, d *app.Device, issued *wire.Issued) {
	if issued == nil || issued.Binding == nil {
		return
	}
	if err := d.Enrolled(issued.Binding); err != nil {
		s.log.Error("making a device trusted", "error", err)
	}
	s.saveHome(h)
}

func (s *Site) macPage(w http.ResponseWriter, r *http.Request, h *home) {
	x := s.sessions.get(r)
	if !x.signedIn || x.account != h.person.Account {
		s.signInPage(s.macTerminal(), w, r, h)
		return
	}
	mac := h.snapshot().mac
	open, _ := splitOpenAndPastRequests(mac)
	s.renderPage(w, r, http.StatusOK, view{
		Title: "Signed in", Page: "mac-in", Pane: paneMac, Decide: "/mac/decide",
		Data: map[string]any{
			"Name": h.person.Name, "Account": x.account, "Trusted": mac.ID() != "", "Codes": mac.ShowsCodes(),
			"Requests": open,
		},
	})
}

// signOutOfMac ends the session; with "forget" also the trust in the Mac.
func (s *Site) signOutOfMac(w http.ResponseWriter, r *http.Request, h *home) flash {
	x, mac := s.sessions.get(r), h.snapshot().mac
	if id := mac.ID(); x.signedIn && r.PostFormValue("forget") != "" && id != "" {
		if err := s.removeTrust(r, x.account, id); err != nil {
			return errorFlash(s.explainError("signing out of a Mac", err))
		}
		if err := mac.Forget(); err != nil {
			s.log.Error("forgetting a Mac's key", "error", err)
		}
		s.saveHome(h)
	}
	s.sessions.end(w, r)
	return infoFlash("You are signed out.")
}

// updateMac updates the system of the old Mac. If the Mac is trusted, it now gets its seed.
func (s *Site) updateMac(_ http.ResponseWriter, r *http.Request, h *home) flash {
	mac := h.snapshot().mac
	if mac.About().Platform != describeOldMac().Platform {
		return flash{}
	}
	if id := mac.ID(); id != "" {
		answer, err := s.api.ChangeCredential(web.Once(r), h.person.Account, id,
			wire.CredentialChange{SystemVersion: updatedTo})
		if err != nil {
			return errorFlash(s.explainError("updating a Mac", err))
		}
		s.completeEnrolment(h, mac, answer.Issued)
	}
	mac.Updated(updatedTo)
	s.saveHome(h)
	return infoFlash("The Mac was updated to OS X " + updatedTo + ".")
}

// A browser has no key. If its owner trusts it, it keeps a token. Each use replaces the token.

const (
	browserIDCookie = "trusted"       // this service's own id of the browser
	tokenCookie     = "trusted-token" // Strongroom's newest token
)

const browserName = "Firefox at a library"

func (s *Site) browserTerminal() terminal {
	return terminal{
		pane: paneBrowser, what: "browser", sessions: s.visits,
		newSignIn: func(r *http.Request, _ *home) wire.NewSignIn {
			q := wire.NewSignIn{
				Purpose: wire.PurposeBrowser, Address: addresses[0].IP,
				Device: &wire.Device{Kind: "browser", Name: browserName, Model: "Firefox"},
			}
			if id, token := readTrustCookie(r, browserIDCookie), readTrustCookie(r, tokenCookie); id != "" && token != "" {
				q.Browser, q.BrowserToken = wire.NewSecret(id), wire.NewSecret(token)
			}
			return q
		},
		credentialToTrust: func(w http.ResponseWriter, r *http.Request, _ *home) *wire.NewCredential {
			id := cmp.Or(readTrustCookie(r, browserIDCookie), rand.Text())
			setCookie(w, r, browserIDCookie, id, 365*24*3600)
			return &wire.NewCredential{Name: browserName, Browser: wire.NewSecret(id)}
		},
		storeIssued: func(w http.ResponseWriter, r *http.Request, h *home, issued *wire.Issued) string {
			if issued == nil {
				return ""
			}
			life := max(1, int(time.Until(issued.ExpiresAt)/time.Second))
			setCookie(w, r, tokenCookie, issued.BrowserToken.Reveal(), life)
			return issued.Credential
		},
	}
}

// readTrustCookie returns a cookie's value, or "" if it can't be one of ours.
func readTrustCookie(r *http.Request, name string) string {
	c, err := r.Cookie(name)
	if err != nil || len(c.Value) < 16 || len(c.Value) > 256 {
		return ""
	}
	return c.Value
}

func (s *Site) browserPage(w http.ResponseWriter, r *http.Request, h *home) {
	x := s.visits.get(r)
	if !x.signedIn || x.account != h.person.Account {
		s.signInPage(s.browserTerminal(), w, r, h)
		return
	}
	v := view{Title: "Signed in", Page: "browser-in", Pane: paneBrowser}
	var until time.Time // trusted; zero: it isn't
	if x.trust != "" {
		a, err := s.api.GetAccount(r.Context(), x.account)
		if err != nil {
			v.Said = errorFlash(s.explainError("reading an account", err))
		} else if i := slices.IndexFunc(a.Credentials, func(k wire.Credential) bool { return k.ID == x.trust }); i >= 0 {
			until = a.Credentials[i].ExpiresAt
		}
	}
	v.Data = map[string]any{"Name": h.person.Name, "Account": x.account, "Until": until}
	s.renderPage(w, r, http.StatusOK, v)
}

// signOutOfBrowser ends the session; with "forget" also the trust in the browser.
func (s *Site) signOutOfBrowser(w http.ResponseWriter, r *http.Request, _ *home) flash {
	x := s.visits.get(r)
	if x.signedIn && r.PostFormValue("forget") != "" && x.trust != "" {
		if err := s.removeTrust(r, x.account, x.trust); err != nil {
			return errorFlash(s.explainError("signing out of a browser", err))
		}
		setCookie(w, r, tokenCookie, "", -1)
	}
	s.visits.end(w, r)
	return infoFlash("You are signed out.")
}
