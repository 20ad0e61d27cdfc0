//go:build e2e

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

// `make interop` tests with the real portal, and `make debian` with the real PAM.

func TestAPortalAsksForCodes(t *testing.T) {
	x := rig.Power(t).Tenant(t)
	address := x.Connect("lemonldap", "secret_file = \"secret\"\nservice = \"portal\"")
	alice := x.Person()
	phone := alice.Device()
	post := func(secret, path, code, want string) {
		t.Helper()
		answer, err := http.Post("http://portal:"+secret+"@"+address+path, "application/json",
			strings.NewReader(fmt.Sprintf(`{"user":%q,"code":%q,"address":"203.0.113.7"}`, alice.Account, code)))
		rig.Check(t, err)
		defer answer.Body.Close()
		if got, _ := io.ReadAll(answer.Body); !strings.Contains(string(got), want) {
			t.Fatalf("%s: %s, want %s", path, got, want)
		}
	}
	const yes, no = `{"result":true}`, `{"result":false}`
	post("guessed", "/begin", "", "must be the secret")

	post(rig.Secret, "/begin", "", yes)
	code := phone.Allowed(0, &alice.Read(0).SignIns[0])
	post(rig.Secret, "/begin", "", yes) // somebody else has her password
	post(rig.Secret, "/verify", "her password", no)
	post(rig.Secret, "/verify", code, yes)
	post(rig.Secret, "/verify", code, no)

	other := &alice.Read(0).SignIns[0]
	alice.Decide(0, other, phone.Deny(other, "not_me"))
	post(rig.Secret, "/verify", phone.Code(), no)
}

func TestTheProgramForPAMTakesACodeOnce(t *testing.T) {
	x := rig.Power(t).Tenant(t)
	alice := x.Person()
	code := rig.Oathtool(t, alice.Import(), "--totp")
	for _, want := range []string{"code?\naccepted\n", "code?\nrefused\n"} {
		got, err := x.Rack.RunAs(rig.Deadline(t, rig.Patience), x.Frontend, code, "connect", "pam", "--account", alice.Account, "--address", "a.name")
		if got != want {
			t.Errorf("%q, %v, want %q", got, err, want)
		}
	}
}
