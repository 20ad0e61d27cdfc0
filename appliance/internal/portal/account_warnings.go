package portal

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"time"

	"strongroom.internal/api/wire"
)

// doDismissWarnings is the change that the button "That was me" asks for. The form's id is the version of the warnings.
const doDismissWarnings = "dismiss-warnings"

// openWarnings is the template data of the box that says that someone else may know the password.
type openWarnings struct {
	List       []wire.Warning // newest first
	OlderSince time.Time      // of the first open warning, if the cluster no longer has its details
	Version    string         // names them in a dismissal
}

// findOpenWarnings returns the warnings that neither a password change nor a dismissal has followed, or nil.
func findOpenWarnings(a *wire.Account) *openWarnings {
	open := &openWarnings{Version: a.WarningsVersion}
	for _, warning := range a.Warnings {
		if warning.IsOpen() {
			open.List = append(open.List, warning)
		}
	}

	isFirstListed := len(open.List) > 0 && !open.List[len(open.List)-1].At.After(a.WarnedSince)
	if !isFirstListed {
		open.OlderSince = a.WarnedSince
	}

	if len(open.List) == 0 && open.OlderSince.IsZero() {
		return nil
	}
	return open
}

// findUndismissedWarning returns the time of the newest warning that the owner hasn't dismissed, or zero. One that a
// password change has followed counts, because that change removes no factor.
func findUndismissedWarning(a *wire.Account) time.Time {
	for _, warning := range a.Warnings {
		if !warning.Dismissed {
			return warning.At
		}
	}
	return time.Time{}
}

// reviewCookieName names the cookie with the time of the warning after which an account's user has reviewed their
// factors. The answer stays in their browser, so that an intruder can't give it for them.
func reviewCookieName(account string) string {
	return fmt.Sprintf("reviewed-%.6x", sha256.Sum256([]byte(account)))
}

// needsReviewOfFactors reports whether there was a warning, and the user hasn't said since that all new factors are theirs.
func (p *myAccount) needsReviewOfFactors(r *http.Request, a *wire.Account) bool {
	var reviewed time.Time
	if name := reviewCookieName(a.Account); !p.unseal(name, p.readCookie(r, name), &reviewed) {
		reviewed = time.Time{}
	}
	return findUndismissedWarning(a).After(reviewed)
}

// handleReviewForm answers "They are all mine". That waits until no warning is open, because an intruder who knows the
// password could still add a factor.
func (p *myAccount) handleReviewForm(w http.ResponseWriter, r *http.Request, _ session, a *wire.Account) {
	if name := reviewCookieName(a.Account); findOpenWarnings(a) == nil {
		p.setCookie(w, name, p.seal(name, time.Now().Add(newFactorPeriod), findUndismissedWarning(a)), newFactorPeriod)
	}
	p.redirectHome(w, r, flash{})
}
