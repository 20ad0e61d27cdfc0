package access

import (
	"cmp"
	"context"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// FindDoubt says why a person may have an account under another name. Then their password must not get them a second
// one. It needs a key that lists accounts.
func (g *Gate) FindDoubt(ctx context.Context, person directory.Person, account string) (doubt string, _ error) {
	if person.Login == "" {
		return "", nil
	}
	other, err := person.FindOtherAccount(ctx, g.Cluster, account)
	if other != "" {
		doubt = "the account " + other + " has one of this person's names"
	}
	return cmp.Or(doubt, person.Doubt), err
}

// isNewcomer reports whether the person has never had a factor, and nobody has shut them out.
func (c Case) isNewcomer() bool {
	a := c.Account
	return a == nil || !a.HadFactor && a.SuspendedAt.IsZero() && (a.Invitation == nil || !a.Invitation.Reset)
}

// listFirstMethods lists the methods that an enrolment gives, and that count at the application.
func (c Case) listFirstMethods() []string {
	takesCodes := !c.Policy.Passkeys.Required
	isGiven := map[string]bool{wire.MethodPasskey: true, wire.MethodOTP: takesCodes, wire.MethodBackupCode: takesCodes}
	return slices.DeleteFunc(c.ListOpenMethods(), func(method string) bool { return !isGiven[method] })
}
