package connect

import (
	"testing"

	"strongroom.internal/appliance/internal/connect/radius"
)

func TestGatewaysThatNeedOnlyALookup(t *testing.T) {
	for name, c := range map[string]struct {
		gateway radius.Client
		want    bool
	}{
		"a challenge":             {radius.Client{Accepts: []radius.Form{radius.Challenge}}, false},
		"a password and a code":   {radius.Client{Accepts: []radius.Form{radius.PasswordAndCode}}, false},
		"its own password check":  {radius.Client{Accepts: []radius.Form{radius.Challenge}, ChecksPassword: true}, true},
		"a code alone":            {radius.Client{Accepts: []radius.Form{radius.Code}}, true},
		"app passwords, and more": {radius.Client{Accepts: []radius.Form{radius.Challenge, radius.AppPassword}}, true},
	} {
		if got := canSignInWithLookup(c.gateway); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}
