//go:build e2e

package browser

import (
	"testing"

	"github.com/chromedp/cdproto/webauthn"
	"github.com/chromedp/chromedp"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

func TestAppLock(t *testing.T) {
	r := power(t)
	walkAppLock(t, r.startAppPortal(t, r.Rack, ""))
}

func walkAppLock(t *testing.T, p *appPortal) {
	ann, link := p.invite("ann")
	phone := p.newPhone(t, androidAgent)
	phone.runOnEachPage(`{ const now = Date.now; Date.now = () => now() + 2 * 3600e3 }`) // a wrong clock must do no harm
	screenLock := phone.addScreenLock()
	phone.goTo(link)
	phone.send("#begin-device") // a phone gets no QR code
	phone.seeScreen("setup", "It saves a passkey for that")
	phone.tap("#set-up")
	phone.saveBackupCodes()
	phone.expectNoSecretInStorage()
	if !listDevices(ann)[0].Device.Locked {
		t.Error("the cluster doesn't know of the lock")
	}

	useLockedApp(phone, ann, screenLock)
	renewTokenOfLockedApp(phone)
	failToUnlock(phone, ann, screenLock)
	eraseAppWithoutPasskey(phone, screenLock)
	demandLockAfterwards(t, p)
}

func (b appBrowser) expectNoSecretInStorage() {
	b.t.Helper()
	if !b.await[bool](storedDevice + `.then((device) => device.lock !== undefined && device.secret === undefined)`) {
		b.t.Error("the app has stored the secret of its key, or no lock")
	}
}

// countUnlocks returns the signature counter of the phone's only passkey.
func (b appBrowser) countUnlocks(screenLock key) (count int64) {
	b.t.Helper()
	for _, passkey := range b.listPasskeys(screenLock) {
		count += int64(passkey.SignCount)
	}
	return count
}

func useLockedApp(phone appBrowser, ann rig.Person, screenLock key) {
	t, unlocks := phone.t, phone.countUnlocks(screenLock)
	signIn := ann.Begin(0, wire.NewSignIn{Purpose: wire.PurposeLegacy, Address: "198.51.100.7", Device: &wire.Device{Name: "vpn"}})
	phone.see("dialog dl", "Service vpn")
	phone.until("the map", `document.querySelector(".map .land") !== null`)
	phone.seeScreen("request-vpn", "Nairobi")
	if phone.countUnlocks(screenLock) != unlocks {
		t.Error("the app has asked for its passkey, only to show a request")
	}

	if answer := ann.Enter(0, phone.allow(), signIn); answer.Outcome != wire.Accepted {
		t.Errorf("the code of a locked app is %s", answer.Outcome)
	}
	phone.until("the end of the dialog", `!document.querySelector("dialog")`)

	unlocks = phone.countUnlocks(screenLock)
	phone.tap("#get-code")
	if answer := ann.Enter(0, phone.readCode()); answer.Outcome != wire.Accepted || phone.countUnlocks(screenLock) != unlocks+1 {
		t.Errorf("the offline code is %s, after %d unlocks", answer.Outcome, phone.countUnlocks(screenLock)-unlocks)
	}
}

// renewTokenOfLockedApp spoils the token, as a new secret of the portal does.
func renewTokenOfLockedApp(phone appBrowser) {
	phone.await[chromedp.Void](`import("/key/device.js").then((device) =>
		device.updateDevice({token: "of another secret"}))`)
	phone.openApp()
	phone.seeScreen("needs-token", "Unlock to connect again")
	phone.tap("#reconnect")
	phone.see("main", "No requests")
}

// failToUnlock comes after the uses that work, because the authenticator blocks itself after these tries.
func failToUnlock(phone appBrowser, ann rig.Person, screenLock key) {
	phone.setUserVerified(screenLock, false)
	ann.Begin(0, rig.NewMac)
	phone.tap("#allow")
	phone.seeScreen("stays-locked", "The app stays locked")
	if state := ann.Read(0).SignIns[0].State; state != wire.SignInOpen {
		phone.t.Errorf("without its owner, the app has made the sign-in %s", state)
	}
	phone.tap(".close")
}

func eraseAppWithoutPasskey(phone appBrowser, screenLock key) {
	phone.call("deleting the passkey", webauthn.ClearCredentials,
		webauthn.ClearCredentialsParams{AuthenticatorID: screenLock})
	phone.tap("#this-device")
	phone.tap("#sign-out")
	phone.tap("#confirm")
	phone.seeScreen("erase", "Erase this app’s key?")
	phone.tap("#confirm")
	phone.see("main", "Make this a trusted device")
}

// demandLockAfterwards turns require_lock on while a device without a lock is in use.
func demandLockAfterwards(t *testing.T, p *appPortal) {
	ben, link := p.invite("ben")
	phone := p.newPhone(t, androidAgent)
	phone.enrolByInvitation(link)
	phone.until("the service worker", `navigator.serviceWorker.controller !== null`)

	p.reconfigure("[device_app]\nrequire_lock = true\n")
	phone.openApp() // from its cache, and then the worker fetches the new settings
	phone.seeScreen("lock-needed", "Lock the app to go on")
	phone.addScreenLock()
	phone.tap("#lock")
	phone.see("main", "No requests")
	phone.expectNoSecretInStorage()
	signIn := ben.Begin(0, rig.NewMac)
	if answer := ben.Enter(0, phone.allow(), signIn); answer.Outcome != wire.Accepted {
		t.Errorf("after the lock was added, the code is %s", answer.Outcome)
	}

	ben.RemoveByOperators(listDevices(ben)[0].ID)
	phone.seeScreen("removed", "This device was removed")
	phone.tap("#again")
	phone.see("main", "Make this a trusted device")
}
