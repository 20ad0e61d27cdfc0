package portal

import (
	"crypto/rand"
	"net/http"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/guard"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// detours keeps a browser's detour in its cookies.
type detours struct {
	*site

	OIDC *oidc.Provider
}

// detour is an OpenID request that waits while its person enrols, or is on "my account". It is sealed into cookies, so that each page can
// lead back.
type detour struct {
	Request oidc.Request
	Person  personRef
	ID      string
	Began   time.Time

	// The last second factor that the person has given meanwhile.
	Proof  proof
	Record proofRecord
	Proved time.Time
}

const (
	detourCookie   = "detour"
	maxCookieValue = 3950

	detourLifetime = 30 * time.Minute
	resumePath     = "/oidc/resume"
)

// detourCookies hold the longest request with the longest hint.
var detourCookies = []string{detourCookie, "detour-rest", "detour-3", "detour-4", "detour-5", "detour-6"}

// newTicket returns the ticket that the way back spends, or a logout.
func (d detour) newTicket() wire.Ticket {
	return wire.Ticket{ID: wire.NewSecret("detour " + d.ID), IssuedAt: d.Began}
}

func (p *detours) readDetour(w http.ResponseWriter, r *http.Request) (d detour, ok bool) {
	sealed := ""
	for _, name := range detourCookies {
		sealed += p.readCookie(r, name)
	}
	ok = sealed != "" && p.OIDC != nil && p.unseal(p.bindToBrowser(w, r, detourCookie), sealed, &d)
	return d, ok && p.OIDC.FindClient(d.Request.Client) != nil
}

// describeDetour returns the name and the origin of the service whose request waits.
func (p *detours) describeDetour(w http.ResponseWriter, r *http.Request) (service, origin string, ok bool) {
	d, ok := p.readDetour(w, r)
	if !ok {
		return "", "", false
	}
	return p.OIDC.ServiceName(d.Request), d.Request.Origin(), true
}

func (p *detours) storeDetour(w http.ResponseWriter, r *http.Request, d detour) {
	p.setDetourCookies(w, r, p.seal(p.bindToBrowser(w, r, detourCookie), d.Began.Add(detourLifetime), d))
}

func (p *detours) endDetour(w http.ResponseWriter, r *http.Request) {
	if p.readCookie(r, detourCookie) != "" {
		p.setDetourCookies(w, r, "")
	}
}

// revokeDetour ends a detour in the cluster too. Its second factor could begin a new session, also from a copy of its cookies.
func (p *detours) revokeDetour(w http.ResponseWriter, r *http.Request) {
	if d, ok := p.readDetour(w, r); ok {
		if _, err := p.spendTicket(r.Context(), d.Request.Account, d.newTicket()); err != nil {
			p.Log.Warn("ending a detour", "error", err)
		}
	}
	p.endDetour(w, r)
}

func (p *detours) setDetourCookies(w http.ResponseWriter, r *http.Request, sealed string) {
	for _, name := range detourCookies {
		cut := min(len(sealed), maxCookieValue)
		if cut > 0 || p.readCookie(r, name) != "" {
			guard.ReplaceCookie(r, p.setCookie(w, name, sealed[:cut], 0))
		}
		sealed = sealed[cut:]
	}
}

func (p *detours) beginDetour(w http.ResponseWriter, r *http.Request, q oidc.Request, person personRef) {
	p.storeDetour(w, r, detour{Request: q, Person: person, ID: rand.Text(), Began: time.Now()})
}

// addProofToDetour spares the person a second code on their way back.
func (p *detours) addProofToDetour(w http.ResponseWriter, r *http.Request, a *wire.Account, by proof) {
	d, ok := p.readDetour(w, r)
	if !ok || by.StepUp == "" {
		return
	}
	waiting, err := p.Cluster.GetAccount(r.Context(), d.Request.Account) // the tenant may fold names
	if err == nil && waiting.Account == a.Account && isSpellingOf(d.Request.Account, a) {
		d.Proof, d.Record, d.Proved = by, newProofRecord(a, by), time.Now()
		p.storeDetour(w, r, d)
	}
}
