//go:build e2e

package browser

import (
	"testing"
)

// The app stores the names from its inbox in the background, while its user may dismiss a card, add a lock or sign out.
func TestAppKeepsSimultaneousChanges(t *testing.T) {
	r := power(t)
	portal := r.startAppPortal(t, r.Rack, "")
	_, link := portal.invite("ann")
	phone := portal.newPhone(t, androidAgent)
	phone.enrolByInvitation(link)

	var hasBothChanges bool
	phone.await(`import("/key/device.js").then(({updateDevice}) =>
		Promise.all([updateDevice({hasUnsavedCodes: true}), updateDevice({wantsNotifications: false})]))`, nil)
	phone.await(storedDevice+`.then((device) => device.hasUnsavedCodes === true && device.wantsNotifications === false)`,
		&hasBothChanges)
	if !hasBothChanges {
		t.Error("one of two simultaneous changes is lost")
	}

	phone.await(`import("/key/device.js").then(({updateDevice, eraseDevice}) =>
		Promise.all([updateDevice({hasUnsavedCodes: false}), eraseDevice("signed-out")]))`, nil)
	if phone.hasStoredKey() {
		t.Error("a simultaneous change has brought the erased key back")
	}
}
