package journeys

import (
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestSessionAndAuthorisationCodeStayEnded(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{People: []string{"suspended", "lost", "reset"}})
	for name, event := range map[string]func(){
		"suspended": func() {
			s.SuspendAccount("suspended")
			s.ResumeAccount("suspended")
		},
		"lost": func() {
			id := s.FindNewestCredential("lost", wire.KindAuthenticator)
			s.SuspendCredential("lost", id)
			s.ResumeCredential("lost", id)
		},
		"reset": func() { s.EnrolApp(s.ResetAccount("reset", "backup-codes")) },
	} {
		app, _ := s.EnrolApp(s.Invite(name))
		session := s.SignInWithCode(name, app.NextCode())
		code := s.NewBrowser().OpenPrompt(name).EnterCode(app.NextCode()).ReadRedirect().Get("code")
		event()
		if session.IsSignedIn() {
			t.Errorf("%s: the session has come back", name)
		}
		if token := s.RedeemCode(code); token != nil {
			t.Errorf("%s: the authorisation code gets the token %+v", name, token)
		}
		s.SignInWithCode(name, app.NextCode())
	}
}

func TestKeysOnlyEndsAllSessionsButTheOneThatTurnedItOn(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	owner := s.SignInWithCode("ann", app.NextCode())
	key := owner.AddPasskey()
	owner.AddPasskey()
	byCode, byPasskey := s.SignInWithCode("ann", app.NextCode()), s.SignInWithPasskey("ann", key)
	sleeping := byCode.Clone()

	owner.ChangeAccount(site.Fields{"do": "keys-only-on"}).UsePasskey(key).RequireName("account")
	if byCode.IsSignedIn() || byPasskey.IsSignedIn() {
		t.Error("an earlier session goes on")
	}
	owner.ChangeAccount(site.Fields{"do": "keys-only-off"}).UsePasskey(key).RequireName("account")
	if sleeping.IsSignedIn() {
		t.Error("the session of a code has come back with the codes")
	}
}

func TestNewBackupCodesEndTheOtherSessionsOfTheOldOnes(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	_, codes := s.EnrolApp(s.Invite("ann"))
	other, owner := s.SignInWithCode("ann", codes[0]), s.SignInWithCode("ann", codes[1])
	owner.ChangeAccount(site.Fields{"do": "add-backup-codes"}).RequireName("backup-codes")
	if other.IsSignedIn() || !owner.IsSignedIn() {
		t.Errorf("signed in are the other browser: %v, the owner: %v", other.IsSignedIn(), owner.IsSignedIn())
	}
}

func TestAuthorisationCodeEndsWithItsAccount(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	code := s.NewBrowser().OpenPrompt("ann").EnterCode(app.NextCode()).ReadRedirect().Get("code")
	if s.RedeemCode(code) == nil {
		t.Fatal("the code doesn't work the first time")
	}
	stepUp, err := s.Frontend.BeginSignIn(t.Context(), "ann", wire.NewSignIn{Purpose: wire.PurposeChange})
	rig.Check(t, err)
	_, err = s.Frontend.Verify(t.Context(), "ann", wire.Verification{SignIn: stepUp.ID, Code: wire.NewSecret(app.NextCode())})
	rig.Check(t, err)
	s.RequireDone(s.Frontend.DeleteAccount(client.WithStepUp(t.Context(), stepUp.ID), "ann"))
	if token := s.RedeemCode(code); token != nil {
		t.Errorf("after the deletion, the code gets a second token: %+v", token)
	}
}

func TestSuspendedPasskeyLetsNoCodeIn(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	s.ChangePolicy(func(p *wire.Policy) { p.PasskeyRequired = true })
	earlierPrompt := s.NewBrowser().EnterPassword("ann")
	earlierSession := s.SignInWithCode("ann", app.NextCode())
	s.SignInWithCode("ann", app.NextCode()).AddPasskey()
	s.SuspendCredential("ann", s.FindNewestCredential("ann", wire.KindPasskey))
	s.NewBrowser().EnterPassword("ann").RequireText("Your passkey is suspended")
	earlierPrompt.EnterCode(app.NextCode()).RequireText("Only a passkey signs you in now")
	earlierSession.ChangeAccount(site.Fields{"do": "add-passkey"}).RequireText("Your passkey is suspended")

	// An invitation replaces the last key, and so does a reset.
	report := site.Fields{"do": "lost", "id": s.FindNewestCredential("ann", wire.KindPasskey)}
	s.SignInWithPasskey("ann", s.AddInvitedPasskey("ann")).ChangeAccount(report).RequireText("It is reported lost")
	key, _ := s.EnrolPasskey(s.ResetAccount("ann"))
	s.SignInWithPasskey("ann", key)
}

func TestSeedExpiresWithItsInvitation(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app := s.NewBrowser().OpenLink(s.Invite("ann")).ScanSeed()
	s.Clock.Advance(8 * 24 * time.Hour)
	if reply := s.BeginVPN("ann").EnterCode(app.NextCode()); reply.IsAccept() {
		t.Error("the VPN accepts the seed of an invitation that has expired")
	}
	s.EnrolApp(s.Invite("ann"))
}

func TestWhatAThiefHasBegunEndsWithTheirProof(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	app, _ := s.EnrolApp(s.Invite("ann"))
	thief := s.NewBrowser()
	thief.EnterPassword("ann").Submit("/step/code", site.Fields{"code": app.NextCode(), "trust": "yes"}).RequireName("account")
	thief.AddPhone(site.AnnsNumber)
	unfinished := thief.ChangeAccount(site.Fields{"do": "add-app"}).ScanSeed()

	var challenge site.RADIUSReply
	textedCode := s.ReceiveCode(site.AnnsNumber, func() { challenge = s.BeginVPN("ann") })
	phone := s.FindNewestCredential("ann", wire.KindPhone)
	s.SuspendCredential("ann", phone)
	s.ResumeCredential("ann", phone)
	if challenge.EnterCode(textedCode).IsAccept() {
		t.Error("a code outlasts the suspension of its phone")
	}
	s.SuspendAccount("ann")
	s.ResumeAccount("ann")
	if s.BeginPlugin("ann").EnterCode(unfinished.NextCode()).IsAccept() {
		t.Error("an unused seed outlasts the suspension of the account")
	}
	s.ResetAccount("ann", phone)
	thief.EnterPassword("ann").RequireName("step") // the browser is no longer trusted
}
