package portal

import (
	"net/http"
	"slices"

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

	// The prompt to which they go back afterwards, and its request. Both are zero on "my account".
	from    stepRequest
	request *oidc.Request
}

// isNewcomer reports whether an account has never had a factor, and nobody has closed it.
func isNewcomer(a *wire.Account) bool {
	hasFactor := slices.ContainsFunc(a.Credentials, credential.IsFactor)
	return !a.HadFactor && a.SuspendedAt.IsZero() && pendingResetTime(a).IsZero() && !hasFactor
}

var invitationNeededPage = notePage("note.invitation-needed")

// inviteNewcomer lets somebody enrol who has never had a factor. For anybody else it is false, and answers nothing.
func (p *enrolmentFlow) inviteNewcomer(w http.ResponseWriter, r *http.Request, n newcomer) (answered bool) {
	a, err := p.Cluster.GetAccount(r.Context(), n.account)
	canBeWaived := n.request != nil && n.request.AskPassword && !n.hasAcceptedOffer
	switch {
	case err == nil && a.Waiver != nil && canBeWaived:
		return false // the step leaves the choice to them
	case err == nil && isNewcomer(a):
		n.account = a.Account     // as the tenant has folded it
		if n.person.Login == "" { // only the client has named the account, and that may be a renamed person's by now
			if _, ok := p.admission.requireOwner(w, r, n.from, a); !ok {
				return true
			}
		}
	case wire.ProblemName(err) != "not-found" || !n.mayCreateAccount:
		return false
	}
	entering := n.from
	entering.Account, entering.Person = n.account, newPersonRef(n.person)
	if !p.admission.requireForEnrolment(w, r, entering, a) {
		return true
	}
	doubt, err := p.rules.gate.FindDoubt(r.Context(), n.person, n.account)
	if err != nil {
		p.showCallError(w, r, "inviting a newcomer", err)
		return true
	}
	if doubt != "" {
		p.Log.Warn("enrol_with_password offers nothing, so this person needs an invitation", "login", n.person.Login, "reason", doubt)
		p.admission.refuse(w, r, n.from, http.StatusForbidden, invitationNeededPage)
		return true
	}
	if a, err = n.person.CreateAccount(r.Context(), p.Cluster, n.account); err != nil || !isNewcomer(a) {
		return false
	}
	answer, err := p.selfInvitations.issueSelfInvitation(r.Context(), a)
	if err != nil {
		p.showCallError(w, r, "inviting a newcomer", err)
		return true
	}
	if n.request != nil {
		p.detours.beginDetour(w, r, *n.request, n.from.Person)
	} else {
		p.sessions.rememberNewcomer(w, r, a, entering.Person)
	}
	r.PostForm.Del("key") // the invitation is a new one, also if the form comes again
	r.PostForm.Set("with", withPasskey)
	link := letters.Link{Account: n.account, Token: answer.Issued.Invitation}
	p.redeemInvitation(w, r, p.selfInvitations.sealInvitation(r, link))
	return true
}
