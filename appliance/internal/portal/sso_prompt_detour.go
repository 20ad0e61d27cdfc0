package portal

import (
	"net/http"
	"time"
)

func (p *promptFlow) addDetourRoutes() {
	p.handleForm(resumePath, p.resumePrompt)
	p.handleForm("/step/account", p.leavePromptForAccount)
}

// leavePromptForAccount asks for the second factor of "my account", on the client's word that it has checked the password. A trusted
// browser isn't enough for that.
func (p *promptFlow) leavePromptForAccount(w http.ResponseWriter, r *http.Request) {
	s, ok := p.secondFactor.abandon(w, r, func(s stepRequest) bool {
		q := requestOfStep(s)
		return q.AskPassword || p.holdRequest(w, r, q)
	})
	if !ok {
		return
	}

	p.detours.beginDetour(w, r, requestOfStep(s), s.Person)
	p.secondFactor.begin(w, r, stepRequest{
		For: accountPurpose, Account: s.Account, Name: s.Name, Person: s.Person, Fresh: true,
	})
}

// resumePrompt ends the detour. It asks for a second factor unless the detour has one that the prompt would take.
func (p *promptFlow) resumePrompt(w http.ResponseWriter, r *http.Request) {
	d, ok := p.detours.readDetour(w, r)
	if !ok {
		p.showMessage(w, r, http.StatusBadRequest, signInOverPage)
		return
	}
	s := p.requests.newStepOfRequest(d.Request, d.Person)
	isUnspent, err := p.spendTicket(r.Context(), s.Account, d.newTicket())
	if err != nil {
		p.showCallError(w, r, "ending a detour", err)
		return
	}
	p.detours.endDetour(w, r)
	switch {
	case !isUnspent:
		p.admission.refuse(w, r, s, http.StatusBadRequest, signInOverPage)
	case !d.Request.AskPassword && !p.holdRequest(w, r, d.Request):
	case p.hasFittingProof(r, d):
		p.secondFactor.reuseProof(w, r, s, d.Proof)
	default:
		p.secondFactor.begin(w, r, s)
	}
}

// hasFittingProof reports whether a detour has a recent proof that the prompt accepts. It is false if the cluster
// doesn't answer. A code isn't always enough: it can authorise a change where the policy requires passkeys, and a first
// code has no receipt.
func (p *promptFlow) hasFittingProof(r *http.Request, d detour) bool {
	if time.Since(d.Proved) > maxProofAge || !d.Request.Allows(d.Proof.Method) {
		return false
	}
	if !meetsPasskeyRequired(d.Proof.Method) {
		if policy, err := p.fetchPasskeyPolicy(r); err != nil || policy.Required || p.ReceiptsFor != "" {
			return false
		}
	}
	a, err := p.Cluster.GetAccount(r.Context(), d.Request.Account)
	if err == nil && !p.rules.takesDetourProof(r, d, a) {
		return false
	}
	return err == nil && d.Record.isValidFor(a) && d.Proof.Key.TokenKind == findTokenKind(d.Request)
}
