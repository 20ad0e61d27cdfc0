//go:build e2e

package e2e

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"layeh.com/radius"
	"layeh.com/radius/rfc2865"
	"layeh.com/radius/rfc2869"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// `make interop` tests with the real gateways, and with the real PAM.

const (
	anyPort  = "127.0.0.1:0"
	loopback = "[[clients]]\nnetwork = \"127.0.0.1/32\"\nsecret_file = \"secret\"\nservice = \"vpn\"\n"
	signed   = "Message-Authenticator = 0x00"
	warning  = "nobody is known to check the password"
)

func login(name, typed string) string {
	return fmt.Sprintf("User-Name = %q, User-Password = %q", name, typed)
}

func contains(t *testing.T, what, got string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(got, want) {
			t.Errorf("%s: %q lacks %q", what, got, want)
		}
	}
}

func fullWidth(code string) string {
	return strings.Map(func(r rune) rune { return r - '0' + '０' }, code)
}

// unsignedRequest has no Message-Authenticator. Newer versions of radclient add one to each request.
func unsignedRequest(t *testing.T, name, typed string) *radius.Packet {
	t.Helper()
	request := radius.New(radius.CodeAccessRequest, []byte(rig.Secret))
	rig.Check(t, rfc2865.UserName_SetString(request, name))
	rig.Check(t, rfc2865.UserPassword_SetString(request, typed))
	return request
}

func TestAnOlderGatewayIsAnsweredOnceItIsExempt(t *testing.T) {
	x := tenant(t)
	ann := x.Person()
	code := rig.Oathtool(t, ann.Import(), "--totp")
	strict := x.Radius(anyPort, loopback+`accepts = ["code"]`)
	gateway, err := net.Dial("udp", strict.Server)
	rig.Check(t, err)
	defer gateway.Close()
	packet, err := unsignedRequest(t, ann.Account, code).Encode()
	rig.Check(t, err)
	_, err = gateway.Write(packet)
	rig.Check(t, err)
	strict.Await(`from 127.0.0.1, without Message-Authenticator \(see require_message_authenticator\)`)
	rig.Check(t, gateway.SetReadDeadline(time.Now().Add(100*time.Millisecond)))
	if n, err := gateway.Read(packet); err == nil {
		t.Errorf("a request without Message-Authenticator got the answer %x", packet[:n])
	}
	contains(t, "the log", strict.Said(), warning)

	exempt := x.Radius(anyPort, `listen_accounting = "127.0.0.1:0"`+"\n"+loopback+`accepts = ["code"]
require_message_authenticator = false
acknowledge_accounting = true
gateway_checks_password = true`)
	for _, c := range []struct{ typed, want string }{{code[:3] + "-" + code[3:] + " ", accept}, {code, reject}} {
		answer, err := radius.Exchange(rig.Deadline(t, rig.Patience), unsignedRequest(t, ann.Account, c.typed), exempt.Server)
		rig.Check(t, err)
		if answer.Code.String() != c.want || rfc2869.MessageAuthenticator_Get(answer) == nil {
			t.Errorf("%q: %v with %v, want %s with a Message-Authenticator", c.typed, answer.Code, answer.Attributes, c.want)
		}
	}
	contains(t, "accounting", exempt.Send("acct", "Acct-Status-Type = Start"), "Accounting-Response")
	exempt.Server = exempt.Await(`(?s)listening.*listening: address="?([0-9.:]+)"?\n`)
	contains(t, "accounting on its own port", exempt.Send("acct", "Acct-Status-Type = Stop"), "Accounting-Response")
	if strings.Contains(exempt.Said(), warning) {
		t.Error("it warns of a gateway that checks the password")
	}
}

