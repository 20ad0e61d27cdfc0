//go:build e2e && !race

package browser

import (
	"strings"
	"testing"

	"strongroom.internal/appliance/tests/internal/chromium"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestInvitationAndAppSayWhatToTypeAtGateways(t *testing.T) {
	t.Parallel()
	const instruction = "Type your password as usual. You are then asked for your code."
	s := site.StartWithRules(t, site.Config{PortalKeys: site.GatewaysWithChallenge, NeedsCode: true})
	link := s.InviteWithID("ann")
	s.WaiveAll("wifi")

	phone := chromium.Start(t, "de").NewWindow()
	phone.Open(link)
	phone.See("outlook-invitation", instruction)

	phone.BecomeInstalledApp()
	phone.Open(strings.Replace(link, "/invitation#", "/key/#", 1))
	phone.Click("#set-up")
	phone.Click("#saved")
	phone.See("outlook-app", instruction)
	phone.Click("#have-read")
	phone.AwaitElement("body:not(:has(#outlook))")

	phone.Click("#get-code")
	code := strings.Join(strings.Fields(phone.Read("#digits")), "")
	if reply := s.JoinWiFi("ann", rig.Password+code); !reply.IsAccept() {
		t.Errorf("the app's code gets %v", reply)
	}

	rows := s.ListSignInRows()
	if setup := rows[len(rows)-2]; setup.Application != "Setting up the app (automatic)" {
		t.Errorf("the help desk can't tell the app's own sign-in from a thief's: %+v", setup)
	}
}
