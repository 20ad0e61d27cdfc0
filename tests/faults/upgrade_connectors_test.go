//go:build e2e && interop

package faults

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

const applicationTable = `[[oidc.clients]]
id = "wiki"
ask_password = true
secret_file = "secret"
redirect_uris = [%q]
`

// signInToApplication is a user whose application gets an ID token for a code, and another by single sign-on.
func (c connectors) signInToApplication(hasLogout bool) signIn {
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.FormValue("code"))
	}))
	c.tenant.T().Cleanup(application.Close)
	callback := application.URL + "/callback"

	tables := rig.OIDC(c.tenant.T()) + fmt.Sprintf(applicationTable, callback)
	if hasLogout {
		tables += fmt.Sprintf("backchannel_logout_uri = %q\n", application.URL+"/logout")
	}
	p, code := c.addPerson()
	portal := c.startPortal(tables)
	authorise := portal + "/oidc/authorize?" + url.Values{
		"client_id": {"wiki"}, "response_type": {"code"}, "scope": {"openid"}, "redirect_uri": {callback},
		"state": {"a state"}, "nonce": {"a nonce"},
	}.Encode()

	redeemCode := func(b *browser) {
		b.readPage(b.client.PostForm(portal+"/oidc/token", url.Values{
			"grant_type": {"authorization_code"}, "code": {b.page}, "redirect_uri": {callback},
			"client_id": {"wiki"}, "client_secret": {rig.Secret},
		}))
		if !strings.Contains(b.page, `"id_token"`) {
			b.t.Fatalf("the application gets no ID token: %s", b.page)
		}
	}
	return func(t *testing.T, turn int) {
		b := openSite(t, portal)
		b.readPage(b.client.Get(authorise))
		b.submitForm("/oidc/password", url.Values{"user": {p.Account}, "password": {rig.Password}})
		b.submitForm("/step/code", url.Values{"code": {code(turn)}})
		redeemCode(b)

		b.readPage(b.client.Get(authorise))
		redeemCode(b)

		b.readPage(b.client.Get(portal + "/oidc/logout"))
		b.submitForm("/oidc/logout/confirm", url.Values{})
	}
}

// verifyAtAgent is a front-end that leaves all retries to its agent.
func (c connectors) verifyAtAgent() signIn {
	x := c.tenant
	p, code := hotp(x)
	socket := rig.NewAgentSocket(x.T())
	config := x.Rack.ClientConfig(x.T(), x.Frontend, fmt.Sprintf("socket = %q", socket))
	rig.Start(x.T(), c.program, "connect", "agent", "--config", config).Await("listening")

	return func(t *testing.T, turn int) {
		answer, err := socket.Verify(rig.Attempt{Account: p.Account, Code: code(turn)})
		if err != nil || answer.Outcome != wire.Accepted {
			t.Fatalf("code %d: %+v, %v", turn, answer, err)
		}
	}
}

// answerPAM runs the command behind the PAM module.
func (c connectors) answerPAM() signIn {
	p, code := c.addPerson()
	config := c.tenant.Rack.ClientConfig(c.tenant.T(), c.tenant.Frontend, c.directory.Table())
	command := fmt.Sprintf("%q connect pam --client-config %q --account %q", c.program, config, p.Account)

	return func(t *testing.T, turn int) {
		if said := rig.Shell(t, ".", command+" <<<"+code(turn)); !strings.Contains(said, "accepted") {
			t.Fatalf("code %d: %s", turn, said)
		}
	}
}

// verifyAsPlugin is a privacyIDEA plugin whose host has checked the password.
func (c connectors) verifyAsPlugin() signIn {
	p, code := c.addPerson()
	address := c.startConnector("privacyidea", c.tenant.Frontend, fmt.Sprintf(`listen = "127.0.0.1:0"
%s[[clients]]
networks = ["127.0.0.1/32"]
secret_file = "secret"
service = "plugin"`, c.directory.Table()))
	check := "http://" + address + "/" + rig.Secret + "/validate/check"

	return func(t *testing.T, turn int) {
		plugin := &browser{t: t}
		plugin.readPage(http.PostForm(check, url.Values{"user": {p.Account}, "pass": {""}}))
		_, transaction, _ := strings.Cut(plugin.page, `"transaction_id":"`)
		transaction, _, _ = strings.Cut(transaction, `"`)

		answer := url.Values{"user": {p.Account}, "pass": {code(turn)}, "transaction_id": {transaction}}
		plugin.readPage(http.PostForm(check, answer))
		if !strings.Contains(plugin.page, `"ACCEPT"`) {
			t.Fatalf("code %d: %s", turn, plugin.page)
		}
	}
}

// followLog verifies a code, and waits until the SIEM has its entry.
func (c connectors) followLog() signIn {
	x := c.tenant
	name := "siem-" + strings.ToLower(rand.Text()[:8])
	key, err := x.Rack.IssueClient(rig.Deadline(x.T(), rig.Patience), firmwaresim.Auditor, "", name)
	rig.Check(x.T(), err)
	path := filepath.Join(x.T().TempDir(), "events")
	config := x.Rack.ClientConfig(x.T(), key, fmt.Sprintf("file = %q", path))
	siem := rig.Start(x.T(), c.program, "connect", "siem", "--config", config)

	p, code := hotp(x)
	everywhere := x.Client(x.T())
	return func(t *testing.T, turn int) {
		answer, err := everywhere.Verify(t.Context(), p.Account, wire.Verification{Code: secret(code(turn))})
		rig.Check(t, err)
		event := fmt.Sprintf(`"index":%d,`, answer.Entry)
		rig.Eventually(t, func(context.Context) error {
			if events, _ := os.ReadFile(path); !strings.Contains(string(events), event) {
				return fmt.Errorf("the SIEM lacks entry %d:\n%s", answer.Entry, siem.Said())
			}
			return nil
		})
	}
}
