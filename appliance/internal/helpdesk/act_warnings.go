package helpdesk

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/directory"
)

// listActWarnings says what staff and officers may not expect of an act: what else it ends, and where it won't help.
func (d *Desk) listActWarnings(ctx context.Context, c caseFile, name actName) (warnings []string) {
	isPass := func(k wire.Credential) bool { return k.Kind == wire.KindTemporaryPass && !credential.IsUsedUp(k) }
	hasPass := slices.ContainsFunc(c.Account.Credentials, isPass)
	switch {
	case hasPass && (name == actReset || name == actStolenPhone):
		warnings = append(warnings, "A reset ends their temporary pass. If they still need one, ask for it after the reset.")
	case hasPass && name == actPass:
		warnings = append(warnings, "A new pass ends the one that they have.")
	}

	endsSessions := name == actStolenPhone || name == actReset
	if warning := c.WarnOfApplications(); endsSessions && warning != "" {
		warnings = append(warnings, warning)
	}

	gate := &access.Gate{Cluster: d.Keys.Verifier, Directory: d.Directory}
	switch name {
	case actInvite, actReset, actStolenPhone:
		warnings = append(warnings, gate.ReadOutlook(ctx, d.Portal.Gateways, c.Account.Account).ListWarnings()...)
	case actPass:
		warnings = append(warnings, gate.WarnOfRulesAgainstPass(ctx, *cmp.Or(c.Person, &directory.Person{}))...)
	}
	return warnings
}

// WarnOfApplications names the user's applications that have no back-channel logout. It returns "" if there is none.
func (s subject) WarnOfApplications() string {
	if len(s.Account.ApplicationsWithoutLogout) == 0 {
		return ""
	}
	return "These applications can't be told when a session ends, and may keep the user signed in: " +
		strings.Join(s.Account.ApplicationsWithoutLogout, ", ") + ". Ask their administrators to end those sessions."
}
