package portal

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
)

// reopenStep begins a step's sign-in again if it has only had to make room for newer ones, as in the oldest of ten
// tabs. That gives no more than a reload does. Unless it has answered, the step is over.
func (p *secondFactor) reopenStep(w http.ResponseWriter, r *http.Request, former step) (answered bool) {
	if !p.purposes.findTerms(former.stepRequest).canReopen || !p.wasOnlyEvicted(r, former) {
		return false
	}
	q, ok := p.purposes[former.For].reopen(w, r, former.stepRequest)
	if !ok {
		return false
	}

	again := step{stepRequest: q, isReopened: true}
	again.onBegun = func(s step) {
		isCodeOfFormer := former.Devices || former.Channel != ""
		switch {
		case !s.begunAt.Before(former.ExpiresAt):
			_ = p.Cluster.CancelSignIn(r.Context(), s.Account, s.SignIn) // otherwise it expires
			p.admission.refuse(w, r, s.stepRequest, http.StatusBadRequest, signInOverPage)
		case r.URL.Path == "/step/code" && !isCodeOfFormer:
			p.handleCodeForm(w, r, s)
		default:
			p.showStep(w, r, s, infoFlash("step.reopened"), http.StatusOK)
		}
	}
	p.beginStep(w, r, again)
	return true
}

// wasOnlyEvicted reports whether the cluster has forgotten a step's sign-in before its time, and has revoked no proof
// of the account since it began.
func (p *secondFactor) wasOnlyEvicted(r *http.Request, s step) bool {
	if s.isReopened || s.Generations == "" || time.Now().After(s.Until) {
		return false
	}

	_, err := p.Cluster.GetSignIn(r.Context(), s.Account, s.SignIn, wire.SignInQuery{})
	if wire.ProblemName(err) != "not-found" {
		return false
	}

	a, err := p.Cluster.GetAccount(r.Context(), s.Account)
	return err == nil && digestGenerations(a) == s.Generations
}

// digestGenerations returns a digest that changes whenever an account's proofs are revoked.
// It is empty if none of its factors works.
func digestGenerations(a *wire.Account) string {
	var generations string
	for _, k := range a.Credentials {
		if credential.IsFactor(k) {
			generations += k.Generation
		}
	}
	if generations == "" {
		return ""
	}
	return fmt.Sprintf("%.12x", sha256.Sum256([]byte(generations)))
}
