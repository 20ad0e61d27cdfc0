//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

const (
	radiusSettings = `listen = "127.0.0.1:0"
[[clients]]
network = "127.0.0.1/32"
secret_file = "secret"
service = "vpn"
accepts = ["code"]`
	portalSettings = "listen = \"127.0.0.1:0\"\nsecret_file = \"secret\"\nservice = \"portal\""
)

func issue(t *testing.T, x *rig.Tenant, role string) firmwaresim.Credentials {
	c, err := x.Rack.IssueClient(t.Context(), role, x.Name, "connector")
	rig.Check(t, err)
	return c
}

func suspend(t *testing.T, x *rig.Tenant, s wire.Suspension) {
	rig.Check(t, x.Rack.Approved(t.Context())(x.Rack.Operator.Suspend(t.Context(), s)))
}

func verifierOf(x *rig.Tenant) string {
	return "spiffe://" + x.Rack.TrustDomain() + "/tenant/" + x.Name + "/verifier/connector"
}

func begin(t *testing.T, portal rig.Connector, account string) (status int) {
	answer, err := http.Post("http://portal:"+rig.Secret+"@"+portal.Address()+"/begin", "", strings.NewReader(fmt.Sprintf(`{"user":%q}`, account)))
	rig.Check(t, err)
	rig.Check(t, answer.Body.Close())
	return answer.StatusCode
}

func requests(connector, outcome string, n int) string {
	return fmt.Sprintf("strongroom_connector_requests_total{connector=%q,outcome=%q} %d", connector, outcome, n)
}

// A gateway takes Access-Reject as final (RFC 2865, Section 2), and would never ask its second server.
func TestARefusedConnectorRejectsNobodyAndIsNotReady(t *testing.T) {
	t.Parallel()
	for name, refused := range map[string]func(*testing.T, *rig.Tenant) firmwaresim.Credentials{
		"suspended": func(t *testing.T, x *rig.Tenant) firmwaresim.Credentials {
			defer suspend(t, x, wire.Suspension{Client: verifierOf(x)})
			return issue(t, x, "verifier")
		},
		"its tenant is suspended": func(t *testing.T, x *rig.Tenant) firmwaresim.Credentials {
			defer suspend(t, x, wire.Suspension{Tenant: x.Name})
			return issue(t, x, "verifier")
		},
		"unknown": func(t *testing.T, x *rig.Tenant) firmwaresim.Credentials {
			folder := client.Folder(t.TempDir())
			_, err := folder.NewKey()
			rig.Check(t, err)
			authority, err := os.ReadFile(x.Frontend.AuthorityFile())
			rig.Check(t, err)
			rig.Check(t, folder.Finish("stranger", authority))
			return firmwaresim.Credentials{Dir: string(folder)}
		},
		"an enroller": func(t *testing.T, x *rig.Tenant) firmwaresim.Credentials { return issue(t, x, "enroller") },
	} {
		t.Run(name, func(t *testing.T) {
			x := tenant(t)
			credentials := refused(t, x)
			radius, portal := x.Rack.Connector(t, "radius", credentials, radiusSettings), x.Rack.Connector(t, "lemonldap", credentials, portalSettings)
			radius.Shows("/readyz", "not ready: key")
			portal.Shows("/metrics", `strongroom_connector_ready{check="key",connector="lemonldap"} 0`)

			// The log and the metric show that the server has given up, so that no answer is still to come.
			if got := radius.Gateway().Try("status", 0.2); got != "none" {
				t.Errorf("Status-Server: %s", got)
			}
			radius.Await("got no answer.*the cluster refuses this server")
			if got := radius.Gateway().Try("auth", 0.2, `User-Name = "ann"`, `User-Password = "123456"`); got != "none" {
				t.Errorf("Access-Request: %s", got)
			}
			radius.Shows("/metrics", requests("radius", "failed", 1))
			if got := begin(t, portal, "ann"); got != http.StatusServiceUnavailable {
				t.Errorf("the portal gets status %d", got)
			}
			portal.Shows("/metrics", requests("lemonldap", "failed", 1))
		})
	}
}

