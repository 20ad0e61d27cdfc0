package portal

import (
	"net/http"

	"strongroom.internal/appliance/internal/people/letters"
)

// linkHandler acts on a link. wrong says that the token wasn't right, which is charged to the sender's address.
type linkHandler func(w http.ResponseWriter, r *http.Request, l letters.Link) (wrong bool)

// addLinkRoutes adds the page to which a link leads, and its form. The page's script copies the link into the form; without it,
// the person pastes the link.
func (p *site) addLinkRoutes(name string, next linkHandler, page func(*http.Request) view) {
	p.mux.HandleFunc("GET /"+name, func(w http.ResponseWriter, r *http.Request) { p.renderPage(w, r, page(r)) })
	p.handleForm("/"+name, func(w http.ResponseWriter, r *http.Request) {
		l, ok := letters.ParseLink(r.PostForm.Get("link"))
		if !ok {
			again := page(r)
			again.Status, again.Said = http.StatusBadRequest, errorFlash("link.incomplete").at("link")
			p.renderPage(w, r, again)
			return
		}
		p.handleLinkWithRateLimit(w, r, name, l, next)
	})
}

func (p *site) handleLinkWithRateLimit(w http.ResponseWriter, r *http.Request, page string, l letters.Link, next linkHandler) {
	refund, ok := p.guard.ChargeLink(r, page)
	if !ok {
		p.showMessage(w, r, http.StatusTooManyRequests, notePage("note.too-many-tries"))
	} else if !next(w, r, l) {
		refund()
	}
}
