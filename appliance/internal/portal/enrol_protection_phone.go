package portal

import (
	"net/http"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/web"
)

// firstPhone is the last step of enrolling an account that was created protected. It is sealed into the form, because somebody who
// comes with an invitation has no session.
type firstPhone struct {
	Account string
	StepUp  string `json:"SignIn"`
	Phone   string // the id of the number that waits for its code
	Until   time.Time
	proofRecord
}

// firstPhoneLifetime is how long the form for the first phone works. It leaves time to save the backup codes first.
// The cluster also limits the age of the proof.
const firstPhoneLifetime = 20 * time.Minute

var firstPhoneLatePage = notePage("note.first-phone-late")

// offerFirstPhone returns the sealed flow that asks for a phone; empty if the account needs none.
func (p *protection) offerFirstPhone(w http.ResponseWriter, r *http.Request, a *wire.Account, by proof) string {
	if a.Protection.Mode != wire.ProtectionPending {
		return ""
	}
	if policy, _ := p.fetchTenantPolicy(r); !policy.Offers.Phones { // "my account" asks again
		return ""
	}
	f := firstPhone{Account: a.Account, StepUp: by.StepUp, Until: time.Now().Add(firstPhoneLifetime), proofRecord: newProofRecord(a, by)}
	return p.seal(p.bindToBrowser(w, r, "first phone"), f.Until, f)
}

func (p *protection) handleFirstPhoneForm(w http.ResponseWriter, r *http.Request) {
	var f firstPhone
	if !p.unseal(p.bindToBrowser(w, r, "first phone"), r.PostForm.Get("flow"), &f) {
		p.showMessage(w, r, http.StatusBadRequest, firstPhoneLatePage)
		return
	}
	p.sessions.forgetIssuedCodes(w, r)
	if _, ok := p.people.requireOwner(w, r, f.Account, personRef{}); !ok {
		return
	}
	a, err := p.Cluster.GetAccount(r.Context(), f.Account)
	switch {
	case err != nil:
		p.showCallError(w, r, "reading an account", err)
	case !f.isValidFor(a):
		p.showMessage(w, r, http.StatusBadRequest, firstPhoneLatePage)
	case a.Protection.Mode != wire.ProtectionPending: // so this form adds one phone, and no more
		p.renderPage(w, r, view{Page: "protection-on", Title: "protection-on.title", Data: map[string]any{}})
	case r.PostForm.Has("number"):
		p.addFirstPhone(w, r, f)
	case r.PostForm.Has("code"):
		p.confirmFirstPhone(w, r, f)
	default:
		p.showFirstPhone(w, r, f, flash{})
	}
}

func (p *protection) showFirstPhone(w http.ResponseWriter, r *http.Request, f firstPhone, said flash) {
	p.renderPage(w, r, view{
		Page: "first-phone", Title: "first-phone.title", Said: said, Flow: p.seal(p.bindToBrowser(w, r, "first phone"), f.Until, f),
		Data: map[string]any{"Sent": f.Phone != "", "Number": r.PostForm.Get("number")},
	})
}

func (p *protection) addFirstPhone(w http.ResponseWriter, r *http.Request, f firstPhone) {
	if problem := p.phoneNumbers.findPhoneProblem(r.PostForm.Get("number")); problem != "" {
		p.showFirstPhone(w, r, f, errorFlash(problem).at("number"))
		return
	}
	number := normalisePhoneNumber(r.PostForm.Get("number"))
	phone := &wire.Phone{Number: wire.NewSecret(number), Channel: r.PostForm.Get("channel"), Language: p.languageOf(r).Tag}
	answer, err := p.Cluster.AddCredential(client.WithStepUp(web.Once(r), f.StepUp), f.Account, wire.NewCredential{Phone: phone})
	if err == nil && answer.Issued != nil {
		f.Phone = answer.Issued.Credential
	}
	if err == nil && answer.Outcome == wire.Sent {
		p.showFirstPhone(w, r, f, infoFlash(codeSentText))
		return
	}
	p.showFirstPhoneFailure(w, r, f, answer, err)
}

func (p *protection) confirmFirstPhone(w http.ResponseWriter, r *http.Request, f firstPhone) {
	code := wire.Confirmation{Code: wire.NewSecret(r.PostForm.Get("code"))}
	answer, err := p.Cluster.ConfirmCredential(client.WithStepUp(web.Once(r), f.StepUp), f.Account, f.Phone, code)
	if err == nil && answer.Outcome == wire.Done {
		p.renderPage(w, r, view{Page: "protection-on", Title: "protection-on.title", Data: map[string]any{}})
		return
	}
	p.showFirstPhoneFailure(w, r, f, answer, err)
}

func (p *protection) showFirstPhoneFailure(w http.ResponseWriter, r *http.Request, f firstPhone, answer *wire.Answer, err error) {
	switch {
	case wire.ProblemName(err) == "step-up":
		p.showMessage(w, r, http.StatusBadRequest, firstPhoneLatePage)
	case err != nil && r.PostForm.Has("number"):
		p.showFirstPhone(w, r, f, p.phoneNumbers.explainPhoneRefusal(err))
	case err != nil:
		said, _ := p.logAndExplainError("adding a first phone", err)
		p.showFirstPhone(w, r, f, said)
	case r.PostForm.Has("code"):
		p.showFirstPhone(w, r, f, explainRefusal(answer).at("code"))
	default:
		p.showFirstPhone(w, r, f, explainRefusal(answer))
	}
}
