package portal

import (
	"strings"

	"strongroom.internal/api/wire"
)

// maxNamedApplications keeps a message small enough for its cookie.
const maxNamedApplications = 24

// withOpenApplications adds a sentence that names the user's applications without back-channel logout, if there are any.
func (f flash) withOpenApplications(a *wire.Account) flash {
	if a == nil || len(a.ApplicationsWithoutLogout) == 0 {
		return f
	}

	names := a.ApplicationsWithoutLogout
	if len(names) > maxNamedApplications {
		names = append(names[:maxNamedApplications:maxNamedApplications], "…")
	}
	return f.followedBy("applications.stay-open", "names", strings.Join(names, ", "))
}
