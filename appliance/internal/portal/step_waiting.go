package portal

import (
	"net/http"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/httpserver"
)

// awaitedSignIn is the sign-in about which the page of a step asks. It is sealed apart from the step, which can be large.
type awaitedSignIn struct{ Account, SignIn string }

// denialWait is how long one question of the page waits. It ends before callTimeout.
const denialWait = 10 * time.Second

// signInForgotten is the state of a sign-in that the cluster no longer has. It may only have made room for newer ones.
const signInForgotten = "forgotten"

var signInDeniedPage = notePage("note.denied")

// sealAwaitedSignIn returns the field with which the page asks for a denial; empty if no device could deny.
func (p *secondFactor) sealAwaitedSignIn(w http.ResponseWriter, r *http.Request, s step) string {
	if !s.DeviceCodes {
		return ""
	}
	return p.seal(p.bindToBrowser(w, r, "awaited sign-in"), s.Until, awaitedSignIn{s.Attempt.Account, s.SignIn})
}

// awaitDenial answers the script of a step's page with the state of its sign-in: at once if it is over, and otherwise after denialWait.
func (p *secondFactor) awaitDenial(w http.ResponseWriter, r *http.Request) {
	var awaited awaitedSignIn
	if !p.unseal(p.bindToBrowser(w, r, "awaited sign-in"), r.PostForm.Get("awaited"), &awaited) {
		writeJSON(w, http.StatusOK, map[string]string{"state": wire.SignInExpired})
		return
	}
	changed, stop := p.Watcher.Changed(awaited.Account)
	defer stop()
	state := p.readSignInState(r, awaited)
	if (isAwaitingProof(state) || state == signInForgotten) && httpserver.Park(w, r) {
		select {
		case <-changed:
			state = p.readSignInState(r, awaited)
		case <-time.After(denialWait):
		case <-r.Context().Done():
		}
	}
	writeJSON(w, http.StatusOK, map[string]string{"state": state})
}

// readSignInState returns the state of a sign-in.
// While the cluster doesn't answer, the state is open, so that the page asks again.
func (p *secondFactor) readSignInState(r *http.Request, awaited awaitedSignIn) string {
	in, err := p.Cluster.GetSignIn(r.Context(), awaited.Account, awaited.SignIn, wire.SignInQuery{})
	switch {
	case err == nil:
		return in.State
	case wire.ProblemName(err) == "not-found":
		return signInForgotten
	}
	return wire.SignInOpen
}

// showEndedStep says why a step's sign-in is over.
func (p *secondFactor) showEndedStep(w http.ResponseWriter, r *http.Request, s step) {
	if a, err := p.Cluster.GetAccount(r.Context(), s.Account); err == nil && !a.SuspendedAt.IsZero() {
		p.admission.refuse(w, r, s.stepRequest, http.StatusBadRequest, accountSuspendedPage)
		return
	}

	switch p.readSignInState(r, awaitedSignIn{s.Account, s.SignIn}) {
	case wire.SignInDenied:
		p.admission.refuse(w, r, s.stepRequest, http.StatusBadRequest, signInDeniedPage)
	case wire.SignInExpired, signInForgotten:
		p.admission.expire(w, r, s.stepRequest)
	default:
		p.admission.refuse(w, r, s.stepRequest, http.StatusBadRequest, signInOverPage)
	}
}
