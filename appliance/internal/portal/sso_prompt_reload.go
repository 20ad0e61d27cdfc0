package portal

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// opening says when this browser has opened the prompt with a request. A request is short-lived, and its sign-in lasts longer. So a
// reload is judged at the time of the opening.
type opening struct {
	Request   string // a digest of its parameters
	At, Until int64  // in seconds since 1970
}

const (
	openingsCookie = "prompts"
	maxOpenings    = 12
)

// digestRequest returns a digest of a request's parameters, by which a reload is recognised.
func digestRequest(r *http.Request) string {
	return fmt.Sprintf("%.12x", sha256.Sum256([]byte(r.Form.Encode())))
}

func (p *promptFlow) readOpenings(r *http.Request) (list []opening) {
	if !p.unseal(openingsCookie, p.readCookie(r, openingsCookie), &list) {
		return nil
	}
	return slices.DeleteFunc(list, func(o opening) bool { return time.Now().Unix() >= o.Until })
}

// findOpeningTime returns when this browser has opened the prompt with this request, or else the present.
func (p *promptFlow) findOpeningTime(r *http.Request) time.Time {
	for _, o := range p.readOpenings(r) {
		if o.Request == digestRequest(r) {
			return time.Unix(o.At, 0)
		}
	}
	return time.Now()
}

// hasOpenedBefore reports whether the request is a reload of a prompt.
func (p *promptFlow) hasOpenedBefore(r *http.Request) bool {
	return slices.ContainsFunc(p.readOpenings(r), func(o opening) bool { return o.Request == digestRequest(r) })
}

// recordOpening stores in a cookie when this browser opened the prompt. The browser must hold the request's ticket.
// A reload keeps the first time.
func (p *promptFlow) recordOpening(w http.ResponseWriter, r *http.Request, at, until time.Time) {
	if p.hasOpenedBefore(r) {
		return
	}

	opened := opening{Request: digestRequest(r), At: at.Unix(), Until: until.Unix()}
	list := keepNewest(append(p.readOpenings(r), opened), maxOpenings)
	p.setCookie(w, openingsCookie, p.seal(openingsCookie, until, list), time.Until(until))
}

// reopenPrompt returns the step that a reload of the prompt would begin, if this browser still holds its request.
func (p *promptFlow) reopenPrompt(w http.ResponseWriter, r *http.Request, former stepRequest) (_ stepRequest, ok bool) {
	q := requestOfStep(former)
	hold := p.newBrowserTicket(w, r, q)
	hold.Keep = true
	if isHeld, _ := p.spendTicket(r.Context(), q.Account, hold); !isHeld {
		return stepRequest{}, false
	}
	return p.requests.newStepOfRequest(q, former.Person), true
}
