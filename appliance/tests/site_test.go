package tests

import (
	"slices"
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

func TestAPersonGetsInAtEveryDoorUntilOfficersResetTheAccount(t *testing.T) {
	t.Parallel()
	const number = "+41445550167"
	s := startSite(t, siteConfig{})
	app, backupCodes := s.enrolApp(s.invite("ann"))
	laptop := s.signInWithCode("ann", app.nextCode())
	key := laptop.addPasskey()
	laptop.addPhone(number)
	appPassword := laptop.changeAccount(fields{"do": "add-app-password", "name": "Wi-Fi"}).readAppPassword()
	s.clock.advance(3 * 24 * time.Hour)

	code := s.newBrowser().openPrompt("ann").usePasskey(key).readRedirect().Get("code")
	if token := s.redeemCode(code); token == nil || token.Account != "ann" || !slices.Equal(token.AMR, []string{"fido"}) {
		t.Errorf("a passkey gets the ID token %+v", token)
	}
	var challenge radiusReply
	textedCode := s.receiveCode(number, func() { challenge = s.beginVPN("ann") })
	if reply := challenge.enterCode(textedCode); !reply.isAccept() {
		t.Errorf("the VPN answers a texted code with %v", reply)
	}
	if reply := s.joinWiFi("ann", appPassword); !reply.isAccept() {
		t.Errorf("the Wi-Fi answers an app password with %v", reply)
	}
	if reply := s.beginPlugin("ann").enterCode(backupCodes[0]); !reply.isAccept() {
		t.Errorf("the plugin answers a backup code with %v", reply)
	}

	link := s.resetAccount("ann")
	s.notices.await(func(n wire.Notice) bool { return n.Type == "reset.started" })
	if laptop.isSignedIn() {
		t.Error("a session outlasts the reset")
	}
	if reply := s.joinWiFi("ann", appPassword); reply.isAccept() {
		t.Error("an app password outlasts the reset")
	}
	newKey, _ := s.enrolPasskey(link)
	s.signInWithPasskey("ann", newKey)
}

func TestASuspensionClosesTheDoorsUntilItIsLifted(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app, backupCodes := s.enrolApp(s.invite("ann"))
	appID := s.findNewestCredential("ann", wire.KindAuthenticator)
	copiedCookies := s.signInWithCode("ANN", backupCodes[0]).clone()
	if accounts := s.listAccounts(); !slices.Equal(accounts, []string{"ann"}) {
		t.Errorf("the tenant has the accounts %q", accounts)
	}

	s.suspendCredential("ann", appID)
	if reply := s.beginVPN("ann").enterCode(app.nextCode()); reply.isAccept() {
		t.Error("the VPN accepts the code of a suspended app")
	}
	if !copiedCookies.isSignedIn() {
		t.Error("the suspension of an app ends the session of a backup code")
	}
	s.resumeCredential("ann", appID)

	s.suspendAccount("ann")
	if copiedCookies.isSignedIn() {
		t.Error("a session goes on while the account is suspended")
	}
	s.resumeAccount("ann")
	s.signInWithCode("ann", app.nextCode())
}
