package journeys

import (
	"encoding/base64"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestRADIUSStartsOnlyIfSomethingChecksThePassword(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	dir, credentials := t.TempDir(), s.Node.IssueCredentials("tenant/"+site.Tenant+"/verifier/other")
	rig.Write(t, filepath.Join(dir, "secret"), rig.Secret)

	for gateway, starts := range map[string]bool{
		"accepts = ['password_and_code']":                         false,
		"accepts = ['challenge']":                                 false,
		"accepts = ['app_password', 'password_and_code']":         false,
		"accepts = ['challenge']\ngateway_checks_password = true": true,
		"accepts = ['challenge']\n" + s.LDAPTable():               true,
		"accepts = ['app_password']":                              true,
		"accepts = ['code']":                                      true,
	} {
		path := rig.Write(t, filepath.Join(dir, "radius.toml"), fmt.Sprintf("nodes = [%q]\ncredentials = %q\n"+
			"listen = '127.0.0.1:1812'\n[[clients]]\nnetwork = '127.0.0.1/32'\nsecret_file = 'secret'\nservice = 'vpn'\n%s",
			s.Node.Address, credentials, gateway))

		err := connect.RADIUS.Check(path, hclog.NewNullLogger())
		if (err == nil) != starts || (err != nil && !strings.Contains(err.Error(), "gateway_checks_password = true")) {
			t.Errorf("%s: %v", gateway, err)
		}
	}
}

func TestRADIUSTakesTheSecondFieldOfOpenVPN(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

	for _, gateway := range []string{site.VPNGateway, site.WiFiGateway} {
		code := app.NextCode()
		for _, c := range []struct {
			password, response string
			isAccepted         bool
		}{
			{"wrong", code, false},
			{rig.Password, "", false},
			{rig.Password, rig.Other(code), false},
			{rig.Password, code, true},
			{rig.Password, code, false},
		} {
			typed := "SCRV1:" + encode(c.password) + ":" + encode(c.response)
			reply := s.AskRADIUS(site.RADIUSRequest{Gateway: gateway, Name: "ann", Typed: typed})
			if reply.IsAccept() != c.isAccepted {
				t.Errorf("at %s, %+v gets %v", gateway, c, reply)
			}
		}
	}
}

func TestRADIUSKeepsTheAddressThroughAChallenge(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	vpn := []string{"vpn"}
	s.SetRules(
		wire.Rule{Name: "office", Applications: vpn, Networks: []string{"10.0.0.0/8"}},
		wire.Rule{Name: "rest", Applications: vpn, Deny: true},
	)
	beginFrom := func(address string) site.RADIUSReply {
		return s.AskRADIUS(site.RADIUSRequest{Gateway: site.VPNGateway, Name: "ann", Typed: rig.Password, Address: address})
	}

	if reply := beginFrom("10.1.2.3").WithoutAddress().EnterCode(app.NextCode()); !reply.IsAccept() {
		t.Errorf("from the office: %v", reply)
	}
	if beginFrom("192.0.2.7").IsChallenge() || beginFrom("").IsChallenge() {
		t.Error("another address gets a challenge")
	}
	if log := s.ReadLog(connect.RADIUS.Name); !strings.Contains(log, "office might have matched first, but the address is unknown") {
		t.Errorf("the log doesn't name the unknown address:\n%s", log)
	}
}

func TestConnectorsWithoutADirectoryReadNamesAlike(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	const settings = "strip_domains = ['CORP', 'corp.example']\nlower_case = true\n"
	opensLemonLDAP := s.StartLemonLDAP(settings)

	for name, want := range map[string]bool{"Ann@corp.example": true, `corp\ANN`: true, "ann@other.example": false} {
		if got := s.AskPAM(settings, name, app.NextCode()) == "accepted"; got != want {
			t.Errorf("PAM lets %s in: %t", name, got)
		}
		if want && !opensLemonLDAP(name, app.NextCode()) {
			t.Errorf("LemonLDAP::NG refuses %s", name)
		}
	}
}

func TestPAMLogsWhyNoCodeIsRight(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	s.EnrolApp(s.Invite("bob"))
	s.SuspendAccount("bob")

	for name, want := range map[string]string{
		"ann": "the outcome is wrong", "bob": "suspended", "cem": "no such account", "ann@corp.example": "strip_domains",
	} {
		if _, cause := s.AskPAMWithCause("", name, rig.Other(app.NextCode())); !strings.Contains(fmt.Sprint(cause), want) {
			t.Errorf("for %s, the log has %v, want %q", name, cause, want)
		}
	}
}
