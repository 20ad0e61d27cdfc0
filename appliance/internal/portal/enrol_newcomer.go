package portal

import (
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// newcomer is somebody whose password was checked, and who may never have had a second factor.
type newcomer struct {
	person           directory.Person // zero if the directory wasn't asked
	account          string
	mayCreateAccount bool
	hasAcceptedOffer bool // somebody who is waived has chosen to enrol now
	from             step // the prompt to which they go back afterwards; zero on "my account"
}

// isNewcomer reports whether an account has never had a factor, and nobody has closed it.
func isNewcomer(a *wire.Account) bool {
	return !a.HadFactor && a.SuspendedAt.IsZero() && pendingResetTime(a).IsZero() && !slices.ContainsFunc(a.Credentials, credential.IsFactor)
}

var invitationNeededPage = notePage("note.invitation-needed")

// inviteNewcomer lets somebody enrol who has never had a factor. For anybody else it is false, and answers nothing.
func (p *enrolmentFlow) inviteNewcomer(w http.ResponseWriter, r *http.Request, n newcomer) (answered bool) {
	a, err := p.Cluster.GetAccount(r.Context(), n.account)
	switch {
	case err == nil && a.Waiver != nil && requestOfStep(n.from).AskPassword && !n.hasAcceptedOffer:
		return false // beginStep leaves the choice to them
	case err == nil && isNewcomer(a):
		n.account = a.Account     // as the tenant has folded it
		if n.person.Login == "" { // only the client has named the account, and that may be a renamed person's by now
			if _, ok := p.secondFactor.requireOwnerOfStep(w, r, n.from, a); !ok {
				return true
			}
		}
	case problemName(err) != "not-found" || !n.mayCreateAccount:
		return false
	}
	entering := n.from
	entering.Account, entering.Person = n.account, newPersonRef(n.person)
	if _, ok := p.secondFactor.rules.admitEntrant(w, r, entering, newEnroller(r, entering, a)); !ok {
		return true
	}
	doubt, err := p.secondFactor.rules.gate.FindDoubt(r.Context(), n.person, n.account)
	if err != nil {
		p.showCallError(w, r, "inviting a newcomer", err)
		return true
	}
	if doubt != "" {
		p.Log.Warn("enrol_with_password offers nothing, so this person needs an invitation", "login", n.person.Login, "reason", doubt)
		p.secondFactor.refuseStep(w, r, n.from, http.StatusForbidden, invitationNeededPage)
		return true
	}
	if a, err = n.person.CreateAccount(r.Context(), p.Cluster, n.account); err != nil || !isNewcomer(a) {
		return false
	}
	answer, err := p.Cluster.Invite(r.Context(), n.account, wire.NewInvitation{ExpiresAt: time.Now().Add(enrolmentLifetime)})
	if err != nil {
		p.showCallError(w, r, "inviting a newcomer", err)
		return true
	}
	if n.from.For != "" {
		p.detours.beginDetour(w, r, requestOfStep(n.from), n.from.Person)
	} else {
		p.sessions.rememberNewcomer(w, r, a, entering.Person)
	}
	r.PostForm.Del("key") // the invitation is a new one, also if the form comes again
	r.PostForm.Set("with", withPasskey)
	p.redeemInvitation(w, r, p.sealInvitation(r, letters.Link{Account: n.account, Token: answer.Issued.Invitation}))
	return true
}

func (p *enrolmentFlow) canEnrolAtPrompt(q oidc.Request) bool {
	c := p.OIDC.FindClient(q.Client)
	return c != nil && !c.Public && (c.AllowEnrolment || q.AskPassword && p.EnrolWithPassword)
}

// enrolAtPrompt lets a newcomer enrol, if their client allows it. Unless it has answered, the prompt goes on.
func (p *enrolmentFlow) enrolAtPrompt(w http.ResponseWriter, r *http.Request, q oidc.Request, person directory.Person) (answered bool) {
	if !p.canEnrolAtPrompt(q) {
		return false
	}
	// A client may pass on what was typed. Then whoever knows the password of ann would get a new account as ANN.
	n := newcomer{person: person, account: q.Account, mayCreateAccount: person.Login != "" || q.IsHint}
	n.from = p.requests.newStepOfRequest(q, newPersonRef(person))
	return p.inviteNewcomer(w, r, n)
}
