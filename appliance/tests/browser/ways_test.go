//go:build e2e && !race

package browser

import (
	"encoding/base32"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"strongroom.internal/appliance/tests/internal/chromium"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestWaysToSignInInChromium(t *testing.T) {
	t.Parallel()
	walkWays(chromium.Start(t, "en"), site.Config{})
}

// walkWays shows each way to sign in with and without an error, to a user who has them all.
func walkWays(c *chromium.Browser, config site.Config) {
	s := site.Start(c.T, config)
	app, _ := s.EnrolApp(s.Invite("ann"))
	laptop := s.SignInWithCode("ann", app.NextCode())
	laptop.AddPhone(site.AnnsNumber)
	laptop.AddPasskey()
	s.AddDevice("ann", s.StepUp("ann", app.NextCode()))

	w := c.NewWindow()
	w.Do(chromedp.EmulateViewport(390, 760))
	w.Open(s.PortalURL)
	w.Fill("#user", "ann")
	submitWrong(w, "#password", "wrong", "#sign-in")
	seeError(w, "way-password", "don't go together")
	w.Fill("#password", rig.Password)
	w.Click("#sign-in")

	seeWay(w, "way-passkey", "Use your passkey")
	w.Leave(`document.querySelector("[data-passkey]").submit()`)
	seeError(w, "way-passkey", "No passkey has arrived")

	w.Click("#choose-code")
	seeWay(w, "way-code", "Enter your code")
	submitWrong(w, "#code", "000000", "#enter")
	seeError(w, "way-code", "try the next one")

	w.Click("#choose-backup")
	seeWay(w, "way-backup", "Enter a backup code")
	submitWrong(w, "#backup", "abc", "#use-backup")
	seeError(w, "way-backup", "one whole code")

	s.ReceiveCode(site.AnnsNumber, func() { w.Click("#other-ways [value=text]") })
	seeWay(w, "way-sent", "Enter the code from your phone")
	submitWrong(w, "#code", "000001", "#enter")
	seeError(w, "way-sent", "Check the newest message")

	code := s.ReceiveCode(site.AnnsNumber, func() { w.Click("#send-again") })
	w.See("way-sent-again", "requested a code")
	w.Fill("#code", code)
	w.Click("#enter")
	w.See("way-account", "Signed in as")
}

func submitWrong(w chromium.Window, field, value, button string) {
	w.T.Helper()
	w.Fill(field, value)
	w.Leave(fmt.Sprintf(`document.querySelector(%q).click()`, button))
}

// seeWay expects one heading, and one main button.
func seeWay(w chromium.Window, screen, heading string) {
	w.T.Helper()
	w.See(screen, heading)
	count := w.UseElement("main", `String([...e.querySelectorAll("h1, .main")].filter((x) => x.checkVisibility()).length)`)
	if count != "2" {
		w.T.Errorf("%s shows %s headings and main buttons", screen, count)
	}

	w.Do(chromedp.EmulateViewport(320, 256))
	w.UseElement(":focus", `e.scrollIntoView({block: "nearest"}), "shown"`)
	w.KeepViewport(screen + "-zoom")
	w.Do(chromedp.EmulateViewport(390, 760))
}

// seeError loads the page again at 400% zoom, and expects the error in view, with the focused control that it describes.
func seeError(w chromium.Window, screen, text string) {
	w.T.Helper()
	w.See(screen+"-error", text)

	w.Do(chromedp.EmulateViewport(320, 256))
	w.Leave(`(history.scrollRestoration = "manual", location.reload())`)
	w.UseElement(":focus[aria-describedby~=said]", `[e, document.querySelector("#said")].
		map((x) => x.getBoundingClientRect()).every((box) => box.top >= 0 && box.bottom <= innerHeight) ? "in view" : ""`)
	w.KeepViewport(screen + "-error-zoom")
	w.Do(chromedp.EmulateViewport(390, 760))
}

func TestAppMakesNoPasskeyForAUsedInvitation(t *testing.T) {
	t.Parallel()
	c, s := chromium.Start(t, "en"), site.Start(t, site.Config{})
	link := s.Invite("ann")
	s.EnrolApp(link)

	w := c.NewWindow()
	w.Open(strings.Replace(link, "/invitation#", "/key/#", 1))
	w.See("app-invitation-over", "This invitation no longer works")
	w.AwaitElement("main:not(:has(#set-up))")
}

func TestVetoPageSaysWhatItStops(t *testing.T) {
	t.Parallel()
	c, s := chromium.Start(t, "en"), site.Start(t, site.Config{})
	w := c.NewWindow()
	for event, text := range map[string]string{"passkey": "that passkey is suspended", "<b>": "If a message has warned"} {
		w.Open(s.PortalURL + "/veto#account=ann&event=" + event + "&token=t0ken")
		w.See("veto", text)
	}
}

func TestCopyButtonsCopyTheSecretsOfAnEnrolment(t *testing.T) {
	t.Parallel()
	c, s := chromium.Start(t, "en"), site.Start(t, site.Config{})
	w := c.NewWindow()
	w.Open(s.Invite("ann"))
	w.Click("#begin")
	w.See("copy-key", "Scan this with your app")
	key := strings.Join(strings.Fields(copySecret(w, "#seed")), "")

	seed, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(key)
	rig.Check(t, err)
	w.Fill("#code", (&site.App{Clock: s.Clock, Seed: seed}).NextCode())
	w.Click("#enter")
	w.See("copy-codes", "Save your backup codes")
	s.SignInWithCode("ann", strings.Fields(copySecret(w, "#codes"))[0])
}

// copySecret presses the Copy button of an element's page, and returns what the clipboard has got.
func copySecret(w chromium.Window, selector string) string {
	w.T.Helper()
	w.UseElement(selector, `navigator.clipboard.writeText = async (text) => void (window.copied = text), "replaced"`)
	w.Click(".copy")
	return w.AwaitScript(`window.copied ?? ""`)
}

// newBrandedSite has a logo, and a pale accent colour that would be unreadable as it is.
func newBrandedSite(t *testing.T) site.Config {
	logo := rig.Write(t, t.TempDir()+"/logo.svg", `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 90 30">
		<text x="4" y="24" font-family="sans-serif" font-size="26" font-weight="bold" fill="#b80">ACME</text></svg>`)
	return site.Config{PortalKeys: fmt.Sprintf("logo_file = %q\naccent_colour = \"#ffd400\"\n", logo)}
}

func TestPortalAndAppHaveTheCompanysLook(t *testing.T) {
	t.Parallel()
	c, s := chromium.Start(t, "en"), site.Start(t, newBrandedSite(t))
	w := c.NewWindow()
	for screen, path := range map[string]string{"brand-portal": "/", "brand-app": "/key/"} {
		w.Open(s.PortalURL + path)
		w.UseElement(".brand img[alt=ACME]", `e.naturalWidth > 0 ? "loaded" : ""`)
		w.See(screen, "Lost your phone?")
		if colour := w.UseElement(".main", `getComputedStyle(e).backgroundColor`); !strings.HasSuffix(colour, ", 0)") {
			t.Errorf("the main button at %s has the colour %s; want a shade of yellow", path, colour)
		}
	}
}

func TestDeskHasTheCompanysLookAndTheReadersTimeZone(t *testing.T) {
	t.Parallel()
	c, s := chromium.Start(t, "en"), site.Start(t, site.Config{})
	desk := s.StartDesk(newBrandedSite(t).PortalKeys + `staff_accounts = ["hal"]`)
	s.EnrolApp(s.Invite("ann"))

	w := c.NewWindow()
	w.Call(emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Asia/Kolkata"})
	w.Open(s.Invite("hal"))
	w.Click("#begin-passkey")
	w.Click("#create")
	w.Click("#use-passkey")
	w.AwaitElement("#codes")
	w.Open(desk.URL + "/person?account=ann")
	w.Fill("#user", "hal")
	w.Click("#sign-in")
	w.Click("#use-passkey")

	added := s.ReadAccount("ann").Credentials[0].AddedAt.In(time.FixedZone("", 330*60))
	w.See("brand-desk", added.Format("2 Jan 2006, 15:04")+" GMT+5:30")
	w.UseElement(".brand img[alt=ACME]", `e.naturalWidth > 0 ? "loaded" : ""`)
}
