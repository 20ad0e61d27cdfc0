//go:build e2e && interop

package faults

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

const passkeyPortalSettings = `listen = %q
url = %q
company = "ACME"
help = "us"
secret_file = "secret"
enrol_with_password = true
%s`

// The connectors of the last release need not-found for a newcomer and for a new login, and they hash a sign-in's id.
func TestInteropConnectorsOfTheLastReleaseEnrolAndFollowARename(t *testing.T) {
	m := openEarlierRack(t, buildLastRelease)
	earlier := filepath.Join(m.programs, oldProgram)

	address := rig.FreeAddress(t)
	site := "http://" + strings.Replace(address, "127.0.0.1", deskRPID, 1)
	x := m.r.Tenant(t, func(p *wire.Policy) {
		p.OpenEnrolment = false
		p.PasskeyRPID, p.PasskeyOrigins = deskRPID, []string{site}
	})
	syncKey := issueDeskKey(x, "enroller")

	m.upgradeNodes(t)
	x.Policy(func(p *wire.Policy) { p.SecondFactor = "required" })
	old := connectors{x, rig.StartCompany(t, "ann"), earlier}
	old.startConnector("portal", x.Frontend, fmt.Sprintf(passkeyPortalSettings, address, site, old.directory.Table()))

	// A newcomer without an account enrols an app. Its first code is the step-up for a passkey.
	b, key := openSite(t, site), passkeytest.New(passkeytest.ES256, "ann")
	b.submitForm("/", newPasswordForm("ann"))
	b.setUpApp()
	b.readPage(b.client.Get(site))
	b.submitForm("/change", url.Values{"do": {"add-passkey"}})
	b.submitForm("/passkey", url.Values{"passkey": {key.Create(deskRPID, site, b.readChallenge()).JSON()}})
	b.expectText("Your passkey is added")

	old.directory.Rename("ann", "anna")
	config := x.Rack.ClientConfig(t, syncKey, old.directory.Table())
	rig.Shell(t, "", earlier+" connect directory run --config "+config)
	account, err := x.At(0).GetAccount(t.Context(), "ann")
	rig.Check(t, err)
	if account.Person == nil || account.Person.Login != "anna" {
		t.Fatalf("after the rename, the account belongs to %+v", account.Person)
	}

	// She signs in with her new login and the passkey, which is the step-up for another app.
	b = openSite(t, site)
	b.submitForm("/", newPasswordForm("anna"))
	b.submitForm("/step/passkey", url.Values{"passkey": {key.Get(deskRPID, site, b.readChallenge()).JSON()}})
	b.expectText(`id="sign-out"`)
	b.submitForm("/change", url.Values{"do": {"add-app"}})
	b.findText(seedPattern)
}
