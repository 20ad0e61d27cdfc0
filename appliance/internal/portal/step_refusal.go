package portal

import (
	"net/http"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// refuseStep says why a step can't go on. The person can go back to where they came from.
func (p *secondFactor) refuseStep(w http.ResponseWriter, r *http.Request, s step, status int, n messagePage) {
	p.showRefusal(w, r, step{For: s.For, Carry: s.Carry, Back: s.Back}, n.view(status))
}

// reportRefusal has the cluster log that the portal refuses a step. The reason is one of wire.Refusal.
func (p *accessRules) reportRefusal(r *http.Request, s step, reason string) {
	if s.Account != "" {
		who := client.Prompt{Account: s.Account, Service: p.nameRefusedService(r, s), Address: clientAddress(r).String()}
		p.Cluster.LogRefusal(r.Context(), who, reason)
	}
}

// nameRefusedService is nameServiceOfStep, but a new password on the way to an application counts for that application.
func (p *accessRules) nameRefusedService(r *http.Request, s step) string {
	if q := requestOfStep(s); s.For == renewalPurpose && q.Client != "" {
		return p.secondFactor.sessions.OIDC.ServiceName(q)
	}
	return p.secondFactor.nameServiceOfStep(r, s)
}

// refuseMethods is refuseStep for somebody who may go on with another kind of factor. Their client may let them add one.
func (p *secondFactor) refuseMethods(w http.ResponseWriter, r *http.Request, s step, n messagePage) {
	p.rules.reportRefusal(r, s, wire.RefusalNoMethod)

	advisesAccount := n.Title == passkeyNeededPage.Title || n.Title == "note.other-kind-needed.title"
	if advisesAccount && s.For == "account" && len(s.Refused) > 0 { // a rule has closed that very page
		n = messagePage{Title: n.Title, Body: errorFlash("problem.refused-by-rule").Sentences}
	}
	v := n.view(http.StatusForbidden)
	v.OffersAccount = p.detours.offersAccountAtPrompt(s)
	v.LinksAccount = advisesAccount && p.hasAccountPage && s.For != "account" && !v.OffersAccount
	kept := step{For: s.For, Carry: s.Carry, Back: s.Back, Account: s.Account, Name: s.Name, Person: s.Person, Until: time.Now().Add(maxProofAge)}
	p.showRefusal(w, r, kept, v)
}

// failStep is refuseStep for a call that has failed.
func (p *secondFactor) failStep(w http.ResponseWriter, r *http.Request, s step, doing string, err error) {
	said, status := p.logAndExplainError(doing, err)
	p.refuseStep(w, r, s, status, messagePage{Title: "error.title", Body: said.Sentences})
}

func (p *secondFactor) showRefusal(w http.ResponseWriter, r *http.Request, kept step, v view) {
	v.OffersVeto = true
	if kept.Back != "" || kept.For == "account" {
		v.Back, v.Flow = kept.Back, p.seal(p.bindToBrowser(w, r, "refused step"), time.Now().Add(wayBackLife), kept)
	}
	p.renderPage(w, r, v)
}

// leaveRefusedStep is the way back from the page of refuseStep.
func (p *secondFactor) leaveRefusedStep(w http.ResponseWriter, r *http.Request) {
	var s step
	if !p.unseal(p.bindToBrowser(w, r, "refused step"), r.PostForm.Get("flow"), &s) || p.stepCallbacks[s.For].onCancelled == nil {
		p.showMessage(w, r, http.StatusBadRequest, signInOverPage)
		return
	}
	p.stepCallbacks[s.For].onCancelled(w, r, s)
}

// requireOwnerOfStep refuses a step whose person has left. Unless ok, it has answered.
func (p *secondFactor) requireOwnerOfStep(w http.ResponseWriter, r *http.Request, s step, a *wire.Account) (login string, ok bool) {
	if s.isJustFound {
		return s.Person.Login, true
	}
	check := p.people.checkOwner
	if s.For == "prompt" {
		check = p.people.checkNamedOwner
	}
	login, err := check(r.Context(), a, s.Person)
	switch refusal := directory.RefusalOf(err); {
	case refusal == directory.ErrOldPassword:
		p.refuseStep(w, r, s, http.StatusBadRequest, signInOverPage)
	case refusal == errRenamed:
		p.refuseStep(w, r, s, http.StatusForbidden, twoAccountsPage)
	case refusal != "":
		p.refuseStep(w, r, s, http.StatusForbidden, leaverPage)
	case err != nil:
		p.failStep(w, r, s, "asking the directory", err)
	}
	return login, err == nil
}
