package tests

import (
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

func TestSessionAndAuthorisationCodeStayEnded(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{people: []string{"suspended", "lost", "reset"}})
	for name, event := range map[string]func(){
		"suspended": func() {
			s.suspendAccount("suspended")
			s.resumeAccount("suspended")
		},
		"lost": func() {
			id := s.findNewestCredential("lost", wire.KindAuthenticator)
			s.suspendCredential("lost", id)
			s.resumeCredential("lost", id)
		},
		"reset": func() { s.enrolApp(s.resetAccount("reset", "backup-codes")) },
	} {
		app, _ := s.enrolApp(s.invite(name))
		session := s.signInWithCode(name, app.nextCode())
		code := s.newBrowser().openPrompt(name).enterCode(app.nextCode()).readRedirect().Get("code")
		event()
		if session.isSignedIn() {
			t.Errorf("%s: the session has come back", name)
		}
		if token := s.redeemCode(code); token != nil {
			t.Errorf("%s: the authorisation code gets the token %+v", name, token)
		}
		s.signInWithCode(name, app.nextCode())
	}
}

func TestKeysOnlyEndsAllSessionsButTheOneThatTurnedItOn(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app, _ := s.enrolApp(s.invite("ann"))
	owner := s.signInWithCode("ann", app.nextCode())
	key := owner.addPasskey()
	owner.addPasskey()
	byCode, byPasskey := s.signInWithCode("ann", app.nextCode()), s.signInWithPasskey("ann", key)
	sleeping := byCode.clone()

	owner.changeAccount(fields{"do": "keys-only-on"}).usePasskey(key).requireName("account")
	if byCode.isSignedIn() || byPasskey.isSignedIn() {
		t.Error("an earlier session goes on")
	}
	owner.changeAccount(fields{"do": "keys-only-off"}).usePasskey(key).requireName("account")
	if sleeping.isSignedIn() {
		t.Error("the session of a code has come back with the codes")
	}
}

func TestNewBackupCodesEndTheOtherSessionsOfTheOldOnes(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	_, codes := s.enrolApp(s.invite("ann"))
	other, owner := s.signInWithCode("ann", codes[0]), s.signInWithCode("ann", codes[1])
	owner.changeAccount(fields{"do": "add-backup-codes"}).requireName("backup-codes")
	if other.isSignedIn() || !owner.isSignedIn() {
		t.Errorf("signed in are the other browser: %v, the owner: %v", other.isSignedIn(), owner.isSignedIn())
	}
}

func TestAuthorisationCodeEndsWithItsAccount(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app, _ := s.enrolApp(s.invite("ann"))
	code := s.newBrowser().openPrompt("ann").enterCode(app.nextCode()).readRedirect().Get("code")
	if s.redeemCode(code) == nil {
		t.Fatal("the code doesn't work the first time")
	}
	stepUp, err := s.frontend.BeginSignIn(t.Context(), "ann", wire.NewSignIn{Purpose: wire.PurposeChange})
	rig.Check(t, err)
	_, err = s.frontend.Verify(t.Context(), "ann", wire.Verification{SignIn: stepUp.ID, Code: wire.NewSecret(app.nextCode())})
	rig.Check(t, err)
	s.requireDone(s.frontend.DeleteAccount(client.WithStepUp(t.Context(), stepUp.ID), "ann"))
	if token := s.redeemCode(code); token != nil {
		t.Errorf("after the deletion, the code gets a second token: %+v", token)
	}
}

func TestSuspendedPasskeyLetsNoCodeIn(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app, _ := s.enrolApp(s.invite("ann"))
	s.changePolicy(func(p *wire.Policy) { p.PasskeyRequired = true })
	earlierPrompt := s.newBrowser().enterPassword("ann")
	earlierSession := s.signInWithCode("ann", app.nextCode())
	s.signInWithCode("ann", app.nextCode()).addPasskey()
	s.suspendCredential("ann", s.findNewestCredential("ann", wire.KindPasskey))
	s.newBrowser().enterPassword("ann").requireText("Your passkey is suspended")
	earlierPrompt.enterCode(app.nextCode()).requireText("Only a passkey signs you in now")
	earlierSession.changeAccount(fields{"do": "add-passkey"}).requireText("Your passkey is suspended")

	key, _ := s.enrolPasskey(s.resetAccount("ann"))
	s.signInWithPasskey("ann", key)
}

func TestSeedExpiresWithItsInvitation(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app := s.newBrowser().openLink(s.invite("ann")).scanSeed()
	s.clock.advance(8 * 24 * time.Hour)
	if reply := s.beginVPN("ann").enterCode(app.nextCode()); reply.isAccept() {
		t.Error("the VPN accepts the seed of an invitation that has expired")
	}
	s.enrolApp(s.invite("ann"))
}

func TestWhatAThiefHasBegunEndsWithTheirProof(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	app, _ := s.enrolApp(s.invite("ann"))
	thief := s.newBrowser()
	thief.enterPassword("ann").submit("/step/code", fields{"code": app.nextCode(), "trust": "yes"}).requireName("account")
	thief.addPhone(annsNumber)
	unfinished := thief.changeAccount(fields{"do": "add-app"}).scanSeed()

	var challenge radiusReply
	textedCode := s.receiveCode(annsNumber, func() { challenge = s.beginVPN("ann") })
	phone := s.findNewestCredential("ann", wire.KindPhone)
	s.suspendCredential("ann", phone)
	s.resumeCredential("ann", phone)
	if challenge.enterCode(textedCode).isAccept() {
		t.Error("a code outlasts the suspension of its phone")
	}
	s.suspendAccount("ann")
	s.resumeAccount("ann")
	if s.beginPlugin("ann").enterCode(unfinished.nextCode()).isAccept() {
		t.Error("an unused seed outlasts the suspension of the account")
	}
	s.resetAccount("ann", phone)
	thief.enterPassword("ann").requireName("step") // the browser is no longer trusted
}
