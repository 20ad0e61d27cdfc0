package journeys

import (
	"slices"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

func TestAPersonGetsInAtEveryDoorUntilOfficersResetTheAccount(t *testing.T) {
	t.Parallel()
	const number = "+41445550167"
	s := site.Start(t, site.Config{})
	app, backupCodes := s.EnrolApp(s.Invite("ann"))
	laptop := s.SignInWithCode("ann", app.NextCode())
	key := laptop.AddPasskey()
	laptop.AddPhone(number)
	appPassword := laptop.ChangeAccount(site.Fields{"do": "add-app-password", "name": "Wi-Fi"}).ReadAppPassword()
	s.Clock.Advance(3 * 24 * time.Hour)

	code := s.NewBrowser().OpenPrompt("ann").UsePasskey(key).ReadRedirect().Get("code")
	if token := s.RedeemCode(code); token == nil || token.Account != "ann" || !slices.Equal(token.AMR, []string{"fido"}) {
		t.Errorf("a passkey gets the ID token %+v", token)
	}
	var challenge site.RADIUSReply
	textedCode := s.ReceiveCode(number, func() { challenge = s.BeginVPN("ann") })
	if reply := challenge.EnterCode(textedCode); !reply.IsAccept() {
		t.Errorf("the VPN answers a texted code with %v", reply)
	}
	if reply := s.JoinWiFi("ann", appPassword); !reply.IsAccept() {
		t.Errorf("the Wi-Fi answers an app password with %v", reply)
	}
	if reply := s.BeginPlugin("ann").EnterCode(backupCodes[0]); !reply.IsAccept() {
		t.Errorf("the plugin answers a backup code with %v", reply)
	}

	link := s.ResetAccount("ann")
	s.Notices.Await(func(n wire.Notice) bool { return n.Type == "reset.started" })
	if laptop.IsSignedIn() {
		t.Error("a session outlasts the reset")
	}
	if reply := s.JoinWiFi("ann", appPassword); reply.IsAccept() {
		t.Error("an app password outlasts the reset")
	}
	newKey, _ := s.EnrolPasskey(link)
	s.SignInWithPasskey("ann", newKey)
}

func TestASuspensionClosesTheDoorsUntilItIsLifted(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, backupCodes := s.EnrolApp(s.Invite("ann"))
	appID := s.FindNewestCredential("ann", wire.KindAuthenticator)
	copiedCookies := s.SignInWithCode("ANN", backupCodes[0]).Clone()
	if accounts := s.ListAccounts(); !slices.Equal(accounts, []string{"ann"}) {
		t.Errorf("the tenant has the accounts %q", accounts)
	}

	s.SuspendCredential("ann", appID)
	if reply := s.BeginVPN("ann").EnterCode(app.NextCode()); reply.IsAccept() {
		t.Error("the VPN accepts the code of a suspended app")
	}
	if !copiedCookies.IsSignedIn() {
		t.Error("the suspension of an app ends the session of a backup code")
	}
	s.ResumeCredential("ann", appID)

	s.SuspendAccount("ann")
	if copiedCookies.IsSignedIn() {
		t.Error("a session goes on while the account is suspended")
	}
	s.ResumeAccount("ann")
	s.SignInWithCode("ann", app.NextCode())
}
