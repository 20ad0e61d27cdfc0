package portal

import (
	"context"
	"errors"
	"net/http"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// expiredPasswords lets people change a password that has expired.
type expiredPasswords struct {
	*site
	people       *people
	secondFactor *secondFactor
	singleSignOn *singleSignOn
	admission    *admission
	waivers      *waivers

	Directory              *directory.Directory
	OIDC                   *oidc.Provider
	ChangeExpiredPasswords bool
}

// passwordRenewal is somebody whose password has expired, and who has given it and their second factor. It is sealed into the form.
// The password isn't: they type it again.
type passwordRenewal struct {
	Account string
	Person  personRef
	Record  proofRecord
	Proof   proof
	Until   time.Time
	Carry   string // as in step: the request of an ordinary client; empty on "my account"
}

const (
	renewalPath     = "/password"
	renewalLifetime = 15 * time.Minute
)

var renewalOverPage = notePage("note.renewal-over")

func (p *expiredPasswords) addRenewalRoutes() {
	if !p.ChangeExpiredPasswords {
		return
	}
	p.secondFactor.register(renewalPurpose, purpose{
		describe:     p.describeRenewalStep,
		offerInstead: p.waivers.offerEnrolment,
		offerRetry:   p.singleSignOn.askForPasswordAgain,
		onProved:     p.openRenewal,
		onLeft: func(w http.ResponseWriter, r *http.Request, s stepRequest) {
			p.leaveRenewal(w, r, s.Carry, ssoPasswordPage{})
		},
	})
	p.handleForm(renewalPath, p.handleRenewalForm)
}

// describeRenewalStep returns the terms of the step before a new password. Its proof opens the session that the
// interrupted sign-in would have opened, but the browser gets that session's cookie only after the new password.
func (p *expiredPasswords) describeRenewalStep(s stepRequest) terms {
	t := terms{opens: sessionWish{account: true}}
	if s.Carry != "" {
		q := requestOfStep(s)
		t = describeRequestStep(q)
		if p.OIDC != nil { // a portal with other settings may have begun the step
			t.loggedAs = p.OIDC.ServiceName(q)
		}
	}

	t.changesAccount = true
	t.followsPassword = true
	t.page.whyFactor = "new-password.needs-factor"
	return t
}

// leaveRenewal goes back to the page that has asked for the password. carry is that of the renewal's step.
func (p *expiredPasswords) leaveRenewal(w http.ResponseWriter, r *http.Request, carry string, page ssoPasswordPage) {
	if carry == "" {
		p.redirectHome(w, r, page.said)
		return
	}
	page.request = requestOfStep(stepRequest{Carry: carry})
	p.singleSignOn.showSSOPasswordPage(w, r, page)
}

func (p *expiredPasswords) openRenewal(
	w http.ResponseWriter, r *http.Request, s stepRequest, by proof, _ *wire.Account,
) {
	a, err := p.Cluster.GetAccount(r.Context(), s.Account)
	if err != nil {
		p.showCallError(w, r, "reading an account", err)
		return
	}
	renewal := passwordRenewal{Account: s.Account, Person: s.Person, Record: newProofRecord(a, by), Until: time.Now().Add(renewalLifetime)}
	renewal.Carry, renewal.Proof = s.Carry, by

	var warning flash
	if hasCredentialOfKind(a, wire.KindAppPassword) {
		warning = infoFlash("new-password.app-passwords-end")
	}
	p.showRenewalPage(w, r, renewal, warning, http.StatusOK)
}

func (p *expiredPasswords) showRenewalPage(w http.ResponseWriter, r *http.Request, renewal passwordRenewal, said flash, status int) {
	p.renderPage(w, r, view{
		Page: "new-password", Title: "new-password.title", Status: status, Said: said, Data: renewal.Person.Login,
		Flow: p.seal(p.bindToBrowser(w, r, renewalPurpose), renewal.Until, renewal),
	})
}

func (p *expiredPasswords) handleRenewalForm(w http.ResponseWriter, r *http.Request) {
	var renewal passwordRenewal
	if !p.unseal(p.bindToBrowser(w, r, renewalPurpose), r.PostForm.Get("flow"), &renewal) {
		p.showMessage(w, r, http.StatusBadRequest, renewalOverPage)
		return
	}

	withForm := withRetryPage(r, func(said flash, status int) { p.showRenewalPage(w, r, renewal, said, status) })
	switch a, err := p.Cluster.GetAccount(r.Context(), renewal.Account); {
	case err != nil && wire.ProblemName(err) != "not-found":
		p.showCallError(w, withForm, "reading an account", err)
	case err != nil || !renewal.Record.isValidFor(a):
		p.showMessage(w, r, http.StatusBadRequest, renewalOverPage)
	case p.requireRenewalAllowed(w, withForm, renewal, a):
		if said, status := p.renewPassword(w, r, renewal); said.Bad {
			p.showRenewalPage(w, r, renewal, said, status)
			return
		}
		p.resumeSignIn(w, r, renewal, wire.NewSecret(r.PostForm.Get("new")))
	}
}

// requireRenewalAllowed applies the rules again, because they or the address may have changed while the form was open.
// Unless ok, it has answered.
func (p *expiredPasswords) requireRenewalAllowed(
	w http.ResponseWriter, r *http.Request, renewal passwordRenewal, a *wire.Account,
) (ok bool) {
	s := stepRequest{For: renewalPurpose, Account: renewal.Account, Person: renewal.Person, Carry: renewal.Carry}
	if q := requestOfStep(s); s.Carry != "" {
		s.Back = q.Origin()
	}

	d, ok := p.admission.require(w, r, s, a)
	if ok && !meetsRules(d, a, &wire.Session{Method: renewal.Proof.Method, Credential: renewal.Proof.Credential}) {
		p.showMessage(w, r, http.StatusBadRequest, renewalOverPage)
		return false
	}
	return ok
}

// renewPassword checks the form, and changes the password unless said is Bad. Then the caller must tell the cluster.
func (p *expiredPasswords) renewPassword(w http.ResponseWriter, r *http.Request, renewal passwordRenewal) (said flash, status int) {
	if r.PostForm.Get("new") != r.PostForm.Get("again") {
		return errorFlash("new-password.differ"), http.StatusBadRequest
	}
	change := directory.PasswordChange{Old: wire.NewSecret(r.PostForm.Get("password")), New: wire.NewSecret(r.PostForm.Get("new"))}
	person, said, status := p.people.checkOldPassword(w, r, renewal.Person.Login, change.Old)
	switch {
	case said.Bad && !person.Barred.NeedsNewPassword():
		return said, status
	case !said.Bad:
		return errorFlash("new-password.not-needed"), http.StatusConflict
	case person.ID != renewal.Person.ID:
		return errorFlash(wrongOldPasswordText).at("password"), http.StatusForbidden
	}
	return p.writePassword(r, renewal.Account, person, change)
}

// changePassword changes a password in the directory, and tells the cluster. If said is Bad, show it with the status.
func (p *expiredPasswords) changePassword(
	r *http.Request, account string, person directory.Person, change directory.PasswordChange,
) (said flash, status int) {
	if said, status = p.writePassword(r, account, person, change); !said.Bad {
		p.reportNewPassword(r.Context(), account)
	}
	return said, status
}

// writePassword is changePassword, but tells the cluster only of a change that the directory hasn't confirmed.
func (p *expiredPasswords) writePassword(
	r *http.Request, account string, person directory.Person, change directory.PasswordChange,
) (said flash, status int) {
	err := p.Directory.ChangePassword(r.Context(), person, change)
	if errors.Is(err, directory.ErrPasswordUnconfirmed) {
		p.reportNewPassword(r.Context(), account)
	}
	if err == nil {
		p.Log.Info("a password was changed", "login", person.Login, "address", clientAddress(r))
		return flash{}, http.StatusOK
	}
	if rejection, isRejected := errors.AsType[directory.PasswordRejection](err); isRejected {
		p.Log.Info("the directory refuses a new password", "login", person.Login, "reason", err)
		return explainPasswordRejection(rejection), http.StatusBadRequest
	}
	p.Log.Error("changing a password", "login", person.Login, "error", err)
	if errors.Is(err, directory.ErrPasswordUnconfirmed) {
		return errorFlash("new-password.unconfirmed"), http.StatusServiceUnavailable
	}
	return errorFlash("new-password.failed"), http.StatusServiceUnavailable
}

// reportNewPassword has the cluster end all that began with the old password, also if the browser has hung up.
func (p *expiredPasswords) reportNewPassword(ctx context.Context, account string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	if _, err := p.Cluster.ChangePassword(ctx, account, wire.PasswordChange{}); err != nil {
		p.Log.Error("the cluster wasn't told of a new password: revoke the account's app passwords", "account", account, "error", err)
	}
}
