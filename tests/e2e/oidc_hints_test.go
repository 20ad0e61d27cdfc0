//go:build e2e

package e2e

import (
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

func TestEntraHintsOpenThePromptOnce(t *testing.T) {
	shared := newRelyingParty(t)
	datedBack := func(seconds int64) claims {
		return claims{"iat": time.Now().Unix() - seconds, "nbf": time.Now().Unix() - seconds}
	}
	for account, changes := range map[string]func() claims{
		"five-minutes-back": func() claims { return datedBack(301) },
		"nine-minutes-back": func() claims { return datedBack(540) },
		"guest": func() claims {
			return claims{"iss": "https://sts.acme.example/9122040d-6c67-4c5b-b112-36a304b66dad/v2.0"}
		},
	} {
		t.Run(account, func(t *testing.T) {
			rp := shared
			rp.T = t
			seed := rp.x.Named(account).Import()
			request, v := rp.entra(hintFor(account, changes())), rp.visitor()
			v.open(rp.one, request, promptPage) // a new browser, so by way of the page that sets the cookie
			rp.visitor().open(rp.two, request, overPage)
			back := backIn(v.post(rp.two.URL+"/step/code", "code="+rig.TOTP(rp, seed, time.Now()), backPage))
			rp.expect(back.Get("id_token"), claims{"aud": "entra", "strongroom_account": account})
			v.open(rp.one, request, overPage)
		})
	}
}
