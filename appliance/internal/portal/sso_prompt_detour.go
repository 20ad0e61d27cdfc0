package portal

import (
	"net/http"
	"time"

	"strongroom.internal/api/wire"
)

func (p *promptFlow) addDetourRoutes() {
	p.handleForm(resumePath, p.resumePrompt)
	p.handleForm("/step/account", p.leavePromptForAccount)
}

// leavePromptForAccount asks for the second factor of "my account", on the client's word that it has checked the password. A trusted
// browser isn't enough for that.
func (p *promptFlow) leavePromptForAccount(w http.ResponseWriter, r *http.Request) {
	var s step
	flow := r.PostForm.Get("flow")
	isSealed := p.unseal(p.bindToBrowser(w, r, "step"), flow, &s) || p.unseal(p.bindToBrowser(w, r, "refused step"), flow, &s)
	if !isSealed || !p.detours.offersAccountAtPrompt(s) {
		p.showMessage(w, r, http.StatusBadRequest, signInOverPage)
		return
	}
	q := requestOfStep(s)
	if time.Now().After(s.Until) || s.SignIn != "" && p.hasSignInEnded(r, s) {
		p.secondFactor.refuseStep(w, r, s, http.StatusBadRequest, signInOverPage)
		return
	}
	if !q.AskPassword && !p.holdRequest(w, r, q) {
		return
	}
	if s.SignIn != "" {
		_ = p.Cluster.CancelSignIn(r.Context(), s.Account, s.SignIn) // otherwise it expires
	}
	p.detours.beginDetour(w, r, q, s.Person)
	p.secondFactor.beginStep(w, r, step{For: "account", Account: s.Account, Name: s.Name, Person: s.Person, Fresh: true})
}

// hasSignInEnded reports whether a step's sign-in is over.
// It is false for one that newer sign-ins may only have evicted, if a reload would begin it again.
func (p *promptFlow) hasSignInEnded(r *http.Request, s step) bool {
	switch p.secondFactor.readSignInState(r, awaitedSignIn{s.Account, s.SignIn}) {
	case wire.SignInOpen, wire.SignInAllowed:
		return false
	case wire.SignInExpired, signInForgotten:
		return requestOfStep(s).AskPassword
	}
	return true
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
		p.secondFactor.refuseStep(w, r, s, http.StatusBadRequest, signInOverPage)
	case !d.Request.AskPassword && !p.holdRequest(w, r, d.Request):
	case p.hasFittingProof(r, d):
		s.Login = p.people.findLogin(r.Context(), s.Account)
		p.secondFactor.completeStep(w, r, s, d.Proof)
	default:
		p.secondFactor.beginStep(w, r, s)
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
	if err == nil && !p.secondFactor.rules.takesDetourProof(r, d, a) {
		return false
	}
	return err == nil && d.Record.isValidFor(a) && (d.Proof.Key.TokenKind == findTokenKind(d.Request) || p.trustsSealedProofs(a))
}

// offersAccountAtPrompt reports whether a step is that of a client with allow_my_account.
func (p *detours) offersAccountAtPrompt(s step) bool {
	if s.For != "prompt" {
		return false
	}
	c := p.OIDC.FindClient(requestOfStep(s).Client)
	return c != nil && c.AllowMyAccount
}
