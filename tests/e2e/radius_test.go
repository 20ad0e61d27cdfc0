//go:build e2e

package e2e

import (
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

const accept, reject, challenge = "Access-Accept", "Access-Reject", "Access-Challenge"

// TestCodesOpenVPNs: each code once. A gateway that checks passwords can have people type a code behind the password,
// or when they are asked for it.
func TestCodesOpenVPNs(t *testing.T) {
	x := tenant(t)
	plain, both, checked := x.Gateway("code", "app_password"), x.Gateway("password_and_code"), x.Gateway("challenge")
	alice := x.Person()
	seed := alice.Import()
	phone := alice.Device()
	rig.SteadyStep()
	code := rig.Oathtool(t, seed, "--totp")
	for _, c := range []struct {
		what    string
		gateway rig.Gateway
		typed   string
		want    string
	}{
		{"a right code", plain, code, accept},
		{"the same code again", plain, code, reject},
		{"the same code elsewhere", both, "correct horse" + code, reject},
		{"a code after a password that nobody checks", plain, "correct horse" + phone.Code(), reject},
		{"a code after a password", both, "correct horse" + phone.Code(), accept},
		{"the same again", both, "correct horse" + phone.Code(), reject},
		{"a password that nobody checks", plain, "correct horse", reject},
	} {
		if got, _ := c.gateway.Ask(alice.Account, c.typed); got != c.want {
			t.Errorf("%s: %s, want %s", c.what, got, c.want)
		}
	}

	got, state := checked.Ask(alice.Account, "correct horse", `Calling-Station-Id = "203.0.113.7"`)
	if got != challenge {
		t.Fatalf("a password: %s, want %s", got, challenge)
	}
	told := alice.Told(wire.NoticeSignInBegun)
	if told.Device.Name != "vpn" || told.Place == nil {
		t.Errorf("the devices are told %+v", told)
	}
	if got, _ := checked.Ask(alice.Account, phone.WrongCode(), "State = "+state); got != challenge {
		t.Errorf("a wrong code: %s, want another %s", got, challenge)
	}
	shown := phone.Allowed(1, &wire.SignIn{ID: told.SignIn, Nonce: told.Nonce})
	if got, _ := checked.Ask(alice.Account, shown, "State = "+state); got != accept {
		t.Errorf("the code that the device shows: %s, want %s", got, accept)
	}

	bob := x.Person()
	bob.Phone("+41445550167")
	time.Sleep(time.Second) // until the phone may get another code
	before := time.Now()
	_, state = checked.Ask(bob.Account, "correct horse")
	text := bob.Messages.Await(func(m wire.Message) bool {
		return m.Data.Account == bob.Account && m.Timestamp.After(before)
	})
	if got, _ := checked.Ask(bob.Account, rig.CodeIn(t, text), "State = "+state); got != accept {
		t.Errorf("the code in a text message: %s, want %s", got, accept)
	}
}

// TestAppPasswordsOpenVPNs, where they are bound to the service and the network.
func TestAppPasswordsOpenVPNs(t *testing.T) {
	x := tenant(t)
	gateway := x.Gateway("app_password")
	alice := x.Person()
	issue := func(p wire.AppPassword) *wire.Issued {
		return alice.Add(0, wire.NewCredential{Name: p.Service, AppPassword: &p}).Issued
	}
	vpn := issue(wire.AppPassword{Service: "vpn", Network: "192.0.2.0/24"})
	mail := issue(wire.AppPassword{Service: "imap"})
	const from = `Calling-Station-Id = "192.0.2.7"`
	for _, c := range []struct {
		what, account, typed, from, want string
	}{
		{"right", alice.Account, vpn.Password.Reveal(), from, accept},
		{"from elsewhere", alice.Account, vpn.Password.Reveal(), `Calling-Station-Id = "198.51.100.7"`, reject},
		{"from an unknown address", alice.Account, vpn.Password.Reveal(), `NAS-Identifier = "x"`, reject},
		{"for another service", alice.Account, mail.Password.Reveal(), from, reject},
		{"wrong", alice.Account, "aaaa-aaaa-aaaa-aaaa", from, reject},
		{"of nobody", x.Nobody().Account, vpn.Password.Reveal(), from, reject},
	} {
		if got, _ := gateway.Ask(c.account, c.typed, c.from); got != c.want {
			t.Errorf("%s: %s, want %s", c.what, got, c.want)
		}
	}
	if used := alice.Credential(2, vpn.Credential).AppPassword; used == nil || used.UsedFrom != "192.0.2.7" {
		t.Errorf("it was used from %+v", used)
	}
	alice.Remove(1, vpn.Credential)
	if got, _ := gateway.Ask(alice.Account, vpn.Password.Reveal(), from); got != reject {
		t.Errorf("removed: %s, want %s", got, reject)
	}
}
