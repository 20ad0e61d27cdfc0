//go:build e2e && !race

package browser

import (
	"encoding/base32"
	"strings"
	"testing"

	"strongroom.internal/appliance/tests/internal/chromium"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestSharedComputerInChromium(t *testing.T) {
	t.Parallel()
	walkSharedComputer(chromium.Start(t, "fr"))
}

// sharedWalk is a computer that ann and bob share. Its network is slow, and they click each button twice.
type sharedWalk struct {
	chromium.Window
	site *site.Site
	app  *site.App // ann's
}

func walkSharedComputer(c *chromium.Browser) {
	s := site.Start(c.T, site.Config{Policy: site.AllowRecovery})
	w := &sharedWalk{Window: c.NewWindow(), site: s}
	w.app, _ = s.EnrolApp(s.Invite("ann"))
	w.DelayRequests()

	w.followNewEmployee()
	w.leaveAppPassword()
	w.tryAgainAfterOutage()
	w.stopStrangersRecoveries()
	w.recoverWhileWorking()
}

func (w *sharedWalk) enterPassword(path, button string) {
	w.Open(w.site.PortalURL + path)
	w.Fill("#user", "ann")
	w.Fill("#password", rig.Password)
	w.DoubleClick(button)
}

func (w *sharedWalk) signOut() {
	w.Open(w.site.PortalURL)
	w.DoubleClick("#sign-out")
	w.AwaitElement("#user")
}

// followNewEmployee has ann sign in while bob's backup codes are open in another tab.
func (w *sharedWalk) followNewEmployee() {
	bobs := w.NewTab()
	bobs.Open(w.site.Invite("bob"))
	bobs.Click("#begin")
	seed, err := base32.StdEncoding.WithPadding(base32.NoPadding).
		DecodeString(strings.Join(strings.Fields(bobs.Read("#seed")), ""))
	rig.Check(w.T, err)
	bobs.Fill("#code", (&site.App{Clock: w.site.Clock, Seed: seed}).NextCode())
	bobs.Click("#enter")
	bobs.AwaitElement("#codes")

	w.enterPassword("/", "#sign-in")
	w.Click("[name=trust]")
	w.Fill("#code", w.app.NextCode())
	w.DoubleClick("#enter")
	w.AwaitElement("#two-factor")

	bobs.AwaitElement("main:not(:has(#codes)) h1") // without a click
}

func (w *sharedWalk) leaveAppPassword() {
	w.Unfold("#add")
	w.Click("#add-app-password")
	w.Fill("#purpose", "Wi-Fi")
	w.DoubleClick("[value=add-app-password]")
	w.AwaitElement("#app-password")

	w.Leave(`location.assign("/lost")`)
	w.Leave("history.back()")
	w.AwaitElement("main:not(:has(#app-password)) #note")
}

func (w *sharedWalk) tryAgainAfterOutage() {
	w.site.Node.IsDown.Store(true)
	w.Open(w.site.PortalURL)
	w.See("outage", "Try again")
	w.site.Node.IsDown.Store(false)
	w.DoubleClick("#retry")
	w.AwaitElement("#two-factor")
}

// stopStrangersRecoveries stops one in "My account", and the next when a sign-in asks about it.
func (w *sharedWalk) stopStrangersRecoveries() {
	w.site.NewBrowser().StartRecovery("ann", rig.Password)
	w.Open(w.site.PortalURL)
	w.See("account-recovery", "Somebody is recovering")
	w.DoubleClick("#stop-recovery")
	w.See("recovery-stop", "Stop this recovery?")
	w.DoubleClick("#sure")
	w.See("recovery-stopped-by-owner", "somebody knows your password")
	w.signOut()

	w.site.Clock.Advance(8 * site.Day)
	w.site.NewBrowser().StartRecovery("ann", rig.Password)
	w.enterPassword("/", "#sign-in")
	w.DoubleClick("#not-mine")
	w.See("recovery-not-mine", "You have stopped the recovery")
	w.DoubleClick("#continue")
	w.AwaitElement("#two-factor")
	w.signOut()
}

// recoverWhileWorking has ann lose her phone, and sign in with her trusted browser during the wait.
func (w *sharedWalk) recoverWhileWorking() {
	w.site.Clock.Advance(8 * site.Day)
	w.enterPassword("/recovery", "#start")
	link := w.Read("#recovery-link")

	w.site.Clock.Advance(site.Day)
	w.enterPassword("/", "#sign-in")
	w.See("recovery-question", "Is this recovery yours?")
	w.DoubleClick("#mine")
	w.AwaitElement("#recovery")

	w.site.Clock.Advance(14 * site.Day)
	w.Open(link)
	w.Click("#follow")
	w.Click("#finish")
	w.Fill("#password", rig.Password)
	w.DoubleClick("#continue")
	w.DoubleClick("#set-up")
	w.Click("#saved")
	w.AwaitElement("#get-code")
}
