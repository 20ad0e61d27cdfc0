package portal

import (
	"net/http"

	"strongroom.internal/appliance/internal/portal/oidc"
)

const (
	confirmationPath    = "/oidc/confirm"
	confirmationPurpose = "confirmation"
)

// askForConfirmation asks the user before their session signs them in to a public client.
// Otherwise, any program that can open the browser would get a token.
func (p *singleSignOn) askForConfirmation(w http.ResponseWriter, r *http.Request, q oidc.Request) {
	p.renderPage(w, r, view{
		Page: "confirmation", Title: "confirmation.title", Back: q.Origin(),
		Flow: p.seal(p.bindToBrowser(w, r, confirmationPurpose), q.PasswordPageUntil(), q),
		Data: map[string]string{"Service": p.OIDC.ServiceName(q), "Name": q.Name},
	})
}

func (p *singleSignOn) handleConfirmationForm(w http.ResponseWriter, r *http.Request) {
	var q oidc.Request
	switch purpose, sealed := p.bindToBrowser(w, r, confirmationPurpose), r.PostForm.Get("flow"); {
	case !p.unseal(purpose, sealed, &q):
		p.requests.refuseExpiredRequest(w, r, purpose, sealed)
	case r.PostForm.Has("cancel"):
		p.requests.returnErrorToClient(w, r, q, &oidc.Error{Code: oidc.AccessDenied, Description: "the person has cancelled"})
	default:
		p.beginSSO(w, r, q)
	}
}
