package portal

import (
	"net/http"
	"slices"

	"strongroom.internal/appliance/internal/portal/oidc"
)

// CORS lets applications that run in a browser read the answers of the OpenID endpoints. No answer has the header
// Access-Control-Allow-Credentials, so a script can't read the answer to a request with cookies.

const allowOriginHeader = "Access-Control-Allow-Origin"

// writePublicJSON sends a document that scripts of any origin may read.
func writePublicJSON(w http.ResponseWriter, document any) {
	w.Header().Set(allowOriginHeader, "*")
	writeJSON(w, http.StatusOK, document)
}

// shareWithOrigin lets the calling script read the answer, if its origin belongs to the client c. A nil c stands for any
// public client. That is for answers without a secret: preflights, and refusals of an unknown client or token.
func (p *tokenEndpoints) shareWithOrigin(w http.ResponseWriter, r *http.Request, c *oidc.Client) {
	clients := p.OIDC.Clients
	if c != nil {
		clients = []*oidc.Client{c}
	}

	w.Header().Add("Vary", "Origin")
	origin := r.Header.Get("Origin")
	if slices.ContainsFunc(clients, func(c *oidc.Client) bool { return c.HasBrowserOrigin(origin) }) {
		w.Header().Set(allowOriginHeader, origin)
		w.Header().Set("Access-Control-Expose-Headers", "WWW-Authenticate")
	}
}

// handlePreflight answers a browser that asks whether a script may send its headers. GET and POST need no permission.
func (p *tokenEndpoints) handlePreflight(w http.ResponseWriter, r *http.Request) {
	p.shareWithOrigin(w, r, nil)
	w.Header().Set("Access-Control-Allow-Headers", "Authorization, *") // the star stands for all others
	w.Header().Set("Access-Control-Max-Age", "600")
	w.WriteHeader(http.StatusNoContent)
}
