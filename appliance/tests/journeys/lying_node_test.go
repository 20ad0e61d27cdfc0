package journeys

import (
	"slices"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

func TestReceiptsKeepANodeFromSwappingAccounts(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalKeys: `receipts_for_tenant = "acme"`})
	s.EnrolApp(s.Invite("ann"))
	s.EnrolApp(s.Invite("bob"))
	s.Node.FalsePaths.Store("/v1/accounts/ann", "/v1/accounts/bob")

	countOpen := func(name string) int {
		isOfEnrolment := func(x wire.SignIn) bool { return x.Purpose == wire.PurposeChange }
		return len(slices.DeleteFunc(s.ReadAccount(name).SignIns, isOfEnrolment))
	}
	s.NewBrowser().OpenPrompt("ann")
	if ofAnn, ofBob := countOpen("ann"), countOpen("bob"); ofAnn != 1 || ofBob != 0 {
		t.Errorf("ann's prompt has begun %d sign-ins for her, and %d for bob", ofAnn, ofBob)
	}
}
