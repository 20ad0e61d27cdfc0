package portal

import (
	"net/http"
	"time"
)

// lateReturnLife is how long after its seal has expired the form of a step still leads back to where it came from.
const lateReturnLife = 24 * time.Hour

// expire answers a user whose step has run out of time. Its purpose may offer another try.
func (p *admission) expire(w http.ResponseWriter, r *http.Request, q stepRequest) {
	offerRetry := p.purposes[q.For].offerRetry
	if offerRetry != nil && offerRetry(w, r, q) {
		return
	}
	p.refuse(w, r, q, http.StatusBadRequest, signInOverPage)
}

// answerUnsealedStep answers a form whose step can't be used. If that is only too old, as in a tab that was left open
// overnight, the user still gets back to their application.
func (p *secondFactor) answerUnsealedStep(w http.ResponseWriter, r *http.Request) {
	var s step
	earlier := time.Now().Add(-lateReturnLife)
	isOurs := p.guard.UnsealAt(earlier, p.bindToBrowser(w, r, "step"), r.PostForm.Get("flow"), &s)

	// The way back from an enrolment's step would begin a new one.
	page := p.purposes.findTerms(s.stepRequest).page
	leadsToFirstFactor := page.endsAtApplication || page.endsAtHome || s.Back != ""

	switch {
	case !isOurs || !p.purposes.canComplete(s.stepRequest) || !leadsToFirstFactor:
		p.showMessage(w, r, http.StatusBadRequest, signInOverPage)
	case r.URL.Path == "/step/cancel":
		p.purposes.leave(w, r, s.stepRequest)
	default:
		p.admission.expire(w, r, s.stepRequest)
	}
}
