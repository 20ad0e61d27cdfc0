//go:build e2e

package browser

import (
	"testing"

	"github.com/chromedp/chromedp"
)

// The app stores the names from its inbox in the background, while its user may dismiss a card, add a lock or sign out.
func TestAppKeepsSimultaneousChanges(t *testing.T) {
	r := power(t)
	portal := r.startAppPortal(t, r.Rack, "")
	_, link := portal.invite("ann")
	phone := portal.newPhone(t, androidAgent)
	phone.enrolByInvitation(link)

	phone.await[chromedp.Void](`import("/key/device.js").then(({updateDevice}) =>
		Promise.all([updateDevice({hasUnsavedCodes: true}), updateDevice({wantsNotifications: false})]))`)
	hasBothChanges := phone.await[bool](storedDevice +
		`.then((device) => device.hasUnsavedCodes === true && device.wantsNotifications === false)`)
	if !hasBothChanges {
		t.Error("one of two simultaneous changes is lost")
	}

	phone.await[chromedp.Void](`import("/key/device.js").then(({updateDevice, eraseDevice}) =>
		Promise.all([updateDevice({hasUnsavedCodes: false}), eraseDevice("signed-out")]))`)
	if phone.hasStoredKey() {
		t.Error("a simultaneous change has brought the erased key back")
	}
}
