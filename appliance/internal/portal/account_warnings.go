package portal

import (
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

// hasUndismissedWarning reports whether the account has a recent warning that its owner hasn't dismissed. One that a
// password change has followed counts, because that change removes no factor.
func hasUndismissedWarning(a *wire.Account) bool {
	for _, warning := range a.Warnings {
		if !warning.Dismissed {
			return true
		}
	}
	return false
}
