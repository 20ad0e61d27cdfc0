package portal

import (
	"errors"
	"net/http"
	"net/url"
	"time"

	"strongroom.internal/api/wire"
)

func (p *myAccount) addSessionRoutes() {
	p.secondFactor.register(accountPurpose, purpose{
		describe:     describeAccountStep,
		offerInstead: p.offerWaiver,
		onProved:     p.openSession,
		onLeft:       func(w http.ResponseWriter, r *http.Request, _ stepRequest) { p.sessions.leaveToStart(w, r) },
	})
	if p.Directory != nil {
		p.handleAnyonesForm("/{$}", p.handlePasswordForm)
	}
	p.mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		if !p.resumeNewcomerSignIn(w, r) {
			p.sessions.requireSession(p.showAccountOrAddDevice)(w, r)
		}
	})
	p.handleForm("/change", p.sessions.requireSession(func(w http.ResponseWriter, r *http.Request, s session, a *wire.Account) {
		p.handleAccountChange(w, r, accountChange{session: s, account: a, form: r.PostForm})
	}))
	p.mux.HandleFunc("GET /sign-ins", p.sessions.requireSession(p.showHistory))
	p.handleForm("/end-session", p.sessions.requireSession(p.handleEndSessionForm))
	p.handleForm("/reviewed", p.sessions.requireSession(p.handleReviewForm))
	p.handleForm("/stop-recovery", p.sessions.requireSession(p.handleStopRecoveryForm))
	p.handleAnyonesForm("/sign-out", p.logout.handleSignOutForm)
}

func describeAccountStep(stepRequest) terms {
	return terms{
		followsPassword:          true,
		takesCodeForFirstPasskey: true,
		opens:                    sessionWish{account: true, servesDetour: true},
		page:                     pageTerms{addsFactors: true, endsAtHome: true},
	}
}

// offerWaiver shows the offer to enrol after a password, but not for a step-up.
func (p *myAccount) offerWaiver(w http.ResponseWriter, r *http.Request, s stepRequest, a *wire.Account) (answered bool) {
	return !s.Change && p.waivers.offerEnrolment(w, r, s, a)
}

func (p *myAccount) handlePasswordForm(w http.ResponseWriter, r *http.Request) {
	person, said, status := p.people.checkPassword(w, r, readUserName(r), wire.NewSecret(r.PostForm.Get("password")))
	renews := p.ChangeExpiredPasswords && person.Barred.NeedsNewPassword()
	if said.Bad && !renews {
		p.sessions.showPasswordPage(w, r, said, status)
		return
	}

	r = withRetryPage(r, func(said flash, status int) { p.sessions.showPasswordPage(w, r, said, status) })
	account, ok := p.people.findAccountOf(w, r, person)
	if !ok {
		return
	}

	p.browsers.claimBrowser(w, r, account)
	p.setCookie(w, sessionCookie, "", 0)
	switch {
	case renews:
		p.secondFactor.begin(w, r, newRenewalStep(person, account))
	case !p.EnrolWithPassword || !p.enrolment.inviteNewcomer(w, r, newcomer{person: person, account: account, mayCreateAccount: true}):
		s := stepRequest{For: accountPurpose, Account: account, Name: person.Login, Person: newPersonRef(person)}
		if wantsNewPassword(r) {
			s.Fresh, s.Carry = true, "do="+doNewPassword
		}
		p.secondFactor.begin(w, r, s)
	}
}

// openSession starts a session after a sign-in or a step-up. After a step-up, it also applies the change that was waiting.
func (p *myAccount) openSession(
	w http.ResponseWriter, r *http.Request, from stepRequest, by proof, _ *wire.Account,
) {
	a, err := p.Cluster.GetAccount(r.Context(), from.Account)
	if err == nil && !isSpellingOf(from.Account, a) {
		err = errors.New("a node has answered with another account, not the one that signed in")
	}
	if err != nil {
		p.admission.failStep(w, r, from, "reading an account", err)
		return
	}
	d, ok := p.admission.require(w, r, from, a) // a rule may have changed since the step began
	if !ok {
		return
	}

	s := session{Account: a.Account, Name: from.Name, Person: from.Person, Until: time.Now().Add(sessionLifetime)}
	isValid := p.sessions.takeProof(w, r, &s, a, by)
	if isValid && !meetsRules(d, a, a.FindSession(s.keyID)) {
		page := messagePage{Title: "note.denied-by-rule.title", Body: errorFlash("problem.refused-by-rule").Sentences}
		p.admission.refuse(w, r, from, http.StatusForbidden, page)
		return
	}

	form, _ := url.ParseQuery(from.Carry)
	if form.Has(ssoField) && !isSessionListed(a, form.Get(ssoField)) { // the user has signed out while the page was open
		p.tryToEndClusterSession(r.Context(), s.Account, s.ID)
		p.admission.refuse(w, r, from, http.StatusBadRequest, signInOverPage)
		return
	}

	p.sessions.setSessionCookie(w, r, s)
	p.detours.addProofToDetour(w, r, a, by)
	if len(form) > 0 && isValid {
		p.handleAccountChange(w, r, accountChange{session: s, account: a, form: form, steppedUp: true})
		return
	}
	p.redirectHome(w, r, flash{})
}

// showAccountOrAddDevice is the first page of a session.
func (p *myAccount) showAccountOrAddDevice(w http.ResponseWriter, r *http.Request, s session, a *wire.Account) {
	if !p.deviceSetup.isComingFromApp(r) {
		p.showAccountPage(w, r, s, a)
		return
	}
	p.setCookie(w, addDeviceCookie, "", 0)
	p.handleAccountChange(w, r, accountChange{session: s, account: a, form: url.Values{"do": {"add-this-device"}}})
}

// resumeNewcomerSignIn asks a newcomer for the factor that they have just enrolled, if that has given no proof
// in this browser, as with a trusted device. It asks once.
func (p *myAccount) resumeNewcomerSignIn(w http.ResponseWriter, r *http.Request) (answered bool) {
	n, ok := p.sessions.readNewcomer(w, r)
	if !ok {
		return false
	}
	a, err := p.Cluster.GetAccount(r.Context(), n.Account)
	if err != nil || !n.isFor(a) || isNewcomer(a) {
		return false
	}

	p.sessions.forgetNewcomer(w, r)
	p.secondFactor.begin(w, r, stepRequest{For: accountPurpose, Account: n.Account, Name: n.Person.Login, Person: n.Person})
	return true
}
