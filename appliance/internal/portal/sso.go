package portal

import (
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/guard"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// singleSignOn signs people in to ordinary OpenID clients, with a password or an existing session.
type singleSignOn struct {
	*site
	people       *people
	browsers     *browsers
	secondFactor *secondFactor
	requests     *oidcRequests
	ssoSessions  *ssoSessions
	rules        *accessRules
	admission    *admission

	OIDC                   *oidc.Provider
	StripDomains           []string
	ChangeExpiredPasswords bool
}

// This file has the pages of single sign-on (SSO), for the ordinary clients: those that leave the password to the portal.

const (
	ssoPasswordPath   = "/oidc/password"
	ssoRequestPurpose = "ordinary request"
)

var noLastingIDPage = notePage("note.no-lasting-id")

func (p *singleSignOn) addSSORoutes() {
	p.handleAnyonesForm(ssoPasswordPath, p.handleSSOPasswordForm)
	p.handleForm(confirmationPath, p.handleConfirmationForm)
}

// beginSSO answers from the browser's session if it can, and otherwise asks for what is missing.
func (p *singleSignOn) beginSSO(w http.ResponseWriter, r *http.Request, q oidc.Request) {
	if r.Method == http.MethodPost && r.URL.Path == oidc.AuthorizePath { // another site's form comes without the session's cookie
		p.requests.reloadPromptWithCookies(w, r, q)
		return
	}
	s, ok := p.ssoSessions.readSSOSession(w, r)
	if !ok || s.Began.Before(q.NotBefore) || !q.AcceptsSubject(s.Person.ID) {
		p.askForSSOPassword(w, r, q)
		return
	}
	p.continueSSOSession(w, r, q, s)
}

// continueSSOSession compares the session with the account, the directory and the client's demands.
func (p *singleSignOn) continueSSOSession(w http.ResponseWriter, r *http.Request, q oidc.Request, s ssoSession) {
	person, a, err := p.ssoSessions.checkSSOSession(r.Context(), s)
	if err == errSignInEnded { // the cookie stays: its session may have another key, and applications to log out
		p.askForSSOPassword(w, r, q)
		return
	}
	isEnough := q.AcceptsEarlierProof(s.Method)
	if err == nil && isEnough && !meetsPasskeyRequired(s.Method) {
		var policy tenantPolicy
		policy, err = p.fetchTenantPolicy(r)
		isEnough = !policy.Passkeys.Required
	}
	isConfirmed := r.URL.Path == confirmationPath && q.Session.ID == s.ID
	q.Account, q.Subject, q.Name, q.Session = s.Account, person.ID, person.Login, s.Session
	entering := p.requests.newStepOfRequest(q, newPersonRef(person))
	var decision access.Decision
	if err == nil {
		decision, err = p.rules.decide(r.Context(), p.admission.newEntrant(r, entering, a))
		isEnough = isEnough && meetsRules(decision, a, a.FindSession(s.keyID))
	}
	switch {
	case err != nil && q.Silent:
		p.Log.Error("checking a session", "error", err)
		p.requests.returnErrorToClient(w, r, q, &oidc.Error{Code: oidc.Unavailable, Description: "the cluster or the directory doesn't answer"})
	case err != nil:
		p.admission.failStep(w, r, newPromptStep(q), "checking a session", err)
	case !p.matchesLoginHint(person, q.LoginHint):
		q.Person, q.Session = oidc.Person{Issued: q.Issued}, oidc.Session{}
		p.askForSSOPassword(w, r, q)
	case decision.Cause != access.NotRefused && q.Silent:
		p.admission.logRefusal(r, entering, decision)
		p.requests.returnErrorToClient(w, r, q, errNotAdmitted)
	case decision.Cause != access.NotRefused:
		p.admission.refuseEntrant(w, r, entering, decision)
	case p.OIDC.IsPublic(q) && !isConfirmed:
		p.askForConfirmation(w, r, q)
	case isEnough:
		p.requests.issueCode(w, r, s.grant(q), s.Key)
	case q.Silent:
		p.requests.returnErrorToClient(w, r, q, &oidc.Error{Code: oidc.LoginRequired, Description: "the client needs a second " +
			"factor that the session doesn't have"})
	default:
		p.beginSSOStep(w, r, q, person)
	}
}

// matchesLoginHint reports whether login_hint is empty, or is the user's login, email address or alias.
func (p *singleSignOn) matchesLoginHint(person directory.Person, hint string) bool {
	isHinted := func(name string) bool {
		folded := directory.FoldName(name)
		return folded == directory.FoldName(hint) || folded == directory.FoldName(guard.NameForLimits(hint, p.StripDomains))
	}
	return hint == "" || slices.ContainsFunc(append([]string{person.Login, person.Address}, person.Aliases...), isHinted)
}

func (p *singleSignOn) askForSSOPassword(w http.ResponseWriter, r *http.Request, q oidc.Request) {
	if q.Silent {
		p.requests.returnErrorToClient(w, r, q, &oidc.Error{Code: oidc.LoginRequired, Description: "the browser has no session that meets the request"})
		return
	}
	p.showSSOPasswordPage(w, r, ssoPasswordPage{request: q, Name: q.LoginHint})
}

// askForPasswordAgain shows the password page after a step has expired, if its request is an ordinary client's and
// still takes a password. Nothing that the step has proved is kept.
func (p *singleSignOn) askForPasswordAgain(w http.ResponseWriter, r *http.Request, s stepRequest) (answered bool) {
	q := requestOfStep(s)
	if !q.AskPassword || time.Now().After(q.PasswordPageUntil()) {
		return false
	}

	q.Person, q.Session = oidc.Person{Issued: q.Issued}, oidc.Session{}
	p.showSSOPasswordPage(w, r, ssoPasswordPage{request: q, said: infoFlash("sso-password.expired"), Name: s.Name})
	return true
}

// ssoPasswordPage is the template data of the password page for single sign-on.
type ssoPasswordPage struct {
	request oidc.Request
	said    flash
	status  int

	Name        string
	Service     string
	OffersReset bool
}

func (p *singleSignOn) showSSOPasswordPage(w http.ResponseWriter, r *http.Request, page ssoPasswordPage) {
	q := page.request
	page.Service, page.OffersReset = p.OIDC.ServiceName(q), p.offersPasswordReset
	p.renderPage(w, r, view{
		Page: "sso-password", Title: "password.title", Status: page.status, Said: page.said, Back: q.Origin(), OffersVeto: true, Data: page,
		Flow: p.seal(ssoRequestPurpose, q.PasswordPageUntil(), q),
	})
}

func (p *singleSignOn) handleSSOPasswordForm(w http.ResponseWriter, r *http.Request) {
	var q oidc.Request
	if !p.unseal(ssoRequestPurpose, r.PostForm.Get("flow"), &q) {
		p.requests.refuseExpiredRequest(w, r, ssoRequestPurpose, r.PostForm.Get("flow"))
		return
	}
	if r.PostForm.Has("cancel") {
		p.requests.returnErrorToClient(w, r, q, &oidc.Error{Code: oidc.AccessDenied, Description: "the person has cancelled"})
		return
	}

	request := q // without the user, whom the rest adds
	showAgain := func(said flash, status int) {
		p.showSSOPasswordPage(w, r, ssoPasswordPage{request: request, said: said, status: status, Name: readUserName(r)})
	}
	r = withRetryPage(r, showAgain)

	person, said, status := p.people.checkPassword(w, r, readUserName(r), wire.NewSecret(r.PostForm.Get("password")))
	renews := p.ChangeExpiredPasswords && person.Barred.NeedsNewPassword()
	if said.Bad && !renews {
		showAgain(said, status)
		return
	}
	if !p.requireFittingPerson(w, r, q, person) {
		return
	}
	account, ok := p.people.findAccountOf(w, r, person)
	if !ok {
		return
	}

	p.browsers.claimBrowser(w, r, account)
	switch {
	case renews:
		q.Session = oidc.Session{}
		renewal := newRenewalStep(person, account)
		renewal.Carry, renewal.Back = newPromptStep(q).Carry, q.Origin()
		p.secondFactor.begin(w, r, renewal)
	default:
		q.Account, q.Subject, q.Name, q.Session = account, person.ID, person.Login, oidc.Session{PasswordSet: person.PasswordSet}
		if !p.requests.enrolAtPrompt(w, r, q, person) {
			p.beginSSOStep(w, r, q, person)
		}
	}
}

// requireFittingPerson refuses somebody for whom the client can get no token. Unless ok, it has answered.
func (p *singleSignOn) requireFittingPerson(w http.ResponseWriter, r *http.Request, q oidc.Request, person directory.Person) (ok bool) {
	switch {
	case person.ID == "": // a login would pass to the next person of that name
		p.Log.Error("ask_password needs each person's objectGUID or entryUUID: let bind_dn read it", "login", person.Login)
		p.admission.refuse(w, r, newPromptStep(q), http.StatusForbidden, noLastingIDPage)
		return false
	case !q.AcceptsSubject(person.ID):
		p.requests.returnErrorToClient(w, r, q, &oidc.Error{Code: oidc.LoginRequired, Description: "the person who signed in is " +
			"not the one that the request names"})
		return false
	}
	return true
}

// beginSSOStep asks for the second factor: after the password, or because a session's method isn't enough.
func (p *singleSignOn) beginSSOStep(w http.ResponseWriter, r *http.Request, q oidc.Request, person directory.Person) {
	s := p.requests.newStepOfRequest(q, newPersonRef(person))
	s.isJustFound = true
	p.secondFactor.begin(w, r, s)
}

// completeSSOStep begins a session, or gives one its new proof. It reads the account if that is nil.
func (p *singleSignOn) completeSSOStep(
	w http.ResponseWriter, r *http.Request, from stepRequest, by proof, a *wire.Account,
) {
	if a == nil {
		var err error
		if a, err = p.Cluster.GetAccount(r.Context(), from.Account); err != nil {
			p.admission.failStep(w, r, from, "reading an account", err)
			return
		}
	}

	q := requestOfStep(from)
	if !q.Allows(by.Method) {
		p.requests.returnErrorToClient(w, r, q, errMethodNotAllowed)
		return
	}
	s := ssoSession{Session: q.Session, Account: q.Account, Person: from.Person, Method: by.Method, Entry: by.Entry}
	s.Key, s.keyID = by.Key, p.findKeyID(w, r, by.Key, wire.SessionSSO)
	held := a.FindSession(s.keyID)
	if s.keyID == "" || held == nil {
		p.admission.refuse(w, r, from, http.StatusBadRequest, signInOverPage)
		return
	}
	if s.ID == "" {
		p.ssoSessions.beginSSOSession(w, r, &s, held)
	} else if _, _, err := p.ssoSessions.checkSSOSession(r.Context(), s); err == errSignInEnded { // as by a logout while the page was open
		p.admission.refuse(w, r, from, http.StatusBadRequest, signInOverPage)
		return
	} else if err != nil {
		p.admission.failStep(w, r, from, "checking a session", err)
		return
	}
	p.ssoSessions.setSSOCookie(w, r, s)
	p.requests.issueCode(w, r, s.grant(q), s.Key)
}

// renewalPurpose names the step before an expired password is changed, and the seal of that form.
const renewalPurpose = "password renewal"

// newRenewalStep asks for the second factor. A trusted browser isn't enough: an old password is the likeliest to have leaked.
// The step has no Service, so it is logged for "My account". The application gets its own row if it gets a token.
func newRenewalStep(person directory.Person, account string) stepRequest {
	return stepRequest{
		For: renewalPurpose, Account: account, Name: person.Login, Person: newPersonRef(person), Fresh: true,
		Notice: "new-password.notice",
	}
}