func TestAWrongPasswordGetsNobodyInAndCostsNothing(t *testing.T) {
	x := tenant(t)
	directory := rig.StartDirectory(t, "ann", "ben")
	ann, ben := x.Named("ann"), x.Named("ben")
	leaver, appPasswords := x.Named("leaver"), map[string]string{}
	for _, p := range []rig.Person{ben, leaver} {
		appPasswords[p.Account] = p.Add(0, wire.NewCredential{AppPassword: &wire.AppPassword{}}).Issued.Password.Reveal()
	}
	annsCode, bensCode := rig.Oathtool(t, ann.Import(), "--totp"), rig.Oathtool(t, ben.Import(), "--totp")
	const groups = `
class = "staff"
filter_id = "office"
groups = [{ dn = "cn=sales,dc=acme,dc=example", class = "sales", restricts = false }, { dn = "CN=admins, OU=Groups, DC=acme, DC=example", class = "admins" }]`
	asking := x.Radius(anyPort, directory.Table()+loopback+`accepts = ["challenge"]`+groups)
	oneField := x.Radius(anyPort, directory.Table()+loopback+`accepts = ["password_and_code", "app_password"]`+groups)

	contains(t, "any password", asking.Send("auth", login("ann", "any password"), signed), reject)
	contains(t, "any password and the code", oneField.Send("auth", login("ben", "x"+bensCode), signed), reject)
	for _, p := range []rig.Person{ann, ben} {
		if a := p.Read(0); a.Failures != 0 || len(a.SignIns) != 0 {
			t.Errorf("after a wrong password: %+v", a)
		}
	}
	contains(t, "the log", asking.Said(), "the directory refuses the password")

	// Neither the id of a sign-in nor the State of another person stands for the password.
	_, bensState := asking.Ask("ben", rig.Password)
	for _, state := range []string{bensState, fmt.Sprintf("0x%x", "strongroom:"+ann.Begin(0, wire.NewSignIn{Purpose: wire.PurposeLegacy}).ID)} {
		contains(t, "another State", asking.Send("auth", login("ann", annsCode), "State = "+state, signed), reject)
	}

	_, state := asking.Ask("Ann@mail.example", rig.Password)
	contains(t, "an admin", asking.Send("auth", login("Ann@mail.example", fullWidth(annsCode)), "State = "+state, signed),
		accept, fmt.Sprintf("Class = 0x%x", "admins"), `Filter-Id = "office"`)
	typed := login("ben", rig.Password+bensCode[:3]+" "+bensCode[3:])
	contains(t, "one field", oneField.Send("auth", typed, signed), accept, fmt.Sprintf("Class = 0x%x", "staff"))
	if again := oneField.Send("auth", typed, signed); !strings.Contains(again, reject) || strings.Contains(again, "Class") {
		t.Errorf("the same again: %s", again)
	}

	for name, want := range map[string]string{ben.Account: accept, leaver.Account: reject} {
		contains(t, "the app password of "+name, oneField.Send("auth", login(name, appPasswords[name]), signed), want)
	}

	directory.Stop()
	rig.Shell(t, "", fmt.Sprintf("! echo '%s, %s' | radclient -x -r 1 -t 0.2 %s auth %s | grep Received", login("ann", rig.Password), signed, asking.Server, rig.Secret))
	asking.Await("the directory could not be asked")
	for _, hidden := range []string{warning, rig.Password, rig.SearcherPassword, "mail.example", "leaver"} {
		if strings.Contains(asking.Said()+oneField.Said(), hidden) {
			t.Errorf("the log has %q", hidden)
		}
	}
}

func TestNamesAreStrippedAndTheLogHasTheTrueReason(t *testing.T) {
	x := tenant(t)
	password := x.Named("ann").Add(0, wire.NewCredential{AppPassword: &wire.AppPassword{}}).Issued.Password.Reveal()
	x.Named("new")
	x.Named("leaver")
	_, err := x.At(0).PutSuspension(t.Context(), "leaver", wire.AccountSuspension{Suspended: true})
	rig.Check(t, err)
	exact := x.Radius(anyPort, loopback+`accepts = ["code", "app_password"]`)
	for _, c := range []struct{ request, why string }{
		{login(`ACME\ann`, password), "no such account; the name has a domain"},
		{login("Ann", password), "no such account; the name has capitals"},
		{login("nobody", "123456"), `no such account"`},
		{login("new", "123456"), "the account has no credential"},
		{login("leaver", "123456"), "the account is suspended"},
		{login("ann", "aaaa-aaaa-aaaa-aaaa"), "why=wrong"},
		{`User-Name = "ann", CHAP-Password = "123456"`, `"CHAP can't work`},
		{`User-Name = "ann", MS-CHAP-Password = "123456"`, `"MS-CHAP can't work`},
		{`User-Name = "ann", EAP-Message = 0x0201000801616e6e`, "EAP needs a proxy"},
	} {
		before := len(exact.Said())
		if got := exact.Send("auth", c.request, signed); !strings.Contains(got, reject) || !strings.Contains(got, `Reply-Message = "Type `) {
			t.Errorf("%s: %s", c.why, got)
		}
		contains(t, "the log", exact.Said()[before:], c.why, "gateway=127.0.0.1")
	}

	stripping := x.Radius(anyPort, loopback+`accepts = ["app_password"]
strip_domains = ["ACME", "acme.example"]
lower_case = true`)
	for name, want := range map[string]string{"Ann": accept, `ACME\ann`: accept, "ANN@Acme.example": accept, "ann@other.example": reject} {
		contains(t, name, stripping.Send("auth", login(name, password), signed), want)
	}
}

