package access

import (
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

func TestExplanationNamesTheWaitOfAPasskeyThatCountsAsACode(t *testing.T) {
	end := time.Now().Add(time.Hour)
	c := Case{Account: &wire.Account{Credentials: []wire.Credential{
		{Kind: wire.KindPasskey, State: wire.StateActive, Passkey: &wire.Passkey{Usable: true, WaitsUntil: end}},
	}}}
	c.Policy.Passkeys.RPID = "example.com"

	for method, isNamed := range map[string]bool{wire.MethodPasskey: true, wire.MethodOTP: false} {
		c.Application.Methods = []string{method}
		if got := c.Forecast().Why; strings.Contains(got, end.Format(time.RFC3339)) != isNamed {
			t.Errorf("an application that takes %s: %q", method, got)
		}
	}
}
