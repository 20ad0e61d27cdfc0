package portal

import (
	"net/http"
	"net/url"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// passwordChange lets a person who is signed in replace a password that still works. It needs the old password and a recent
// second factor. A trusted browser or a temporary pass isn't enough.
type passwordChange struct {
	*site
	people           *people
	sessions         *sessions
	logout           *logoutFlow
	myAccount        *myAccount
	expiredPasswords *expiredPasswords
}

func (p *passwordChange) addPasswordChangeRoutes() {
	if p.offersNewPassword {
		p.mux.HandleFunc("GET "+newPasswordPath, p.sessions.requireSession(p.openForm))
		p.handleForm(newPasswordPath, p.sessions.requireSession(p.handleNewPassword))
	}
}

func newPasswordChange(s session, a *wire.Account) accountChange {
	return accountChange{session: s, account: a, form: url.Values{"do": {doNewPassword}}}
}

func (p *passwordChange) openForm(w http.ResponseWriter, r *http.Request, s session, a *wire.Account) {
	if c := newPasswordChange(s, a); !p.myAccount.hasRecentProof(r, c, maxProofAge) {
		p.myAccount.beginStepUp(w, r, c)
		return
	}
	p.showForm(w, r, s, a, flash{}, http.StatusOK)
}

func (p *passwordChange) showForm(
	w http.ResponseWriter, r *http.Request, s session, a *wire.Account, said flash, status int,
) {
	isAtRisk := a.PasswordWatch != nil && a.PasswordWatch.AtRisk
	p.renderPage(w, r, view{
		Page: "new-password", Title: "new-password.title", Status: status, Said: said, Data: s.Name,
		EndsRecovery: isAtRisk && a.Recovery != nil,
	})
}

// handleNewPassword changes the password, and signs the browser out. It takes an older proof than openForm does, which leaves
// time to think of a password.
func (p *passwordChange) handleNewPassword(w http.ResponseWriter, r *http.Request, s session, a *wire.Account) {
	if c := newPasswordChange(s, a); !p.myAccount.hasRecentProof(r, c, renewalLifetime) {
		p.myAccount.beginStepUp(w, r, c)
		return
	}
	if said, status := p.replacePassword(w, r, s); said.Bad {
		p.showForm(w, r, s, a, said, status)
		return
	}

	changed := infoFlash("new-password.done")
	if hasCredentialOfKind(a, wire.KindAppPassword) {
		changed = changed.followedBy("new-password.app-passwords")
	}
	if a.PasswordWatch != nil && a.PasswordWatch.AtRisk {
		changed = changed.followedBy("new-password.after-warning")
	}
	changed = changed.followedBy("new-password.advice").withOpenApplications(a)
	if p.logout.endSessions(w, r) {
		p.redirectHome(w, r, changed)
	}
}

// replacePassword checks the form, and changes the password unless said is Bad.
func (p *passwordChange) replacePassword(w http.ResponseWriter, r *http.Request, s session) (said flash, status int) {
	old, chosen := r.PostForm.Get("password"), r.PostForm.Get("new")
	if chosen != r.PostForm.Get("again") {
		return errorFlash("new-password.differ"), http.StatusBadRequest
	}
	if chosen == old { // a directory without a history would take it
		return errorFlash("password.rejected.reused").at("new"), http.StatusBadRequest
	}

	change := directory.PasswordChange{Old: wire.NewSecret(old), New: wire.NewSecret(chosen)}
	person, said, status := p.people.checkOldPassword(w, r, s.Name, change.Old)
	if said.Bad && !person.Barred.NeedsNewPassword() {
		return said, status
	}
	if isOwner, err := p.isOwnerOfSession(r, person, s); err != nil {
		return p.logAndExplainError("reading an account", err)
	} else if !isOwner {
		return errorFlash("password.rejected.read-only"), http.StatusForbidden
	}

	return p.expiredPasswords.changePassword(r, s.Account, person, change)
}

// isOwnerOfSession reports whether the person's password leads to the session's account. An OpenID client can open
// a session for an account that only has a similar name, and its second factor must not count for this person.
func (p *passwordChange) isOwnerOfSession(r *http.Request, person directory.Person, s session) (bool, error) {
	var own *wire.Account
	name, err := person.FindConfirmedAccount(r.Context(), p.Cluster)
	if err == nil {
		own, err = p.Cluster.GetAccount(r.Context(), name) // the tenant may fold names
	}
	if directory.RefusalOf(err) != "" || wire.ProblemName(err) == "not-found" {
		return false, nil
	}
	return err == nil && own.Account == s.Account, err
}
