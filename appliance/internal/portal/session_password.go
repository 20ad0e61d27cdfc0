package portal

import (
	"net/http"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/guard"
)

const maxName, maxPassword = 256, 1024

// readUserName returns the name in a form, with its domain.
func readUserName(r *http.Request) string { return strings.TrimSpace(r.PostForm.Get("user")) }

const wrongPasswordText = "password.wrong"

// checkPassword asks the directory, within the limits on wrong passwords. If said is Bad, show it with the status. The person is then
// zero, unless their password is right and has expired.
func (p *people) checkPassword(w http.ResponseWriter, r *http.Request, name string, password wire.Secret) (_ directory.Person, said flash, status int) {
	if size := len(password.Reveal()); name == "" || len(name) > maxName || size == 0 || size > maxPassword {
		return directory.Person{}, errorFlash("password.size").at("password"), http.StatusBadRequest
	}
	limited := guard.NameForLimits(name, p.StripDomains)
	refund, ok := p.guard.ChargePassword(w, r, limited)
	if !ok {
		return directory.Person{}, errorFlash("password.too-many").at("password"), http.StatusTooManyRequests
	}
	person, err := p.Directory.Authenticate(r.Context(), name, password, p.StripDomains...)
	p.Directory.ReportIfDisabled(r.Context(), p.Cluster, person, err)
	why := directory.RefusalOf(err)
	if why != "" { // the log never gets what was typed as the name: people type passwords there
		p.Log.Info("password refused", "reason", string(why), "login", person.Login, "address", clientAddress(r))
	}
	if why != "" && !why.NeedsNewPassword() {
		return directory.Person{}, errorFlash(wrongPasswordText).at("password"), http.StatusForbidden
	}
	refund()
	if err != nil && why == "" {
		said, status = p.logAndExplainError("asking the directory", err)
		return directory.Person{}, said, status
	}
	p.followDirectoryLanguage(w, r, person)
	p.guard.RememberName(w, r, limited)
	if why != "" {
		return person, errorFlash(expiredPasswordTexts[why]).at("password"), http.StatusForbidden
	}
	return person, flash{}, http.StatusOK
}

// expiredPasswordTexts say what to do if the portal doesn't change passwords.
var expiredPasswordTexts = map[directory.Refusal]string{
	directory.ErrPasswordExpired:    "password.expired",
	directory.ErrPasswordMustChange: "password.must-change",
}

const (
	// newPasswordPath is the address to which "my account", the app and mails link.
	newPasswordPath = "/new-password"
	// doNewPassword is the accountChange that leads there after a sign-in or a step-up.
	doNewPassword = "new-password"
)

// wantsNewPassword reports whether somebody signs in because they have followed a link to newPasswordPath.
func wantsNewPassword(r *http.Request) bool {
	return r.URL.Path == newPasswordPath || r.PostForm.Get("do") == doNewPassword
}

const wrongOldPasswordText = "new-password.wrong-old"

// checkOldPassword is checkPassword for a form that has no field for the username.
func (p *people) checkOldPassword(
	w http.ResponseWriter, r *http.Request, name string, password wire.Secret,
) (_ directory.Person, said flash, status int) {
	person, said, status := p.checkPassword(w, r, name, password)
	if said.Bad && said.Sentences[0].ID == wrongPasswordText {
		said = errorFlash(wrongOldPasswordText).at("password")
	}
	return person, said, status
}
