//go:build e2e && !race

package tests

import (
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/network"

	"strongroom.internal/tests/rig"
)

// awkwardPhone has a clock that is five minutes fast, and passkeys that show their PRF only when they are used.
const awkwardPhone = `
	const now = Date.now;
	Date.now = () => now() + 5 * 60_000;
	if (isSecureContext) {
		const getResults = PublicKeyCredential.prototype.getClientExtensionResults;
		PublicKeyCredential.prototype.getClientExtensionResults = function () {
			return this.response.attestationObject ? {} : getResults.call(this);
		};
		navigator.storage.persist = async () => void (window.askedToPersist = "asked");
	}`

func TestAppWorksOnAnAwkwardPhone(t *testing.T) {
	t.Parallel()
	c, s := startChromium(t, "en"), startSite(t, siteConfig{policy: allowRecovery})
	phone, safari := c.newWindow(), c.newWindow()
	phone.becomeInstalledApp()
	phone.runOnEachPage(awkwardPhone)
	phone.open(strings.Replace(s.invite("ann"), "/invitation#", "/key/#", 1))
	phone.awaitElement("#lock:checked")
	phone.click("#set-up")
	phone.click("#saved")
	phone.awaitScript(`(navigator.serviceWorker.controller && window.askedToPersist) ?? ""`)

	phone.run(network.Enable(), network.EmulateNetworkConditions(true, 0, -1, -1))
	phone.open(s.portalURL + "/key/")
	phone.see("awkward-offline", "No connection")
	phone.click("#get-code")
	s.signInWithCode("ann", strings.Join(strings.Fields(phone.read("#digits")), ""))
	phone.run(network.EmulateNetworkConditions(false, 0, -1, -1))

	safari.run(emulation.SetUserAgentOverride(iPhoneAgent))
	safari.open(s.portalURL)
	safari.leave(`location.assign("/key/#password")`)
	safari.see("open-installed", "Open the app from your Home Screen")
	safari.click("#back")
	safari.fill("#user", "ann")
	safari.fill("#password", rig.Password)
	safari.click("#sign-in")
	safari.awaitElement("#enter")
	phone.open(s.portalURL + "/key/")
	phone.see("no-place", "Place Unknown")

	s.newBrowser().get("/recovery").submit("/recovery/start", fields{"user": "ann", "password": rig.Password})
	phone.awaitElement("#recovery ~ * [id^=request-]")
	s.clock.advance(11 * time.Minute)
	safari.see("expired", "This sign-in is over")
}
