//go:build e2e

package e2e

import (
	"fmt"
	"net/url"
	"testing"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// TestAuthenticatorApps: seeds that exist are imported, and new ones are shown once, where policy allows it. OATH
// Toolkit is the app. `strongroom account import` reads the files of other systems: its own tests have them.
func TestAuthenticatorApps(t *testing.T) {
	alice := tenant(t).Person()
	rig.SteadyStep()
	const seed = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"
	for i, c := range []struct {
		uri     string
		app     []string
		options wire.Authenticator
	}{
		{
			"totp/x:y?issuer=x",
			[]string{"--totp"},
			wire.Authenticator{Issuer: "x", Type: "totp", Algorithm: "SHA1", Digits: 6, Period: 30},
		},
		{
			"totp/x:y?issuer=x&algorithm=SHA256&digits=8&period=60",
			[]string{"--totp=SHA256", "--digits=8", "--time-step-size=60s"},
			wire.Authenticator{Issuer: "x", Type: "totp", Algorithm: "SHA256", Digits: 8, Period: 60},
		},
		{
			"totp/x:y?issuer=x&algorithm=SHA512&digits=7",
			[]string{"--totp=SHA512", "--digits=7"},
			wire.Authenticator{Issuer: "x", Algorithm: "SHA512", Digits: 7},
		},
		{
			"hotp/x:y?issuer=x&counter=7",
			[]string{"--hotp", "--counter=7"},
			wire.Authenticator{Issuer: "x", Type: "hotp"},
		},
	} {
		if c.options.Algorithm == "SHA512" && alice.Rack.Hardware() == firmwaresim.TPM {
			if got := alice.TryAdd(i, wire.NewCredential{Authenticator: &c.options}); got != "invalid" {
				t.Errorf("no TPM has SHA-512: %q", got)
			}
			continue
		}
		imported := alice.Add(i, wire.NewCredential{Authenticator: &wire.Authenticator{URI: secret("otpauth://" +
			c.uri + "&secret=" + seed)}}).Issued
		if v := alice.Enter(i+1, rig.Oathtool(t, seed, c.app...)); v.Outcome != wire.Accepted ||
			v.Credential != imported.Credential {
			t.Errorf("%s: %+v", c.uri, v)
		}
		shown := alice.Add(i, wire.NewCredential{Name: "App", Authenticator: &c.options}).Issued
		uri, err := url.Parse(shown.URI.Reveal())
		rig.Check(t, err)
		if c.options.Type == "hotp" {
			c.app[1] = "--counter=" + uri.Query().Get("counter")
		}
		if v := alice.Enter(i+2, rig.Oathtool(t, uri.Query().Get("secret"), c.app...)); v.Outcome != wire.Accepted ||
			v.Credential != shown.Credential || shown.QR.IsZero() {
			t.Errorf("%s is shown, and its code: %+v", c.uri, v)
		}
		if c.options.Type == "hotp" { // the person has pressed the button too often
			codes := []wire.Secret{
				secret(rig.Oathtool(t, seed, "--hotp", "--counter=40")),
				secret(rig.Oathtool(t, seed, "--hotp", "--counter=41")),
			}
			a, err := alice.At(i).ConfirmCredential(t.Context(), alice.Account, imported.Credential,
				wire.Confirmation{Codes: codes})
			if err != nil || a.Outcome != wire.Done {
				t.Errorf("resynchronised: %+v, %v", a, err)
			}
			if v := alice.Enter(i, rig.Oathtool(t, seed, "--hotp", "--counter=42")); v.Outcome != wire.Accepted {
				t.Errorf("after it: %+v", v)
			}
		}
	}
	alice.Policy(func(p *wire.Policy) { p.AllowImport, p.AllowReveal = false, false })
	for _, a := range []wire.Authenticator{
		{Issuer: "x"},
		{URI: secret(fmt.Sprintf("otpauth://totp/x:z?secret=%s", seed))},
	} {
		if got := alice.TryAdd(1, wire.NewCredential{Authenticator: &a}); got != "policy" {
			t.Errorf("where policy doesn't allow it: %q", got)
		}
	}
}
