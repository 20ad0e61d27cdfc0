package radius

import (
	"strings"
	"testing"

	layeh "layeh.com/radius"
	"layeh.com/radius/rfc2865"

	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
)

func TestReadAttempt(t *testing.T) {
	type attributes struct{ account, typed, address, signIn string }
	with := func(kind layeh.Type, value string) func(*layeh.Packet) {
		return func(p *layeh.Packet) { p.Add(kind, layeh.Attribute(value)) }
	}
	from := func(station string) func(*layeh.Packet) { return with(rfc2865.CallingStationID_Type, station) }
	long := strings.Repeat("x", wire.MaxAccountName)
	for _, c := range []struct {
		name, account, password string
		change                  func(*layeh.Packet)
		want                    attributes // empty: no attempt
	}{
		{"plain", "alice", "p", nil, attributes{account: "alice", typed: "p"}},
		{"longest name", long, "p", nil, attributes{account: long, typed: "p"}},
		{"name too long", long + "x", "p", nil, attributes{}},
		{"name not UTF-8", "\xff", "p", nil, attributes{}},
		{"empty name", "", "p", nil, attributes{}},
		{"two names", "alice", "p", with(rfc2865.UserName_Type, "bob"), attributes{}},
		{"no password", "alice", "p", func(p *layeh.Packet) { p.Del(rfc2865.UserPassword_Type) }, attributes{}},
		{"empty password", "alice", "", nil, attributes{}},
		{"password of odd length", "alice", "p", func(p *layeh.Packet) {
			p.Set(rfc2865.UserPassword_Type, layeh.Attribute("odd"))
		}, attributes{}},
		{"IPv4", "alice", "p", from("192.0.2.7"), attributes{"alice", "p", "192.0.2.7", ""}},
		{"IPv6", "alice", "p", from("2001:db8::7"), attributes{"alice", "p", "2001:db8::7", ""}},
		{"mapped", "alice", "p", from("::ffff:192.0.2.7"), attributes{"alice", "p", "192.0.2.7", ""}},
		{"IPv4 of strongSwan", "alice", "p", from("192.0.2.7[4500]"), attributes{"alice", "p", "192.0.2.7", ""}},
		{"IPv6 of strongSwan", "alice", "p", from("2001:db8::7[500]"), attributes{"alice", "p", "2001:db8::7", ""}},
		{"no port in the brackets", "alice", "p", from("192.0.2.7[198.51.100.7]"), attributes{"alice", "p", "", ""}},
		{"text after the port", "alice", "p", from("192.0.2.7[4500]1"), attributes{"alice", "p", "", ""}},
		{"MAC address", "alice", "p", from("00-11-22-33-44-55"), attributes{"alice", "p", "", ""}},
		{"challenged", "alice", "p", with(rfc2865.State_Type, "strongroom:abc"), attributes{"alice", "p", "", "abc"}},
		{"State of others", "alice", "p", with(rfc2865.State_Type, "abc"), attributes{"alice", "p", "", ""}},
	} {
		p, err := parseAndAuthenticate(newRequest(t, c.account, c.password, c.change), strict)
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		a, err := parseAttempt(p, strict)
		got := attributes{a.name, a.typed.Reveal(), a.address, a.signIn}
		if err != nil {
			got = attributes{}
		}
		if got != c.want {
			t.Errorf("%s: %+v, want %+v", c.name, got, c.want)
		}
	}
}

// Nothing is guessed from a text. One that can't be what the gateway sends is never compared, and so costs nothing.
func TestForm(t *testing.T) {
	gateways := [][]Form{{Code, AppPassword}, {PasswordAndCode, AppPassword}, {Challenge}}
	for _, c := range []struct {
		typed, signIn string
		want          [3]Form // for each gateway
	}{
		{"123456", "", [3]Form{Code, "", Challenge}},
		{"20240615", "", [3]Form{Code, PasswordAndCode, Challenge}},
		{"12345", "", [3]Form{"", "", Challenge}},
		{"summer", "", [3]Form{"", "", Challenge}},
		{"summer202406", "", [3]Form{"", PasswordAndCode, Challenge}},
		{"correct horse１２３４５６", "", [3]Form{"", PasswordAndCode, Challenge}},
		{"123 456 ", "x", [3]Form{Code, "", Code}},
		{"Abcd-efgh-ijkm-npqr", "", [3]Form{AppPassword, AppPassword, Challenge}},
		{"abcdefghijkmnpqr", "", [3]Form{AppPassword, AppPassword, Challenge}},
		{"123456", "x", [3]Form{Code, "", Code}},
		{"summer202406", "x", [3]Form{"", PasswordAndCode, ""}},
	} {
		for i, accepts := range gateways {
			a := attempt{typed: wire.NewSecret(c.typed), signIn: c.signIn}
			if got := a.parseInput(Client{Accepts: accepts}, false).form; got != c.want[i] {
				t.Errorf("%q, sign-in %q, at a gateway with %v: %q, want %q", c.typed, c.signIn, accepts, got, c.want[i])
			}
		}
	}
}

func TestStripRemovesOnlyTheGatewaysDomains(t *testing.T) {
	from := Client{NameRules: typed.NameRules{StripDomains: []string{"ACME", "acme.example"}}}
	for name, want := range map[string]string{
		`acme\ann`: "ann", "ann@ACME.example": "ann", "ann": "ann", "ann@home@acme.example": "ann@home",
		`OTHER\ann`: `OTHER\ann`, "ann@other.example": "ann@other.example", `ACME\`: `ACME\`, "@acme": "@acme",
	} {
		if got := from.StripDomain(name); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}

func TestStateKeepsTheAddressAndCantBeChanged(t *testing.T) {
	state := signState(strict, attempt{name: "ann", address: "2001:db8::7"}, "abc")
	withoutAddress, _ := strings.CutSuffix(state, ":2001:db8::7")
	for _, c := range []struct {
		answer  attempt
		address string // empty: it is refused
	}{
		{attempt{name: "ann", signIn: state}, "2001:db8::7"},
		{attempt{name: "ann", signIn: state, address: "192.0.2.9"}, "192.0.2.9"},
		{attempt{name: "ben", signIn: state}, ""},
		{attempt{name: "ann", signIn: withoutAddress}, ""},
		{attempt{name: "ann", signIn: withoutAddress + ":10.0.0.1"}, ""},
		{attempt{name: "ann", signIn: signState(strict, attempt{name: "ann"}, "abc") + ":10.0.0.1"}, ""},
	} {
		got := c.answer
		if isOpened := got.openState(strict); isOpened != (c.address != "") || got.address != c.address {
			t.Errorf("%+v: %t, with the address %q", c.answer, isOpened, got.address)
		}
	}
}
