package tests

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

func TestWaitingPageNamesTheServiceAndShowsADenial(t *testing.T) {
	t.Parallel()
	s, phone := startSiteWithDevice(t)
	prompt := s.newBrowser().openPrompt("ann").requireText("Choose Allow")
	request := s.findNewestSignIn("ann", time.Time{})
	if request.Service != "wiki.acme.example" {
		t.Errorf("the device shows the service %q", request.Service)
	}
	phone.deny(request)

	form, _ := prompt.findForm("/step/ended", nil)
	question := url.Values{"csrf": form.hidden["csrf"], "awaited": {readAttribute(prompt.html, "data-awaited")}}
	if answer := prompt.browser.post("/step/state", question).html; answer != `{"state":"denied"}` {
		t.Errorf("the page's script is told %s", answer)
	}
	withScript := prompt.submit("/step/ended", nil).requireText("This sign-in was not allowed")
	prompt.enterCode(phone.offline.nextCode()).requireText("This sign-in was not allowed")
	if answer := withScript.submit("/step/back", nil).readRedirect(); answer.Get("error") != "access_denied" {
		t.Errorf("the client is told %v", answer)
	}

	for range 2 {
		s.newBrowser().enterPassword("ann").requireText("Choose Allow")
		phone.deny(s.findNewestSignIn("ann", time.Time{}))
	}
	quiet := s.newBrowser().enterPassword("ann").requireText("weren’t asked")
	phone.setPush(false)
	unreachable := s.newBrowser().enterPassword("ann").requireText("Open the app on your trusted device, allow the request")
	if quiet.shows("Choose Allow") || unreachable.shows("Choose Allow") {
		t.Errorf("no device was asked: %v; %v", quiet, unreachable)
	}
}

func TestMyAccountDescribesADeviceAndReportsItLost(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	phone := s.inviteOwnApp("ann", false)
	b := s.signInWithCode("ann", phone.offline.nextCode())
	b.get("/").requireText("<b>Phone</b>").requireText("Model Pixel 9 System Web app, Android 16").requireText("Shows codes Yes Notifications Off")
	b.changeAccount(fields{"do": "erased", "id": phone.id}).requireText("only second factor")

	authenticator := b.changeAccount(fields{"do": "add-app"})
	authenticator.enterFirstCode(authenticator.scanSeed())
	b.changeAccount(fields{"do": "lost", "id": phone.id}).requireText("It is reported lost").requireText("Reported")
	phone.browser.enterPassword("ann").requireName("step").enterCode(phone.offline.nextCode()).requireText("That code is not right")
	b.changeAccount(fields{"do": "erased", "id": phone.id}).requireText("It is reported erased")
	if !slices.ContainsFunc(s.readAccount("ann").Credentials, func(k wire.Credential) bool { return k.ID == phone.id && k.State == wire.StateErased }) {
		t.Error("the cluster doesn't list the device as erased")
	}
}

func TestOwnDeviceNeedsNoCodeUntilItSignsOut(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	phone, other := s.inviteOwnApp("ann", false), s.inviteOwnApp("bob", false)
	asked := phone.browser.enterPassword("ann").requireName("device-step")
	if open := s.readAccount("ann").SignIns; len(open) > 0 {
		t.Errorf("devices are asked about %+v", open)
	}
	signed := phone.signDeviceStep(asked)
	asked.submit("/step/device", signed).requireName("account")
	phone.browser.changeAccount(fields{"do": "add-backup-codes"}).requireText("Confirm that it’s you")
	asked.submit("/step/device", signed).requireText("This sign-in is over")

	phone.browser.restart()
	phone.browser.enterPassword("ann").submit("/step/device", signed).requireName("step")
	other.signIfAsked(phone.browser.enterPassword("ann")).requireName("step")
	phone.browser.enterPassword("ann").submit("/step/device", nil).enterCode(phone.offline.nextCode()).requireName("account")
	phone.browser.restart()
	phone.browser.enterPassword("bob").requireName("step")

	code := phone.signIfAsked(phone.browser.openPrompt("ann")).readRedirect().Get("code")
	if token := s.redeemCode(code); token == nil || token.Method != "device" || !slices.Equal(token.AMR, []string{"swk"}) {
		t.Errorf("the ID token is %+v", token)
	}

	s.signInWithCode("ann", phone.offline.nextCode()).addPhone(annsNumber)
	asked = phone.browser.enterPassword("ann")
	s.requireProblem(phone.callSigned("sign-out", object{}), "")
	phone.signIfAsked(asked).requireText("This sign-in is over")
	phone.browser.enterPassword("ann").requireName("step")
}

func TestOwnDeviceCountsOnlyWhereATrustedBrowserDoes(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	phone := s.inviteOwnApp("ann", true)
	for _, demand := range []fields{{"prompt": "login"}, {"max_age": "60"}, {"claims": `{"id_token":{"amr":{"essential":true,"values":["otp"]}}}`}} {
		phone.browser.openPrompt("ann", demand).requireName("step")
	}
	usual := s.policy
	for name, tighten := range map[string]func(*wire.Policy){
		"no_browser_trust": func(p *wire.Policy) { p.NoBrowserTrust = true },
		"no_web_devices":   func(p *wire.Policy) { p.NoWebDevices = true },
		"passkey_required": func(p *wire.Policy) { p.PasskeyRequired = true },
	} {
		shownBefore := phone.browser.openPrompt("ann").requireName("device-step")
		s.changePolicy(tighten)
		for _, p := range []*page{phone.signIfAsked(shownBefore), phone.browser.enterPassword("ann")} {
			if p.name() != "step" && p.name() != "note" {
				t.Errorf("with %s: %v", name, p)
			}
		}
		s.changePolicy(func(p *wire.Policy) { *p = usual })
	}

	withReceipts := startSite(t, siteConfig{portalKeys: `receipts_for_tenant = "acme"`})
	if p := withReceipts.inviteOwnApp("ann", true).browser.enterPassword("ann"); strings.Contains(p.name(), "device") {
		t.Errorf("with receipts: %v", p)
	}
}
