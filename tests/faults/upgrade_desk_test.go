//go:build e2e && interop

package faults

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

const deskRPID, deskPortalURL = "localhost", "http://localhost:1"

const deskSettings = `listen = %q
url = %q
portal_url = "` + deskPortalURL + `"
verifier_credentials = %q
staff_group = %q
company = "ACME"
help = "us"
secret_file = "secret"
%s`

// suspendAtDesk is a member of staff who signs in with a passkey, suspends a new account, and signs out. The desk has a tenant of its
// own, because it needs a managed one.
func (c connectors) suspendAtDesk() signIn {
	address := rig.FreeAddress(c.tenant.T())
	site := "http://" + strings.Replace(address, "127.0.0.1", deskRPID, 1)
	x := c.tenant.Rack.Tenant(c.tenant.T(), func(p *wire.Policy) {
		p.Managed, p.PasskeyRPID, p.PasskeyOrigins, p.OfficerOrigins = true, deskRPID, []string{deskPortalURL}, []string{site}
	})
	staff, everywhere := x.Person(), x.Client(x.T())
	passkey := enrolPasskey(staff)
	c.directory.Add(staff.Account)
	group, verifierKey := c.directory.AddGroup(x.Name, staff.Account), issueDeskKey(x, firmwaresim.Verifier)
	settings := fmt.Sprintf(deskSettings, address, site, verifierKey.Dir, group, c.directory.Table())
	c.startConnector("helpdesk", issueDeskKey(x, firmwaresim.Helpdesk), settings)

	return func(t *testing.T, turn int) {
		caller := fmt.Sprint("caller", turn)
		_, err := everywhere.PutAccount(t.Context(), caller, wire.NewAccount{})
		rig.Check(t, err)

		b := openSite(t, site)
		b.submitForm("/sign-in", url.Values{"user": {staff.Account}, "password": {rig.Password}})
		b.submitForm("/sign-in/passkey", url.Values{"passkey": {passkey.Get(deskRPID, site, b.readChallenge()).JSON()}})
		if !b.isSignedIn() {
			t.Fatalf("turn %d isn't signed in: %s", turn, b.page)
		}

		b.readPage(b.client.Get(site + "/acts/suspend-account?account=" + caller))
		b.submitForm("/acts/suspend-account", url.Values{})
		b.readPage(b.client.Get(site + "/person?account=" + caller))
		if !strings.Contains(b.page, "It has been closed since") {
			t.Fatalf("%s isn't suspended: %s", caller, b.page)
		}
		b.submitForm("/sign-out", url.Values{})
	}
}

func issueDeskKey(x *rig.Tenant, role string) firmwaresim.Credentials {
	key, err := x.Rack.IssueClient(rig.Deadline(x.T(), rig.Patience), role, x.Name, "desk")
	rig.Check(x.T(), err)
	return key
}

// enrolPasskey gives an account its first credential.
func enrolPasskey(p rig.Person) *passkeytest.Key {
	key, passkeys := passkeytest.New(passkeytest.ES256, p.Account), &client.Passkeys{Client: p.At(0)}
	_, attempt, err := passkeys.Begin(p.Context(), p.Account, wire.NewSignIn{Purpose: wire.PurposeChange})
	rig.Check(p.T(), err)
	response := key.Create(deskRPID, deskPortalURL, attempt.Challenge).JSON()
	p.Add(0, wire.NewCredential{Passkey: &wire.NewPasskey{SignIn: attempt.SignIn, Response: response}})
	return key
}

var passkeyOptionsPattern = regexp.MustCompile(`data-passkey="([^"]*)"`)

// readChallenge returns what the page asks a passkey to sign.
func (b *browser) readChallenge() []byte {
	b.t.Helper()
	found := passkeyOptionsPattern.FindStringSubmatch(b.page)
	if found == nil {
		b.t.Fatalf("the page asks for no passkey: %s", b.page)
	}
	var options struct{ Challenge string }
	rig.Check(b.t, json.Unmarshal([]byte(html.UnescapeString(found[1])), &options))
	challenge, err := base64.RawURLEncoding.DecodeString(options.Challenge)
	rig.Check(b.t, err)
	return challenge
}
