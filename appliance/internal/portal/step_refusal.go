package portal

import (
	"cmp"
	"net/http"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
)

// refusedStepSeal is the seal's purpose for what the page of a refusal keeps of its step.
const refusedStepSeal = "refused step"

// refuse says why a step can't go on. The person can go back to where they came from.
func (p *admission) refuse(w http.ResponseWriter, r *http.Request, q stepRequest, status int, n messagePage) {
	p.showRefusal(w, r, stepRequest{For: q.For, Carry: q.Carry, Back: q.Back}, n.view(status))
}

// failStep is refuse for a call that has failed.
func (p *admission) failStep(w http.ResponseWriter, r *http.Request, q stepRequest, doing string, err error) {
	if v, answered := p.explainFailedCall(r, doing, err); !answered {
		p.showRefusal(w, r, stepRequest{For: q.For, Carry: q.Carry, Back: q.Back}, v)
	}
}

// refuseEntrant refuses a step because of the access rules or allowed_groups.
func (p *admission) refuseEntrant(w http.ResponseWriter, r *http.Request, q stepRequest, d access.Decision) {
	p.logRefusal(r, q, d)

	page := notePage("note.not-admitted")
	switch d.Cause {
	case access.DeniedByRule:
		page = notePage("note.denied-by-rule", "rule", d.Rule)
		if d.IsOfAccountChange {
			page = notePage("note.denied-change", "rule", d.Rule)
		}
	case access.BrokenGroup:
		page = notePage("note.broken-group")
	}
	p.refuseAsNotAdmitted(w, r, q, page)
}

// refuseAsNotAdmitted is refuse with a way back that tells the application that the rules have refused the user.
func (p *admission) refuseAsNotAdmitted(w http.ResponseWriter, r *http.Request, q stepRequest, n messagePage) {
	q.For = cmp.Or(p.purposes.findTerms(q).ifNotAdmitted, q.For)
	p.refuse(w, r, q, http.StatusForbidden, n)
}

// refuseMethods is refuse for somebody who may go on with another kind of factor. Their client may let them add one.
func (p *admission) refuseMethods(w http.ResponseWriter, r *http.Request, q stepRequest, n messagePage) {
	p.reportRefusal(r, q, wire.RefusalNoMethod)

	t := p.purposes.findTerms(q).page
	advisesNewFactor := n.Title == passkeyNeededPage.Title || n.Title == "note.other-kind-needed.title"
	if advisesNewFactor && t.addsFactors && len(q.Refused) > 0 { // a rule has closed that very page
		n = messagePage{Title: n.Title, Body: errorFlash("problem.refused-by-rule").Sentences}
	}
	v := n.view(http.StatusForbidden)
	v.OffersAccount = t.offersDetour
	v.LinksAccount = advisesNewFactor && p.hasAccountPage && !t.addsFactors && !t.offersDetour

	kept := stepRequest{For: q.For, Carry: q.Carry, Back: q.Back, Account: q.Account, Name: q.Name, Person: q.Person}
	p.drawRefusal(w, r, step{stepRequest: kept, Until: time.Now().Add(maxProofAge)}, v)
}

// showRefusal shows a page with the way back from a step. It seals all of kept into that page.
func (p *admission) showRefusal(w http.ResponseWriter, r *http.Request, kept stepRequest, v view) {
	p.drawRefusal(w, r, step{stepRequest: kept}, v)
}

// drawRefusal is showRefusal for a step that can be abandoned until its Until.
func (p *admission) drawRefusal(w http.ResponseWriter, r *http.Request, kept step, v view) {
	v.OffersVeto = true
	if kept.Back != "" || p.purposes.findTerms(kept.stepRequest).page.endsAtHome {
		v.Back = kept.Back
		v.Flow = p.seal(p.bindToBrowser(w, r, refusedStepSeal), time.Now().Add(wayBackLife), kept)
	}
	p.renderPage(w, r, v)
}

// leaveRefusedStep is the way back from the page of a refusal.
func (p *admission) leaveRefusedStep(w http.ResponseWriter, r *http.Request) {
	var s step
	isSealed := p.unseal(p.bindToBrowser(w, r, refusedStepSeal), r.PostForm.Get("flow"), &s)
	if !isSealed || !p.purposes.canLeave(s.stepRequest) {
		p.showMessage(w, r, http.StatusBadRequest, signInOverPage)
		return
	}
	p.purposes.leave(w, r, s.stepRequest)
}

// logRefusal writes a refusal to the portal's log and to the cluster's. If a rule denies the sign-in, it asks the
// cluster for one, which refuses it too.
func (p *admission) logRefusal(r *http.Request, q stepRequest, d access.Decision) {
	application := p.rules.findApplication(p.purposes.findTerms(q).client).Name
	p.Log.Info("refused",
		"login", cmp.Or(q.Person.Login, q.Login), "client", application, "reason", d.Reason, "address", clientAddress(r))

	if reason := d.ReasonToLog(); reason != "" {
		p.reportRefusal(r, q, reason)
	} else if q.Account != "" {
		signIn := describeSignIn(r)
		signIn.Service = p.nameRefusedService(q)
		_, _ = p.Cluster.BeginSignIn(d.AddTo(r.Context()), q.Account, signIn)
	}
}

// reportRefusal has the cluster log that the portal refuses a step. The reason is one of wire.Refusal.
func (p *admission) reportRefusal(r *http.Request, q stepRequest, reason string) {
	if q.Account != "" {
		who := client.Prompt{Account: q.Account, Service: p.nameRefusedService(q), Address: clientAddress(r).String()}
		p.Cluster.LogRefusal(r.Context(), who, reason)
	}
}

func (p *admission) nameRefusedService(q stepRequest) string {
	return cmp.Or(p.purposes.findTerms(q).loggedAs, q.nameService())
}
