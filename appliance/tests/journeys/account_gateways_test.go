package journeys

import (
	"testing"

	"strongroom.internal/appliance/tests/internal/site"
)

func TestMyAccountSaysWhatTheGatewaysNeed(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalKeys: site.GatewaysWithCode}) // and passkey_is_enough
	key, _ := s.EnrolPasskey(s.Invite("ann"))
	b := s.SignInWithPasskey("ann", key)

	const advice = "Add an app for them"
	b.Get("/").RequireText(advice).RequireText("At vpn: Type your password").RequireText("It doesn’t work at: vpn.")

	qrCode := b.ChangeAccount(site.Fields{"do": "add-app"})
	qrCode.EnterFirstCode(qrCode.ScanSeed())
	if b.Get("/").RequireName("account").Shows(advice) {
		t.Error("the page asks for an app that she has")
	}
}
