//go:build e2e

package browser

import (
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/storage"
	"github.com/chromedp/chromedp"

	"github.com/chromedp/cdproto/emulation"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

func TestAppFromInvitationToSignOut(t *testing.T) {
	r := power(t)
	walkApp(t, r.startAppPortal(t, r.Rack, ""))
}

// walkApp follows an employee with a computer and two phones.
func walkApp(t *testing.T, p *appPortal) {
	ann, link := p.invite("ann")
	computer, phone := p.newComputer(t), p.newPhone(t, androidAgent)

	hints := &emulation.UserAgentMetadata{Platform: "Android", Model: "Pixel 9", Mobile: true}
	phone.call("becoming a Pixel", emulation.SetUserAgentOverride,
		emulation.SetUserAgentOverrideParams{UserAgent: androidAgent, UserAgentMetadata: hints})

	computer.goTo(link)
	computer.seeScreen("portal-invitation", "Set up two-factor sign-in")
	computer.send("#begin-device")
	computer.seeScreen("portal-qr", "Scan this with your phone")
	phone.goTo(p.url + computer.attribute("#this-device", "href"))
	phone.seeScreen("setup-without-lock", "It will allow sign-ins for ann")
	phone.tap("#set-up")
	phone.seeScreen("backup-codes", "Save your backup codes")
	backupCodes := phone.saveBackupCodes()
	if len(backupCodes) != 10 {
		t.Fatalf("the app shows %d backup codes", len(backupCodes))
	}
	phone.seeScreen("home", "No requests")
	computer.seeScreen("portal-qr-used", "Is your phone set up?")

	readDeviceName(phone, ann)
	denySignIn(computer, phone, ann)
	allowSignIn(computer, phone)
	iPhone := addIPhoneFromAccount(t, computer)
	useOfflineCode(iPhone, ann)
	renameAndSignOut(iPhone, ann)
	setUpAgainAfterErasure(phone, ann, backupCodes[0])
	followSuspensionAndLoss(phone, ann)

	if log := p.portal.Said(); strings.Contains(log, "[ERROR]") || strings.Contains(log, backupCodes[1]) {
		t.Errorf("the portal's log has an error or a secret:\n%s", log)
	}
}

func readDeviceName(phone appBrowser, ann rig.Person) {
	phone.tap("#this-device")
	phone.see("#rename", "Pixel 9")
	phone.see("#short-id", listDevices(ann)[0].ID[:6])
	phone.tap("#back")
}

func denySignIn(computer, phone appBrowser, ann rig.Person) {
	computer.beginSignIn("ann")
	phone.see("dialog dl", "Zürich, Switzerland")
	phone.until("the map", `document.querySelector(".map .land") && document.querySelector(".map .borders") !== null`)
	phone.seeScreen("request", "Chrome on Linux")
	phone.tap(".close")
	phone.seeScreen("home-with-request", "Open requests")
	phone.tap("[id^=request-]")
	phone.tap("#deny")
	phone.seeScreen("denied", "Sign-in stopped")
	phone.tap("#not-me")
	phone.seeScreen("not-me", "Change your password now")
	ann.Told(wire.NoticeSignInNotMe)
	phone.tap("#done")
	phone.see("main", "No requests")
}

func allowSignIn(computer, phone appBrowser) {
	computer.beginSignIn("ann")
	computer.see("#devices", "Your trusted devices:")
	code := phone.allow()
	phone.seeScreen("code", "Type it where you are signing in")

	phone.openApp() // the code is gone with the window, and the list brings it back
	phone.see("main", "Allowed, waits for its code")
	phone.tap("[id^=request-]")
	if again := phone.allow(); again != code {
		phone.t.Errorf("the second Allow shows another code")
	}
	computer.enterCode(code)
	computer.see("h1", "My account")
	phone.until("the end of the dialog", `!document.querySelector("dialog")`)
}

// addIPhoneFromAccount copies the link in Safari, and pastes it into the installed app.
func addIPhoneFromAccount(t *testing.T, computer appBrowser) appBrowser {
	computer.click("#add")
	computer.send("#add-device")
	computer.seeScreen("portal-qr-from-account", "The code works once")
	link := computer.portal.url + computer.attribute("#this-device", "href")

	iPhone := computer.portal.newPhone(t, iPhoneAgent)
	iPhone.goTo(link)
	iPhone.seeScreen("install", "Copy your link")
	iPhone.runOnEachPage(`navigator.standalone = true`)
	iPhone.openApp()
	iPhone.seeScreen("welcome", "Make this a trusted device")
	iPhone.tap("#paste")
	iPhone.fill("#link", link[:strings.Index(link, "#")+5])
	iPhone.tap("#use-link")
	iPhone.seeScreen("paste", "That link is not complete")
	iPhone.fill("#link", " <"+link+">.")
	iPhone.tap("#use-link")
	iPhone.tap("#set-up")
	iPhone.see("[data-screen=home]", "No requests")

	iPhone.goTo(link)
	iPhone.seeScreen("already-set-up", "It allows sign-ins for ann")
	iPhone.tap("#continue")
	return iPhone
}

// useOfflineCode starts the app while its portal can't be reached.
func useOfflineCode(phone appBrowser, ann rig.Person) {
	phone.t.Helper()
	phone.await[chromedp.Void](`navigator.serviceWorker.ready.then(() => true)`)
	reconnect := phone.portal.disconnect()
	defer reconnect()
	phone.openApp()
	phone.seeScreen("home-offline", "No connection")
	phone.tap("#get-code")
	if answer := ann.Enter(0, phone.readCode()); answer.Outcome != wire.Accepted || answer.Method != wire.MethodOTP {
		phone.t.Errorf("the offline code is %s, as %s", answer.Outcome, answer.Method)
	}
	phone.seeScreen("offline-code", "New code in")
	phone.tap("#back")
}

func renameAndSignOut(phone appBrowser, ann rig.Person) {
	const name = `<b>Ann's</b> "iPhone"`
	phone.tap("#this-device")
	phone.tap("#rename")
	phone.fill("#name", name)
	phone.seeScreen("rename", "Rename this device")
	phone.tap("#save")
	phone.see("#rename", name)
	phone.see("#short-id", listDevices(ann)[1].ID[:6])
	phone.seeScreen("this-device", "Sign Out Completely")
	if devices := listDevices(ann); len(devices) != 2 || devices[1].Name != name || devices[1].Device.SystemVersion != "Safari 18" {
		phone.t.Fatalf("the devices are %+v", devices)
	}
	phone.tap("#sign-out")
	phone.seeScreen("sign-out", "Sign out completely?")
	phone.tap("#confirm")
	phone.seeScreen("signed-out", "You are signed out")
	if devices := listDevices(ann); len(devices) != 1 || phone.hasStoredKey() {
		phone.t.Fatalf("the app still has a key, or the devices are %+v", devices)
	}
}

// setUpAgainAfterErasure erases what scripts have stored, as Safari does. The owner signs in inside the app, with a backup code.
func setUpAgainAfterErasure(phone appBrowser, ann rig.Person, backupCode string) {
	erased := listDevices(ann)[0]
	phone.do("closing the app", chromedp.Navigate("about:blank")) // an open one would react, and race with the next step
	phone.call("erasing the storage", storage.ClearDataForOrigin, storage.ClearDataForOriginParams{
		Origin: phone.portal.url, StorageTypes: "indexeddb,cache_storage,service_workers",
	})
	phone.openApp()
	phone.seeScreen("storage-erased", "This app’s data was erased")
	phone.send("#sign-in")
	phone.enterPassword("ann")
	phone.enterCode(backupCode)
	phone.tap("#set-up")
	phone.see("[data-screen=home]", "No requests")
	if devices := listDevices(ann); len(devices) != 1 || devices[0].ID == erased.ID {
		phone.t.Fatalf("in place of %s, the devices are %+v", erased.ID, devices)
	}
}

// followSuspensionAndLoss changes the device while its app is open.
func followSuspensionAndLoss(phone appBrowser, ann rig.Person) {
	id := listDevices(ann)[0].ID
	suspend := func(change wire.AccountSuspension) {
		_, err := ann.At(0).PutSuspension(ann.Context(), ann.Account, change)
		rig.Check(phone.t, err)
	}
	suspend(wire.AccountSuspension{Suspended: true, Credential: id})
	phone.seeScreen("suspended", "This device is suspended")
	ann.ResumeByOperators(id)
	phone.see("main", "No requests")
	suspend(wire.AccountSuspension{Suspended: true})
	phone.seeScreen("account-suspended", "Your account is suspended")
	suspend(wire.AccountSuspension{})
	phone.see("main", "No requests")

	_, err := ann.At(0).ChangeCredential(ann.Context(), ann.Account, id, wire.CredentialChange{State: wire.StateLost})
	rig.Check(phone.t, err)
	phone.seeScreen("lost", "This device was reported lost")
	if phone.hasStoredKey() {
		phone.t.Error("a lost device keeps its key")
	}
}

func listDevices(person rig.Person) []wire.Credential {
	return slices.DeleteFunc(person.Read(0).Credentials, func(k wire.Credential) bool { return k.Kind != wire.KindDevice })
}

// A TPM seals a seed in another format than a PKCS#11 module does.
func TestAppOpensTheSeedOfATPM(t *testing.T) {
	r := power(t)
	p := r.startAppPortal(t, rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Nodes: 1, Hardware: firmwaresim.TPM}), "")
	ann, link := p.invite("ann")
	computer, phone := p.newComputer(t), p.newPhone(t, androidAgent)
	phone.enrolByInvitation(link)
	if format := phone.await[int](storedDevice + `.then((device) => device.binding.format)`); format != 3 {
		t.Errorf("the seed has the format %d", format)
	}
	denySignIn(computer, phone, ann)
	allowSignIn(computer, phone)
	useOfflineCode(phone, ann)
}
