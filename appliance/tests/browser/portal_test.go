//go:build e2e && !race

package browser

import (
	"encoding/base32"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/chromium"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestSelfServiceInChromium(t *testing.T) {
	t.Parallel()
	walkSelfService(chromium.Start(t, "de")) // it has the longest words
}

// walk is ann, with a phone that has the app and a laptop that hasn't.
type walk struct {
	site          *site.Site
	phone, laptop chromium.Window
	password      string
	backupCodes   []string
}

func walkSelfService(c *chromium.Browser) {
	s := site.StartWithResets(c.T, "ann", "bob")
	s.ChangePolicy(site.AllowRecovery)
	w := &walk{site: s, phone: c.NewWindow(), laptop: c.NewWindow(), password: rig.Password}
	w.phone.Open(strings.Replace(s.Invite("ann"), "/invitation#", "/key/#", 1))
	w.setUpApp(w.phone)

	w.useAppOffline()
	w.denySignIn()
	w.signInWithoutCode()
	w.turnProtectionOnAndOff()
	w.setNewPassword()
	w.stopRecovery()
	w.finishRecovery()
	w.enrolBornProtected()
}

func (w *walk) setUpApp(on chromium.Window) {
	on.See("app-setup", "Set up this device")
	on.Click("#set-up")
	if on == w.phone { // after a recovery, the account has a phone number to fall back on
		w.backupCodes = strings.Fields(on.Read("#codes"))
		on.See("app-backup-codes", "I Have Saved Them")
		on.Click("#saved")
	}
	on.Read("main:has(#this-device):not(:has(#unsaved-codes))")
}

func (w *walk) useAppOffline() {
	w.phone.See("app-home", "No requests")
	w.phone.AwaitScript(`navigator.serviceWorker.controller ? "kept" : ""`)
	w.phone.SetOffline(true)
	w.phone.Open(w.site.PortalURL + "/key/")
	w.phone.See("app-offline", "Requests can’t reach you now")
	w.phone.Click("#this-device")
	w.phone.See("app-this-device", "Sign Out Completely")
	w.phone.SetOffline(false)
	w.phone.Open(w.site.PortalURL + "/key/")
}

func (w *walk) enterPassword(on chromium.Window, path, button string) {
	on.Open(w.site.PortalURL + path)
	on.Fill("#user", "ann")
	on.Fill("#password", w.password)
	on.Click(button)
}

func (w *walk) denySignIn() {
	w.enterPassword(w.laptop, "/", "#sign-in")
	w.laptop.See("waiting", "Open the app")
	w.phone.See("app-request", "is being used to sign in")
	w.phone.Click("#deny")
	w.laptop.See("denied", "This sign-in was not allowed")
	w.phone.See("app-denied", "Did you begin it yourself?")
	w.phone.Click("#mistake")
}

func (w *walk) signInWithoutCode() {
	w.enterPassword(w.phone, "/", "#sign-in")
	w.phone.See("own-device", "Unlock and continue")
	w.phone.Click("#unlock")
	w.phone.Click(".kind-device summary")
	w.phone.See("account-device", "Report erased")
}

func (w *walk) turnProtectionOnAndOff() {
	code := w.site.ReceiveCode(site.AnnsNumber, func() {
		w.phone.Unfold("#add")
		w.phone.Click("#add-phone")
		w.phone.Fill("#number", site.AnnsNumber)
		w.phone.Click("#new-phone [value=text]")
		w.phone.Click("#choose-backup")
		w.phone.Fill("#backup", w.backupCodes[0])
		w.phone.Click("#use-backup")
	})
	w.phone.Fill(".kind-phone [name=code]", code)
	w.phone.Click("[value=confirm]")
	w.phone.Unfold("#protection:has(#protection-on) summary")
	w.phone.See("account-protection", "Turn on protection")
	w.phone.Click("#protection-on")
	w.phone.See("protection-on", "Lockout protection is on")
	w.laptop.Open(w.phone.Read("#undo-link"))
	w.laptop.See("protection-link", "Turn it off")
	w.laptop.Click("#turn-off")
	w.laptop.See("protection-off", "Lockout protection is off")
}

