//go:build e2e && !race

package browser

import (
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/chromium"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// Ann has no invitation and no authenticator app. Her phone reloads the app while it shows the backup codes.
func TestNewcomerChoosesADeviceAndIsRemindedOfUnsavedCodes(t *testing.T) {
	t.Parallel()
	c := chromium.Start(t, "de")
	s := site.Start(t, site.Config{
		People: []string{"ann"}, Company: true, EnrolWithPassword: true, NeedsCode: true,
		Policy: func(p *wire.Policy) { p.AllowWebReset = true },
		PortalTables: func(d *rig.Directory) string {
			d.AddResetter()
			return d.ResetTable(d.AddGroup("Help desk"))
		},
	})
	laptop, phone := c.NewWindow(), c.NewWindow()
	laptop.Open(s.PortalURL)
	laptop.Fill("#user", "ann")
	laptop.Fill("#password", rig.Password)
	laptop.Click("#sign-in")
	laptop.See("newcomer-qr-code", "Use an authenticator app, such as")
	laptop.Click("#begin-device")

	phone.Open(laptop.UseElement("#this-device", "e.href"))
	phone.Click("#set-up")
	phone.Read("#codes")
	laptop.See("invitation-scanned", "Is your phone set up?")

	phone.Open(s.PortalURL + "/key/")
	phone.See("app-unsaved-codes", "Did you save your backup codes?")
	phone.Click("#have-codes")
	phone.Read("main:not(:has(#unsaved-codes))")
	phone.Open(s.PortalURL + "/key/")
	phone.Read("main:has(#new-password):not(:has(#unsaved-codes))")

	phone.Click("#new-password")
	phone.Read("main:not(:has(form)) #reset-waits")
	phone.See("app-password-waits", "too new to set a password")

	laptop.Click("#done") // she has given her password already
	phone.Click("#allow")
	laptop.Fill("#code", strings.Join(strings.Fields(phone.Read("#digits")), ""))
	laptop.Click("#enter")
	laptop.Read(".kind-device")
}