func TestTheProgramForPAMServesMailAndSaysWhetherWaitingHelps(t *testing.T) {
	x := tenant(t)
	ann := x.Person()
	password := ann.Add(0, wire.NewCredential{AppPassword: &wire.AppPassword{Service: "imap", Network: "192.0.2.0/24"}}).Issued.Password.Reveal()
	code := rig.Oathtool(t, ann.Import(), "--totp")
	for _, c := range []struct{ typed, flags, want string }{
		{password, "--accepts app_password --service imap --address 192.0.2.7", "code?\naccepted\n"},
		{password, "--accepts app_password --service sudo --address 192.0.2.7", "code?\nrefused\n"},
		{password, "--service imap --address 192.0.2.7", "code?\nrefused\n"},
		{code, "--accepts app_password", "code?\nrefused\n"},
		{"hörse" + code, "--split 6", "code?\npassword 6\n"},
		{fullWidth(code) + " ", "--accepts code,app_password", "code?\naccepted\n"},
	} {
		arguments := append([]string{"connect", "pam", "--account", ann.Account}, strings.Fields(c.flags)...)
		if got, err := x.Rack.RunAs(rig.Deadline(t, rig.Patience), x.Frontend, c.typed, arguments...); got != c.want {
			t.Errorf("%s: %q, %v, want %q", c.flags, got, err, c.want)
		}
	}

	auditor, err := x.Rack.IssueClient(rig.Deadline(t, rig.Patience), "auditor", "", "not-a-verifier")
	rig.Check(t, err)
	for flags, want := range map[string]string{
		"--client-config " + x.Rack.ClientConfig(t, auditor, ""):                             "",
		"--timeout 100ms --credentials " + x.Frontend.Dir + " --nodes " + rig.FreeAddress(t): "unavailable\n",
	} {
		if got := rig.Shell(t, "", "! "+rig.Binary(t)+" connect pam --account ann 2>/dev/null "+flags); got != want {
			t.Errorf("%s: %q, want %q", flags, got, want)
		}
	}
}

func TestAPortalTakesACodeWithASpace(t *testing.T) {
	x := tenant(t)
	url := "http://portal:" + rig.Secret + "@" + x.Connect("lemonldap", "secret_file = \"secret\"\nservice = \"portal\"")
	ann := x.Person()
	code := rig.Oathtool(t, ann.Import(), "--totp")
	for _, path := range []string{"/begin", "/verify"} {
		got := rig.Shell(t, "", fmt.Sprintf(`curl -sS --noproxy '*' --json '{"user":%q,"code":"%s %s "}' %s`, ann.Account, code[:3], fullWidth(code[3:]), url+path))
		contains(t, path, got, `{"result":true}`)
	}
}

func TestBackupCodesWorkOnceWhereverCodesDo(t *testing.T) {
	x := tenant(t)
	ann := x.Named("ann")
	codes := strings.Fields(ann.Proved(ann.Device()).Add(0, wire.NewCredential{BackupCodes: true}).Issued.BackupCodes.Reveal())
	oneField := x.Radius(anyPort, rig.StartDirectory(t, "ann").Table()+loopback+`accepts = ["password_and_code", "app_password"]`)
	for _, c := range []struct{ password, want string }{{"wrong", reject}, {rig.Password, accept}, {rig.Password, reject}} {
		contains(t, "after a comma", oneField.Send("auth", login("ann", c.password+","+codes[0]), signed), c.want)
	}
	asking := x.Gateway("challenge")
	_, state := asking.Ask("ann", rig.Password)
	if got, _ := asking.Ask("ann", strings.ToLower(codes[1]), "State = "+state); got != accept {
		t.Errorf("after a challenge: %s", got)
	}
	if got, err := x.Rack.RunAs(rig.Deadline(t, rig.Patience), x.Frontend, codes[2], "connect", "pam", "--account", "ann"); got != "code?\naccepted\n" {
		t.Errorf("PAM: %q, %v", got, err)
	}
}