func (w *walk) setNewPassword() {
	w.phone.Click("#done")
	w.phone.Click("#sign-out")
	w.phone.See("sign-in", "Forgot your password?")
	w.site.Clock.Advance(8 * site.Day)
	w.phone.Click("#forgot")
	w.phone.See("forgot", "on your trusted device")
	w.phone.Click("#open-app")
	choose := func(password string) {
		w.phone.Fill("#password", password)
		w.phone.Fill("#password-again", password)
		w.phone.Click("#set-password")
	}
	choose("short")
	w.phone.Read(".problem")
	w.phone.Click("#password + button")
	w.phone.AwaitElement("#password[type=text]")
	w.phone.See("app-password-refused", "too short")
	w.password = site.ChosenPassword
	choose(w.password)
	w.phone.See("app-password-set", "Your password is changed")
	w.phone.Click("#done")
}

func (w *walk) stopRecovery() {
	w.laptop.Open(w.site.PortalURL + "/recovery")
	w.laptop.See("recovery-start", "Start the recovery")
	w.enterPassword(w.laptop, "/recovery", "#start")
	w.laptop.See("recovery-waiting", "Your recovery is waiting")
	w.phone.See("app-recovery", "Somebody is recovering")
	w.phone.Click("#stop-recovery")
	w.phone.See("app-recovery-stopped", "The recovery is stopped")
	w.laptop.Open(w.site.PortalURL + "/recovery?follow")
	w.laptop.See("recovery-stopped", "The recovery was stopped")
}

func (w *walk) finishRecovery() {
	w.site.Clock.Advance(8 * site.Day)
	w.enterPassword(w.laptop, "/recovery", "#start")
	link := w.laptop.Read("#recovery-link")
	w.enterPassword(w.phone, "/recovery", "#start")
	w.phone.See("recovery-running", "A recovery is under way")
	w.phone.Open(w.site.PortalURL + "/key/")
	w.phone.Click("#confirm-recovery")
	w.phone.See("app-recovery-confirm", "Did you start it yourself?")
	w.phone.Click("#confirm")
	w.phone.Read("#recovery:not(:has(#confirm-recovery))")

	w.site.Clock.Advance(13 * site.Day) // a day less than the wait without the device's word
	w.laptop.Open(link)
	w.laptop.Click("#follow")
	w.laptop.See("recovery-ready", "Your recovery is ready")
	w.laptop.Click("#finish")
	w.laptop.See("app-recover", "Finish your recovery")
	w.laptop.Fill("#password", w.password)
	w.laptop.Click("#continue")
	w.setUpApp(w.laptop)
	w.phone.See("app-after-recovery", "This device was removed")
	w.enterPassword(w.laptop, "/", "#sign-in")
	w.laptop.Click("#unlock")
	w.laptop.Click("#sign-out")
	w.laptop.Read("#sign-in")
}

func (w *walk) enrolBornProtected() {
	w.site.ChangePolicy(func(p *wire.Policy) { p.BornProtected = true })
	w.laptop.Open(w.site.Invite("bob"))
	w.laptop.Click("#begin")
	seed, err := base32.StdEncoding.WithPadding(base32.NoPadding).
		DecodeString(strings.Join(strings.Fields(w.laptop.Read("#seed")), ""))
	rig.Check(w.site.T, err)
	w.laptop.Fill("#code", (&site.App{Clock: w.site.Clock, Seed: seed}).NextCode())
	w.laptop.Click("#enter")
	w.laptop.See("born-backup-codes", "Next: add your phone number")
	w.laptop.Click("#next")
	w.laptop.See("born-phone", "from the start")
	const number = "+41445550188"
	w.laptop.Fill("#number", number)
	code := w.site.ReceiveCode(number, func() { w.laptop.Click("[value=text]") })
	w.laptop.See("born-code", "requested a code")
	w.laptop.Fill("#code", code)
	w.laptop.Click("#enter")
	w.laptop.See("born-done", "Lockout protection is on")
}
