//go:build e2e && !race

package browser

import (
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"

	"strongroom.internal/appliance/tests/internal/chromium"
	"strongroom.internal/appliance/tests/internal/site"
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
	c, s := chromium.Start(t, "en"), site.Start(t, site.Config{Policy: site.AllowRecovery})
	phone, safari := c.NewWindow(), c.NewWindow()
	phone.BecomeInstalledApp()
	phone.RunOnEachPage(awkwardPhone)
	phone.Open(strings.Replace(s.Invite("ann"), "/invitation#", "/key/#", 1))
	phone.AwaitElement("#lock:checked")
	phone.Click("#set-up")
	phone.Click("#saved")
	phone.AwaitScript(`(navigator.serviceWorker.controller && window.askedToPersist) ?? ""`)

	phone.SetOffline(true)
	phone.Open(s.PortalURL + "/key/")
	phone.See("awkward-offline", "No connection")
	phone.Click("#get-code")
	s.SignInWithCode("ann", strings.Join(strings.Fields(phone.Read("#digits")), ""))
	phone.SetOffline(false)

	safari.Call(emulation.SetUserAgentOverride, emulation.SetUserAgentOverrideParams{UserAgent: chromium.IPhoneAgent})
	safari.Open(s.PortalURL)
	safari.Leave(`location.assign("/key/#password")`)
	safari.See("open-installed", "Open the app from your Home Screen")
	safari.Click("#back")
	safari.Fill("#user", "ann")
	safari.Fill("#password", rig.Password)
	safari.Click("#sign-in")
	safari.AwaitElement("#enter")
	phone.Open(s.PortalURL + "/key/")
	phone.See("no-place", "Place Unknown")

	s.NewBrowser().Get("/recovery").Submit("/recovery/start", site.Fields{"user": "ann", "password": rig.Password})
	phone.AwaitElement("#recovery ~ * [id^=request-]")
	s.Clock.Advance(11 * time.Minute)
	safari.See("expired", "This sign-in is over")
}
