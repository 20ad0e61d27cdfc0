package portal

import (
	"net/http"
	"net/netip"
	"time"

	"strongroom.internal/appliance/internal/people/guard"
)

const year = 365 * 24 * time.Hour

// Short names for what nearly every page asks of the guard.

func (p *site) seal(purpose string, until time.Time, value any) string {
	return p.guard.Seal(purpose, until, value)
}

func (p *site) unseal(purpose, text string, value any) bool {
	return p.guard.Unseal(purpose, text, value)
}

func (p *site) readCookie(r *http.Request, name string) string { return p.guard.ReadCookie(r, name) }

func (p *site) setCookie(w http.ResponseWriter, name, value string, life time.Duration) *http.Cookie {
	return p.guard.SetCookie(w, name, value, life)
}

// deleteCookie deletes a cookie if the request has it. The rest of the request no longer sees it.
func (p *site) deleteCookie(w http.ResponseWriter, r *http.Request, name string) {
	if p.readCookie(r, name) != "" {
		guard.ReplaceCookie(r, p.setCookie(w, name, "", 0))
	}
}

func (p *site) bindToBrowser(w http.ResponseWriter, r *http.Request, purpose string) string {
	return p.guard.BindToBrowser(w, r, purpose)
}

func clientAddress(r *http.Request) netip.Addr { return guard.ClientAddress(r) }
