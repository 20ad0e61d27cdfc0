//go:build e2e && !race

package models

import (
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// expectPasswordIsNotEnough tries the password with the user's mark, and as a site that has lost it.
func (u *siteUser) expectPasswordIsNotEnough() {
	u.T.Helper()
	for _, mark := range []string{u.mark, ""} {
		signIn, err := u.Frontend.BeginSignIn(u.T.Context(), u.name, wire.NewSignIn{Mark: &mark})
		if err != nil && rig.Problem(err) != "no-working-factor" {
			u.T.Fatalf("with the mark %q: %v", mark, err)
		}
		if err == nil && !signIn.Permit.IsZero() {
			u.T.Fatalf("with the mark %q, the password lets %s in", mark, u.name)
		}
	}
}

// It needs a rack, because only that has operators who sign.
func TestOwnerWhoseOnlyFactorWasSuspendedByMistakeGetsBackIn(t *testing.T) {
	t.Parallel()
	ctx, rack := t.Context(), rig.OpenCopy(t)
	rig.Check(t, rack.Approved(ctx)(rack.Operator.PutPolicy(ctx, site.Tenant, wire.Policy{AllowReveal: true})))
	u := &siteUser{Site: site.New(t, site.Config{}), name: "ann"}
	u.Frontend = rack.As(t, firmwaresim.Frontend, site.Tenant)
	u.enrol()

	u.SuspendCredential(u.name, u.appID)
	u.expectPasswordIsNotEnough()

	resumption := wire.Resets{Accounts: []wire.Reset{{Account: u.name, Credentials: []string{u.appID}}}, Resume: true}
	proposal, err := rack.Operator.ResetAccounts(client.WithTenant(ctx, site.Tenant), resumption)
	rig.Check(t, rack.Approved(ctx)(proposal, err))
	u.signInWithCode(u.app.NextCode()) // of the next period, which the node takes already
}

func TestOwnerWhoseBackupCodesRanOutGetsBackIn(t *testing.T) {
	t.Parallel()
	u := &siteUser{Site: startOwnSite(t), name: "ann"}
	signedIn := u.withPermit(u.enrol())
	printed := u.RequireDone(u.Frontend.AddCredential(signedIn, u.name, wire.NewCredential{BackupCodes: true}))
	u.SuspendCredential(u.name, u.appID) // the phone is lost

	for i, code := range strings.Fields(printed.Issued.BackupCodes.Reveal()) {
		if permit := u.signInWithCode(code).Permit; i == 0 {
			u.RequireDone(u.Frontend.RemoveCredential(u.withPermit(permit), u.name, u.appID, wire.Removal{}))
		}
	}
	u.expectPasswordIsNotEnough()

	support := client.WithoutOwner(t.Context())
	if early, err := u.Frontend.TurnOffTwoFactor(support, u.name); err != nil || early.Outcome != wire.TooSoon {
		t.Fatalf("before the wait is over, support is answered %+v, %v", early, err)
	}
	u.Clock.Advance(site.ErasureWait)
	u.expectPasswordIsNotEnough()

	u.RequireDone(u.Frontend.TurnOffTwoFactor(support, u.name))
	u.enrol()
	u.signInWithCode(u.app.NextCode())
}
