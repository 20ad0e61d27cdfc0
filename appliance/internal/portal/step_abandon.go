package portal

import (
	"net/http"
	"time"

	"strongroom.internal/api/wire"
)

// abandon ends the step in the request's form, for a user who takes its detour, and returns what the flow has asked
// for. The step may be open or refused. mayLeave is the flow's own last check, and must answer if it returns false.
// Unless ok, the request is answered.
func (p *secondFactor) abandon(
	w http.ResponseWriter, r *http.Request, mayLeave func(stepRequest) bool,
) (_ stepRequest, ok bool) {
	var s step
	flow := r.PostForm.Get("flow")
	isSealed := p.unseal(p.bindToBrowser(w, r, "step"), flow, &s) ||
		p.unseal(p.bindToBrowser(w, r, refusedStepSeal), flow, &s)
	if !isSealed || !p.purposes.findTerms(s.stepRequest).page.offersDetour {
		p.showMessage(w, r, http.StatusBadRequest, signInOverPage)
		return stepRequest{}, false
	}

	if time.Now().After(s.Until) || p.hasSignInEnded(r, s) {
		p.admission.expire(w, r, s.stepRequest)
		return stepRequest{}, false
	}
	if !mayLeave(s.stepRequest) {
		return stepRequest{}, false
	}

	if s.SignIn != "" {
		_ = p.Cluster.CancelSignIn(r.Context(), s.Account, s.SignIn) // otherwise it expires
	}
	return s.stepRequest, true
}

// hasSignInEnded reports whether a step has a sign-in that is over.
// It is false for one that newer sign-ins may only have evicted, if a reload would begin it again.
func (p *secondFactor) hasSignInEnded(r *http.Request, s step) bool {
	if s.SignIn == "" {
		return false
	}

	switch p.readSignInState(r, awaitedSignIn{s.Account, s.SignIn}) {
	case wire.SignInOpen, wire.SignInAllowed:
		return false
	case wire.SignInExpired, signInForgotten:
		return !p.purposes.findTerms(s.stepRequest).canReopen
	}
	return true
}
