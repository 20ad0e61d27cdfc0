package journeys

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

func TestWaitingPageNamesTheServiceAndShowsADenial(t *testing.T) {
	t.Parallel()
	s, phone := startSiteWithDevice(t)
	prompt := s.NewBrowser().OpenPrompt("ann").RequireText("Choose Allow")
	request := s.FindNewestSignIn("ann", time.Time{})
	if request.Service != "wiki.acme.example" {
		t.Errorf("the device shows the service %q", request.Service)
	}
	phone.Deny(request)

	form, _ := prompt.FindForm("/step/ended", nil)
	question := url.Values{"csrf": form.Hidden["csrf"], "awaited": {site.ReadAttribute(prompt.HTML, "data-awaited")}}
	if answer := prompt.Browser.Post("/step/state", question).HTML; answer != `{"state":"denied"}` {
		t.Errorf("the page's script is told %s", answer)
	}
	withScript := prompt.Submit("/step/ended", nil).RequireText("This sign-in was not allowed")
	prompt.EnterCode(phone.Offline.NextCode()).RequireText("This sign-in was not allowed")
	if answer := withScript.Submit("/step/back", nil).ReadRedirect(); answer.Get("error") != "access_denied" {
		t.Errorf("the client is told %v", answer)
	}

	for range 2 {
		s.NewBrowser().EnterPassword("ann").RequireText("Choose Allow")
		phone.Deny(s.FindNewestSignIn("ann", time.Time{}))
	}
	quiet := s.NewBrowser().EnterPassword("ann").RequireText("weren’t asked")
	phone.SetPush(false)
	unreachable := s.NewBrowser().EnterPassword("ann").RequireText("Open the app on your trusted device, allow the request")
	if quiet.Shows("Choose Allow") || unreachable.Shows("Choose Allow") {
		t.Errorf("no device was asked: %v; %v", quiet, unreachable)
	}
}

func TestMyAccountDescribesADeviceAndReportsItLost(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	phone := s.InviteOwnApp("ann", false)
	b := s.SignInWithCode("ann", phone.Offline.NextCode())
	b.Get("/").RequireText("<b>Phone</b>").RequireText("Model Pixel 9 System Web app, Android 16").
		RequireText("Shows codes Yes Notifications Off")
	b.ChangeAccount(site.Fields{"do": "erased", "id": phone.ID}).RequireText("only second factor")

	authenticator := b.ChangeAccount(site.Fields{"do": "add-app"})
	authenticator.EnterFirstCode(authenticator.ScanSeed())
	b.ChangeAccount(site.Fields{"do": "lost", "id": phone.ID}).RequireText("It is reported lost").RequireText("Reported")
	phone.Browser.EnterPassword("ann").RequireName("step").
		EnterCode(phone.Offline.NextCode()).RequireText("That code is not right")
	b.ChangeAccount(site.Fields{"do": "erased", "id": phone.ID}).RequireText("It is reported erased")
	if !slices.ContainsFunc(s.ReadAccount("ann").Credentials, func(k wire.Credential) bool {
		return k.ID == phone.ID && k.State == wire.StateErased
	}) {
		t.Error("the cluster doesn't list the device as erased")
	}
}

func TestOwnDeviceNeedsNoCodeUntilItSignsOut(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	phone, other := s.InviteOwnApp("ann", false), s.InviteOwnApp("bob", false)
	asked := phone.Browser.EnterPassword("ann").RequireName("device-step")
	if open := s.ReadAccount("ann").SignIns; len(open) > 0 {
		t.Errorf("devices are asked about %+v", open)
	}
	signed := phone.SignDeviceStep(asked)
	asked.Submit("/step/device", signed).RequireName("account")
	phone.Browser.ChangeAccount(site.Fields{"do": "add-backup-codes"}).RequireText("Confirm that it’s you")
	asked.Submit("/step/device", signed).RequireText("This sign-in is over")

	phone.Browser.Restart()
	phone.Browser.EnterPassword("ann").Submit("/step/device", signed).RequireName("step")
	other.SignIfAsked(phone.Browser.EnterPassword("ann")).RequireName("step")
	phone.Browser.EnterPassword("ann").Submit("/step/device", nil).EnterCode(phone.Offline.NextCode()).RequireName("account")
	phone.Browser.Restart()
	phone.Browser.EnterPassword("bob").RequireName("step")

	code := phone.SignIfAsked(phone.Browser.OpenPrompt("ann")).ReadRedirect().Get("code")
	if token := s.RedeemCode(code); token == nil || token.Method != "device" || !slices.Equal(token.AMR, []string{"swk"}) {
		t.Errorf("the ID token is %+v", token)
	}

	s.SignInWithCode("ann", phone.Offline.NextCode()).AddPhone(site.AnnsNumber)
	asked = phone.Browser.EnterPassword("ann")
	s.RequireProblem(phone.CallSigned("sign-out", site.Object{}), "")
	phone.SignIfAsked(asked).RequireText("This sign-in is over")
	phone.Browser.EnterPassword("ann").RequireName("step")
}

func TestOwnDeviceCountsOnlyWhereATrustedBrowserDoes(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	phone := s.InviteOwnApp("ann", true)
	for _, demand := range []site.Fields{
		{"prompt": "login"}, {"max_age": "60"}, {"claims": `{"id_token":{"amr":{"essential":true,"values":["otp"]}}}`},
	} {
		phone.Browser.OpenPrompt("ann", demand).RequireName("step")
	}
	usual := s.Policy
	for name, tighten := range map[string]func(*wire.Policy){
		"no_browser_trust": func(p *wire.Policy) { p.NoBrowserTrust = true },
		"no_web_devices":   func(p *wire.Policy) { p.NoWebDevices = true },
		"passkey_required": func(p *wire.Policy) { p.PasskeyRequired = true },
	} {
		shownBefore := phone.Browser.OpenPrompt("ann").RequireName("device-step")
		s.ChangePolicy(tighten)
		for _, p := range []*site.Page{phone.SignIfAsked(shownBefore), phone.Browser.EnterPassword("ann")} {
			if p.Name() != "step" && p.Name() != "note" {
				t.Errorf("with %s: %v", name, p)
			}
		}
		s.ChangePolicy(func(p *wire.Policy) { *p = usual })
	}

	withReceipts := site.Start(t, site.Config{PortalKeys: `receipts_for_tenant = "acme"`})
	if p := withReceipts.InviteOwnApp("ann", true).Browser.EnterPassword("ann"); strings.Contains(p.Name(), "device") {
		t.Errorf("with receipts: %v", p)
	}
}
