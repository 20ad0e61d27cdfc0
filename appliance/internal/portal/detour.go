package portal

import (
	"crypto/rand"
	"net/http"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/directory"
	"strongroom.internal/appliance/internal/guard"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// detours keeps a browser's detour in its cookies.
type detours struct {
	*site

	OIDC *oidc.Provider
}

// detour is an OpenID request that waits while its person enrols, or is on "my account". It is sealed into cookies, so that each page can
// lead back.
type detour struct {
	Request oidc.Request
	Person  personRef
	ID      string
	Began   time.Time

	// The last second factor that the person has given meanwhile.
	Proof  proof
	Record proofRecord
	Proved time.Time
}

const (
	// A request can be too long for one cookie.
	detourCookie, detourRestCookie = "detour", "detour-rest"
	maxCookieValue                 = 3950

	detourLifetime = 30 * time.Minute
	resumePath     = "/oidc/resume"
)

// newTicket returns the ticket that the way back spends, or a logout.
func (d detour) newTicket() wire.Ticket {
	return wire.Ticket{ID: wire.NewSecret("detour " + d.ID), IssuedAt: d.Began}
}

func (p *promptFlow) addDetourRoutes() {
	p.handleForm(resumePath, p.resumePrompt)
	p.handleForm("/step/account", p.leavePromptForAccount)
}

func (p *detours) readDetour(w http.ResponseWriter, r *http.Request) (d detour, ok bool) {
	sealed := p.readCookie(r, detourCookie) + p.readCookie(r, detourRestCookie)
	ok = sealed != "" && p.OIDC != nil && p.unseal(p.bindToBrowser(w, r, detourCookie), sealed, &d)
	return d, ok && p.OIDC.FindClient(d.Request.Client) != nil
}

func (p *detours) storeDetour(w http.ResponseWriter, r *http.Request, d detour) {
	p.setDetourCookies(w, r, p.seal(p.bindToBrowser(w, r, detourCookie), d.Began.Add(detourLifetime), d))
}

func (p *detours) endDetour(w http.ResponseWriter, r *http.Request) {
	if p.readCookie(r, detourCookie) != "" {
		p.setDetourCookies(w, r, "")
	}
}

func (p *detours) setDetourCookies(w http.ResponseWriter, r *http.Request, sealed string) {
	cut := min(len(sealed), maxCookieValue)
	guard.ReplaceCookie(r, p.setCookie(w, detourCookie, sealed[:cut], 0))
	guard.ReplaceCookie(r, p.setCookie(w, detourRestCookie, sealed[cut:], 0))
}

func (p *detours) beginDetour(w http.ResponseWriter, r *http.Request, q oidc.Request, person personRef) {
	p.storeDetour(w, r, detour{Request: q, Person: person, ID: rand.Text(), Began: time.Now()})
}

// addProofToDetour spares the person a second code on their way back.
func (p *detours) addProofToDetour(w http.ResponseWriter, r *http.Request, a *wire.Account, by proof) {
	d, ok := p.readDetour(w, r)
	if !ok || by.SignIn == "" {
		return
	}
	if waiting, err := p.Cluster.GetAccount(r.Context(), d.Request.Account); err == nil && waiting.Account == a.Account { // the tenant may fold names
		d.Proof, d.Record, d.Proved = by, newProofRecord(a, by), time.Now()
		p.storeDetour(w, r, d)
	}
}

// offersAccountAtPrompt reports whether a step is that of a client with allow_my_account.
func (p *detours) offersAccountAtPrompt(s step) bool {
	if s.For != "prompt" {
		return false
	}
	c := p.OIDC.FindClient(requestOfStep(s).Client)
	return c != nil && c.AllowMyAccount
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

// hasSignInEnded is false for a sign-in that may only have made room for newer ones, if a reload would begin it again.
func (p *promptFlow) hasSignInEnded(r *http.Request, s step) bool {
	switch p.secondFactor.readSignInState(r, awaitedSignIn{s.Account, s.SignIn}) {
	case wire.SignInOpen, wire.SignInAllowed:
		return false
	case wire.SignInExpired:
		return requestOfStep(s).AskPassword
	}
	return true
}

// enrolAtPrompt lets a newcomer enrol, if their client allows it. Unless it has answered, the prompt goes on.
func (p *enrolmentFlow) enrolAtPrompt(w http.ResponseWriter, r *http.Request, q oidc.Request, person directory.Person) (answered bool) {
	if c := p.OIDC.FindClient(q.Client); c == nil || !c.AllowEnrolment && (!q.AskPassword || !p.EnrolWithPassword) {
		return false
	}
	// A client may pass on what was typed. Then whoever knows the password of ann would get a new account as ANN.
	n := newcomer{person: person, account: q.Account, mayCreateAccount: person.Login != "" || q.IsHint}
	n.from = p.requests.newStepOfRequest(q, newPersonRef(person))
	return p.inviteNewcomer(w, r, n)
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

// hasFittingProof is false if the cluster doesn't answer. A code for a change counts where the policy lets none sign in, and a first code
// has no receipt.
func (p *promptFlow) hasFittingProof(r *http.Request, d detour) bool {
	if time.Since(d.Proved) > maxProofAge || !d.Request.Allows(d.Proof.Method) {
		return false
	}
	if d.Proof.Method != methodPasskey {
		if policy, err := p.fetchPasskeyPolicy(r); err != nil || policy.Required || p.ReceiptsFor != "" {
			return false
		}
	}
	a, err := p.Cluster.GetAccount(r.Context(), d.Request.Account)
	return err == nil && d.Record.isValidFor(a)
}

// leaveToStart goes back to the application whose request waits, or else to the first page.
func (p *sessions) leaveToStart(w http.ResponseWriter, r *http.Request) {
	_, hasDetour := p.detours.readDetour(w, r)
	if _, hasSession := p.readSession(w, r); hasDetour && !hasSession {
		p.resumePrompt(w, r)
		return
	}
	p.redirectHome(w, r, flash{})
}
