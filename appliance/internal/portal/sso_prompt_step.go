package portal

import (
	"encoding/json"
	"net/http"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// promptPurpose names the step of an OpenID request. Its Carry is that request.
const promptPurpose = "prompt"

// notAdmittedStep names the step of a user who is denied access. It only leads back to the client, with the reason.
const notAdmittedStep = "not admitted"

// badRequestStep names the step of a rejected request. It has no user, and only leads back to the client.
const badRequestStep = "bad request"

func newPromptStep(q oidc.Request) stepRequest {
	carry, _ := json.Marshal(q) // strings and a time
	return stepRequest{
		For: promptPurpose, Account: q.Account, Name: q.Name, Carry: string(carry), Back: q.Origin(), Fresh: q.Fresh,
		Refused: slices.DeleteFunc(listStepMethods(), q.Allows),
		NoCodes: !slices.ContainsFunc([]string{methodOTP, methodText, methodCall, methodBrowser}, q.Allows),
	}
}

func requestOfStep(s stepRequest) (q oidc.Request) {
	_ = json.Unmarshal([]byte(s.Carry), &q) // newPromptStep has written it
	return q
}

// describeRequestStep returns the terms that all steps on the way to an OpenID client share.
func describeRequestStep(q oidc.Request) terms {
	return terms{
		client:        q.Client,
		ifNotAdmitted: notAdmittedStep,
		opens:         sessionWish{tokensFor: &q},
		identity:      requestIdentity{q.Client, q.Proof, q.State, q.Nonce, q.Challenge, q.Session.ID},
	}
}

func (p *promptFlow) describePromptStep(s stepRequest) terms {
	q := requestOfStep(s)
	c := p.OIDC.FindClient(q.Client)

	t := describeRequestStep(q)
	t.rechecksRules = true
	t.isNamedByClient = true
	t.followsPassword = q.Session.ID == "" // in a session of single sign-on, only its cookie was shown
	t.canReopen = !q.AskPassword
	t.page = pageTerms{offersDetour: c != nil && c.AllowMyAccount, endsAtApplication: true}
	return t
}

// offerWaiver offers to enrol later, but only to a user whose password the portal itself has just checked.
func (p *promptFlow) offerWaiver(w http.ResponseWriter, r *http.Request, s stepRequest, a *wire.Account) (answered bool) {
	q := requestOfStep(s)
	hasOurPassword := q.AskPassword && q.Session.ID == ""
	return hasOurPassword && p.waivers.offerEnrolment(w, r, s, a)
}
