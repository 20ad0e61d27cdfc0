//go:build e2e && !race

package browser

import (
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"strongroom.internal/appliance/tests/internal/chromium"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestMyAccountOnAPhone(t *testing.T) {
	t.Parallel()
	for _, language := range site.Languages {
		t.Run(language, func(t *testing.T) { walkMyAccount(chromium.Start(t, language)) })
	}
}

// accountWalk is ann with one phone, which is her trusted device and has her number.
type accountWalk struct {
	chromium.Window
	site        *site.Site
	backupCodes []string
}

func walkMyAccount(c *chromium.Browser) {
	s := site.Start(c.T, site.Config{Company: true, PortalKeys: site.AllowsNewPasswords + site.GatewaysWithCode})
	s.LocateAllIn("Lima, Peru")
	w := &accountWalk{Window: c.NewWindow(), site: s}
	w.Open(strings.Replace(s.Invite("ann"), "/invitation#", "/key/#", 1))
	w.Click("#cancel")
	w.seeScreen("cancelled", "Use My Invitation")
	w.Click("#invitation")
	w.Click("#set-up")
	w.backupCodes = strings.Fields(w.Read("#codes"))
	w.Click("#saved")

	w.changePasswordAfterDenial()
	w.signInAndAddNumber()
	w.checkHeight()
	w.followWarning()
	w.unfoldRows()
	w.findLostPhone()
}

func (w *accountWalk) seeScreen(name, text string) {
	w.T.Helper()
	w.See(w.Language+"-"+name, text)
}

func (w *accountWalk) enterPassword(password string) {
	w.Fill("#user", "ann")
	w.Fill("#password", password)
	w.Click("#sign-in")
}

func (w *accountWalk) enterBackupCode() {
	w.Click("#choose-backup")
	w.Fill("#backup", w.backupCodes[0])
	w.Click("#use-backup")
	w.backupCodes = w.backupCodes[1:]
}

func (w *accountWalk) changePasswordAfterDenial() {
	w.site.NewBrowser().EnterPassword("ann")
	w.Click("#deny")
	w.Click("#not-me")
	w.seeScreen("not-me", "Change your password now")
	w.Click("#change-password")
	w.seeScreen("sign-in-first", "Then you choose a new password")
	w.enterPassword(rig.Password)
	w.Click("#allow-here")

	w.Fill("#new", site.ChosenPassword)
	w.Fill("#again", site.ChosenPassword)
	w.Fill("#password", rig.Password)
	w.Click("#new + button")
	w.AwaitElement("form:has(#again[type=password]) #new[type=text] + [aria-pressed=true]")
	w.seeScreen("new-password", "Choose a new password")
	if sentAs := w.UseElement("#new", `e.form.requestSubmit(), e.type`); sentAs != "password" {
		w.T.Errorf("the password is sent from a field of the type %s, which browsers remember", sentAs)
	}
	w.seeScreen("password-changed", "Your password is changed")
}

func (w *accountWalk) signInAndAddNumber() {
	w.enterPassword(site.ChosenPassword)
	w.Click("#unlock")
	w.Unfold("#protection summary")
	w.Click("#protection a") // it unfolds the form
	w.Fill("#number", site.AnnsNumber)
	code := w.site.ReceiveCode(site.AnnsNumber, func() {
		w.Click("#new-phone [value=text]")
		w.enterBackupCode()
	})

	w.seeScreen("number", "Not confirmed")
	w.Fill(".kind-phone [name=code]", code)
	w.Click("[value=confirm]")
	w.seeScreen("confirmed", "The number is confirmed")
}

func (w *accountWalk) checkHeight() {
	const twoScreens = 2 * 550 // what a browser's bars leave of a phone with 667 pixels

	w.Open(w.site.PortalURL)
	w.seeScreen("new-factors", "Are they all yours?")
	w.UseElement("#new-factors", "String(e.hidden = true)") // the limit is for a week without a warning
	w.seeScreen("one-phone", "My account")
	height, err := strconv.Atoi(w.UseElement("html", "String(e.scrollHeight)"))
	rig.Check(w.T, err)
	w.T.Logf("the page is %d pixels high", height)
	if height > twoScreens {
		w.T.Errorf("two screens have only %d pixels", twoScreens)
	}
}

func (w *accountWalk) followWarning() {
	w.site.GuessCodesAtPortal("ann", site.ChosenPassword)
	w.Open(w.site.PortalURL)
	w.seeScreen("warning", "somebody may know your password")
	w.AwaitElement("#dismiss-warnings")
	w.Click("#warning a")
	w.seeScreen("sign-ins", "Places are approximate")
	w.Click("#done")
}

func (w *accountWalk) unfoldRows() {
	w.Click("#add")
	w.seeScreen("add", "Add a passkey")
	w.Click("#add")

	w.Click(".kind-device summary")
	w.Click("#protection summary")
	w.Click("#sessions summary")
	w.Click("#instructions summary")
	w.seeScreen("unfolded", "Sign out everywhere")
	for _, width := range []int64{1100, 320} {
		w.Do(chromedp.EmulateViewport(width, 667))
		w.seeScreen("unfolded-"+strconv.FormatInt(width, 10), "Report lost")
	}
}

// findLostPhone reads the makers' links, and follows none.
func (w *accountWalk) findLostPhone() {
	checkLinks := func(screen string) {
		const unfolded = ".find-phone:not(details:not([open]) *)"
		hosts := w.UseElement(unfolded, `[...e.querySelectorAll("a[rel=noreferrer]")].map((a) => a.host).join(" ")`)
		if hosts != "www.icloud.com www.google.com smartthingsfind.samsung.com" {
			w.T.Errorf("%s links to %s", screen, hosts)
		}
		w.seeScreen(screen, "find, lock or erase a phone")
	}

	w.Click("#sign-out")
	w.enterPassword(site.ChosenPassword)
	w.Click("#unlock") // which is no fresh proof
	w.Click("#lost-phone summary")
	w.Click("#lost-phone [value=lost]")
	w.seeScreen("suspend-lost", "you need no code")
	w.Click("#sure")
	w.seeScreen("suspended-lost", "The lost device is suspended")

	w.enterPassword(site.ChosenPassword)
	w.enterBackupCode()
	w.Click("#lost-phone summary")
	checkLinks("lost-row")
	w.Click("#lost-phone [value=lost]")
	w.AwaitElement("#sure")
	checkLinks("report-lost")
	w.Click("#sure")
	w.Click(".kind-device summary")
	checkLinks("reported-lost")
	w.Open(w.site.PortalURL + "/lost")
	checkLinks("lost")
}
