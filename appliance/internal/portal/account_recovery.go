package portal

import (
	"net/http"

	"strongroom.internal/api/wire"
)

// handleStopRecoveryForm stops the recovery that "My account" shows, after asking. It needs no fresh proof, because it
// only closes a way in.
func (p *myAccount) handleStopRecoveryForm(w http.ResponseWriter, r *http.Request, s session, _ *wire.Account) {
	id := r.PostForm.Get("id")
	if r.PostForm.Get("sure") == "" {
		p.renderPage(w, r, view{Page: "recovery-stop", Title: "recovery-stop.title", Data: id})
		return
	}

	if p.people.requireRecoveryStopped(w, r, s.Account, id) {
		p.showMessage(w, r, http.StatusOK, recoveryStoppedPage)
	}
}
