package access

import (
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

func TestExplanationNamesTheWaitOfAPasskeyThatCountsAsACode(t *testing.T) {
	end := time.Now().Add(time.Hour)
	c := explainedCase{account: &wire.Account{Credentials: []wire.Credential{
		{Kind: wire.KindPasskey, State: wire.StateActive, Passkey: &wire.Passkey{Usable: true, WaitsUntil: end}},
	}}}

	for method, isNamed := range map[string]bool{wire.MethodPasskey: true, wire.MethodOTP: false} {
		c.request.Application.Methods = []string{method}
		if got := c.explainWait(); strings.Contains(got, end.Format(time.RFC3339)) != isNamed {
			t.Errorf("an application that takes %s: %q", method, got)
		}
	}
}
