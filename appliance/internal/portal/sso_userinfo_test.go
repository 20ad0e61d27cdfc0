package portal

import (
	"testing"
	"time"

	"strongroom.internal/appliance/internal/portal/oidc"
)

func TestOnlyRefreshTokensLetAGrantOutlastItsFirstAccessToken(t *testing.T) {
	for _, row := range []struct {
		age           time.Duration
		refreshTokens bool
		isTooOld      bool
	}{
		{age: 6 * time.Minute},
		{age: 8 * time.Minute, isTooOld: true},
		{age: 9 * time.Hour, refreshTokens: true},
	} {
		var g authorisationCode
		g.Issued = time.Now().Add(-row.age)
		if g.isTooOldForTokens(&oidc.Client{RefreshTokens: row.refreshTokens}) != row.isTooOld {
			t.Errorf("%+v gets the opposite", row)
		}
	}
}