func TestAConnectorIsReadyAgainWhenItIsLetIn(t *testing.T) {
	x := tenant(t)
	credentials, alice := issue(t, x, "verifier"), x.Person()
	seed := alice.Import()
	suspend(t, x, wire.Suspension{Client: verifierOf(x)})
	radius, portal := x.Rack.Connector(t, "radius", credentials, radiusSettings), x.Rack.Connector(t, "lemonldap", credentials, portalSettings)
	radius.Shows("/readyz", "not ready: key")
	suspend(t, x, wire.Suspension{Client: verifierOf(x), Reopen: true})
	radius.Shows("/readyz", "ready")
	radius.Await(`(?s)not ready: check=key.*suspended this client.*ready again`)
	if got := radius.Gateway().Try("status", 20); got != accept {
		t.Errorf("Status-Server: %s", got)
	}
	code := rig.Oathtool(t, seed, "--totp")
	for _, want := range []string{accept, reject} {
		if got, _ := radius.Gateway().Ask(alice.Account, code); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	radius.Shows("/metrics", requests("radius", "done", 2))

	// A suspended person is no fault of the connector.
	_, err := x.At(0).PutSuspension(t.Context(), alice.Account, wire.AccountSuspension{Suspended: true})
	rig.Check(t, err)
	if got := begin(t, portal, alice.Account); got != http.StatusOK {
		t.Errorf("the portal gets status %d", got)
	}
	portal.Shows("/metrics", requests("lemonldap", "done", 1))

	// The check takes no port from the connector that runs.
	if out, err := x.Rack.Run(t.Context(), "", "connect", "radius", "check", "--config", radius.Config); err != nil || !strings.Contains(out, "yes") {
		t.Errorf("check: %s, %v", out, err)
	}
}

// Only the node's clock is ahead. So no timer of the clients is due, and only the refusal can make them renew their keys.
func TestExpiredKeysHealAtTheFirstRequest(t *testing.T) {
	t.Parallel()
	r, ctx := rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Nodes: 1}), rig.Deadline(t, 3*rig.Patience)
	x := r.Tenant(t)
	alice, connector := x.Person(), issue(t, x, "verifier")
	// The module takes no TOTP code of another time than that of the machine.
	password := alice.Add(0, wire.NewCredential{AppPassword: &wire.AppPassword{Service: "vpn"}}).Issued.Password.Reveal()
	pam, err := r.IssueClient(ctx, "verifier", x.Name, "pam")
	rig.Check(t, err)
	auditor, err := r.IssueClient(ctx, firmwaresim.Auditor, "", "ada")
	rig.Check(t, err)
	rig.Check(t, r.Chassis[0].PowerOff())
	r.Chassis[0].SetEnv("STRONGROOM_AHEAD=192h")
	rig.Check(t, r.Chassis[0].PowerOn(ctx))
	rig.Check(t, r.Chassis[0].AwaitReady(ctx))

	said, err := r.RunAs(ctx, auditor, "", "cluster", "status", "--output", "json")
	if err == nil || strings.Contains(said, "/auditor/ada") || !strings.Contains(said, "/verifier/pam: it is rejected") {
		t.Errorf("the auditor's status: %s, %v", said, err)
	}
	said, err = r.RunAs(ctx, pam, password, "connect", "pam", "--account", alice.Account, "--accepts", "app_password", "--service", "vpn")
	if said != "code?\naccepted\n" {
		t.Errorf("PAM: %q, %v", said, err)
	}
	radius := r.Connector(t, "radius", connector, strings.Replace(radiusSettings, `"code"`, `"app_password"`, 1))
	if got, _ := radius.Gateway().Ask(alice.Account, password); got != accept {
		t.Errorf("RADIUS: %s", got)
	}
}

func TestTheConnectorOfASIEMIsNotReadyWhileEventsWait(t *testing.T) {
	t.Parallel()
	r := rig.Power(t)
	credentials, err := r.IssueClient(t.Context(), firmwaresim.Auditor, "", "waiting")
	rig.Check(t, err)
	folder := filepath.Join(t.TempDir(), "absent")
	siem := r.Connector(t, "siem", credentials, fmt.Sprintf("file = %q", folder+"/events.json"))
	siem.Shows("/readyz", "not ready: siem")
	rig.Check(t, os.Mkdir(folder, 0o700))
	siem.Shows("/readyz", "ready")
}
