package portal

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"net/url"
	"time"

	"strongroom.internal/api/wire"
)

// provedStep is a step whose second factor was accepted, and whose completion an outage has interrupted. It is sealed
// into the form that tries again, so that the outage costs no code.
type provedStep struct {
	Request    stepRequest
	SessionKey keyRef
	Proof      proof
	ProvedAt   time.Time
	Ticket     string // lets the form work once
}

const (
	provedStepPath    = "/step/finish"
	provedStepPurpose = "proved step"
)

// withRetryOfProof returns a request whose passing errors lead to the form of a provedStep.
func (p *secondFactor) withRetryOfProof(w http.ResponseWriter, r *http.Request, s step, by proof) *http.Request {
	proved := provedStep{
		Request: s.stepRequest, SessionKey: s.SessionKey, Proof: by, ProvedAt: cmp.Or(s.provedAt, time.Now()),
		Ticket: rand.Text(),
	}

	return withRetryPage(r, func(said flash, status int) {
		flow := p.seal(p.bindToBrowser(w, r, provedStepPurpose), proved.ProvedAt.Add(wayBackLife), proved)
		v := messagePage{Title: "error.title", Body: said.followedBy("step.proved").Sentences}.view(status)
		v.Back = s.Back
		v.Retry = &retry{Address: provedStepPath, Fields: url.Values{"flow": {flow}, "trust": r.PostForm["trust"]}}
		p.renderPage(w, r, v)
	})
}

func (p *secondFactor) handleProvedStepForm(w http.ResponseWriter, r *http.Request) {
	var proved provedStep
	isSealed := p.unseal(p.bindToBrowser(w, r, provedStepPurpose), r.PostForm.Get("flow"), &proved)
	q := proved.Request
	if !isSealed || !p.purposes.canComplete(q) {
		p.showMessage(w, r, http.StatusBadRequest, signInOverPage)
		return
	}

	if p.admission.requireUnusedPage(w, r, q, wire.Ticket{ID: wire.NewSecret(proved.Ticket), IssuedAt: proved.ProvedAt}) {
		p.completeStep(w, r, step{stepRequest: q, SessionKey: proved.SessionKey, provedAt: proved.ProvedAt}, proved.Proof)
	}
}

// requireUnusedPage spends the ticket of a page that works once, within maxProofAge.
func (p *admission) requireUnusedPage(w http.ResponseWriter, r *http.Request, q stepRequest, ticket wire.Ticket) (ok bool) {
	if time.Since(ticket.IssuedAt) > maxProofAge {
		p.expire(w, r, q)
		return false
	}

	isUnused, err := p.spendTicket(r.Context(), q.Account, ticket)
	if err != nil {
		p.failStep(w, r, q, "spending the ticket of a page", err)
		return false
	}
	if !isUnused {
		p.refuse(w, r, q, http.StatusBadRequest, signInOverPage)
	}
	return isUnused
}

// requireCompletable makes the checks that follow a proof beforehand. It is for backup codes and temporary passes, of
// which a user has few: none should be spent while the directory is down.
func (p *secondFactor) requireCompletable(w http.ResponseWriter, r *http.Request, s step) (ok bool) {
	withForm := withRetryPage(r, func(said flash, status int) { p.showStep(w, r, s, said, status) })
	a, err := p.Cluster.GetAccount(r.Context(), s.Account)
	if err != nil {
		p.showStepFailure(w, r, s, nil, err)
		return false
	}

	_, ok = p.admission.requireOwner(w, withForm, s.stepRequest, a)
	return ok
}
