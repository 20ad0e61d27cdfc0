package server

import (
	"cmp"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// wireWarnings returns an account's recent warnings, newest first.
func wireWarnings(state *account.State, now account.Time) (list []wire.Warning) {
	for _, warning := range state.RecentWarnings(now) {
		kind := wire.WarningWrongCodes
		if warning.DeniedSignIn != "" {
			kind = wire.WarningDenied
		}
		list = append(list, wire.Warning{
			At: node.Moment(warning.Time), Kind: kind, Application: warning.Application,
			Place: warning.Origin.Place, Browser: warning.Origin.Browser,
			Cleared: warning.IsCleared, Dismissed: warning.IsDismissed,
		})
	}
	return list
}

// canSuspend reports whether a command may suspend an account or a credential.
func canSuspend(cmd *account.Command) bool {
	return cmd.Suspend != nil || cmd.Delete != nil || cmd.ChangePassword != nil || cmd.Lose != nil
}

// wireRequester converts a requester, and names help desk staff by their login. It returns nil for the zero value.
func (a *API) wireRequester(c *call, by account.Requester) *wire.Requester {
	if by == (account.Requester{}) {
		return nil
	}
	if staff, _ := a.node.Account(c.Tenant, by.Staff); staff != nil { // otherwise, the account's name will do
		by.Staff = cmp.Or(staff.Person.Login, by.Staff)
	}
	return &wire.Requester{Client: by.Client, Staff: by.Staff, IsStaff: by.IsStaff()}
}
