package journeys

import (
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestRecoveryWaitsAndEndsOnANewDevice(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Policy: site.AllowRecovery})
	old := s.InviteOwnApp("ann", false)
	oldSession := s.SignInWithCode("ann", old.Offline.NextCode())
	oldSession.AddPhone(site.AnnsNumber)
	laptop := s.NewBrowser()
	laptop.EnterPassword("ann").RequireText("Lost your phone?")

	waiting := laptop.StartRecovery("ann", rig.Password).RequireText("Your recovery is waiting")
	link := waiting.ReadRecoveryLink()
	_, early := s.FinishRecovery(link, rig.Password)
	s.RequireProblem(early, "recovery-waits")
	var sent *site.Page
	code := s.ReceiveCode(site.AnnsNumber, func() {
		sent = waiting.Submit("/recovery/send", site.Fields{"channel": wire.ChannelText})
	})
	sent.Submit("/recovery/code", site.Fields{"code": code}).RequireText("the wait is shorter")
	s.RequireProblem(old.DecideRecovery(wire.Confirm), "")

	s.Clock.Advance(8 * site.Day)
	laptop.Restart()
	laptop.StartRecovery("ann", rig.Password).RequireText("Your recovery is waiting")
	s.Clock.Advance(2 * site.Day)
	s.NewBrowser().OpenLink(link).RequireText("Your recovery is ready")
	stranger := s.NewBrowser().StartRecovery("ann", rig.Password).RequireText("under way")
	if stranger.ReadElement("code", "recovery-link") != "" {
		t.Errorf("a second person with the password gets %v", stranger)
	} else {
		form, _ := stranger.FindForm("/recovery/withdraw", nil)
		_, taken := s.FinishRecovery("#token="+form.Hidden.Get("flow"), rig.Password)
		s.RequireProblem(taken, "recovery-link")
	}
	_, withoutPassword := s.FinishRecovery(link, "not the password")
	s.RequireProblem(withoutPassword, "explained")

	recovered, answer := s.FinishRecovery(link, rig.Password)
	s.RequireProblem(answer, "")
	s.SignInWithCode("ann", recovered.Offline.NextCode())
	recovered.SignIfAsked(recovered.Browser.EnterPassword("ann")).RequireName("account")
	old.Browser.EnterPassword("ann").RequireName("step").EnterCode(old.Offline.NextCode()).RequireText("That code is not right")
	if oldSession.IsSignedIn() {
		t.Error("the old device's session goes on")
	}
	_, again := s.FinishRecovery(link, rig.Password)
	s.RequireProblem(again, "recovery-over")
	laptop.Get("/recovery?follow").RequireText("Your account is recovered")
}

func TestRecoveryIsStoppedByADeviceOrByItsOwner(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Policy: site.AllowRecovery})
	phone, thief := s.InviteOwnApp("ann", false), s.NewBrowser()
	link := thief.StartRecovery("ann", rig.Password).ReadRecoveryLink()
	s.RequireProblem(phone.DecideRecovery(wire.Cancel), "")
	thief.Get("/recovery?follow").RequireText("The recovery was stopped")
	thief.StartRecovery("ann", rig.Password).RequireText("A recovery can’t start yet")

	s.Clock.Advance(15 * site.Day)
	_, late := s.FinishRecovery(link, rig.Password)
	s.RequireProblem(late, "recovery-over")
	thief.StartRecovery("ann", rig.Password).RequireName("recovery")
	s.NewBrowser().StartRecovery("ann", rig.Password).Submit("/recovery/withdraw", nil).
		RequireText("You have stopped the recovery")
	if running := s.ReadAccount("ann").Recovery; running != nil {
		t.Errorf("the recovery is %+v", running)
	}
}

func TestRecoveryNeedsThePolicyAndThePasswordAndHidesNames(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{People: []string{"ann", "bob", "new"}, Policy: site.AllowRecovery})
	s.InviteOwnApp("ann", false)
	want := s.NewBrowser().StartRecovery("nobody", rig.Password).String()
	for _, name := range []string{"ann", "new"} {
		if got := s.NewBrowser().StartRecovery(name, "not the password").String(); got != want {
			t.Errorf("%s gets %s, and an unknown name %s", name, got, want)
		}
	}
	s.NewBrowser().StartRecovery("new", rig.Password).RequireText("no second factor to recover")

	key, _ := s.EnrolPasskey(s.Invite("bob"))
	keysOnly := s.SignInWithPasskey("bob", key)
	keysOnly.AddPasskey()
	keysOnly.ChangeAccount(site.Fields{"do": "keys-only-on"}).UsePasskey(key).RequireName("account")
	s.NewBrowser().StartRecovery("bob", rig.Password).RequireText("takes only passkeys")

	shownBefore := s.NewBrowser().Get("/recovery")
	s.ChangePolicy(func(p *wire.Policy) { p.AllowRecovery = false })
	shownBefore.Submit("/recovery/start", site.Fields{"user": "ann", "password": rig.Password}).
		RequireText("can’t recover your account here")
	if help := s.NewBrowser().Get("/lost").RequireText("Ask for a reset"); help.Shows("Recover your account") {
		t.Errorf("a recovery is offered on %v", help)
	}
	for _, name := range []string{"ann", "bob"} {
		if running := s.ReadAccount(name).Recovery; running != nil {
			t.Errorf("%s has the recovery %+v", name, running)
		}
	}
}

func TestRecoveryFollowsARenameInTheDirectory(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, Policy: site.AllowRecovery})
	s.NewSynchroniser(s.LDAPTable()).RunOnce()
	s.InviteOwnApp("ann", false)
	link := s.NewBrowser().StartRecovery("ann", rig.Password).ReadRecoveryLink()
	s.Directory.Rename("ann", "anna")
	s.Directory.Add("ann")
	s.Clock.Advance(15 * site.Day)
	recovered, answer := s.FinishRecovery(link, rig.Password)
	s.RequireProblem(answer, "")
	s.SignInWithCode("anna", recovered.Offline.NextCode())
}

func TestSignInOnTheDeviceStopsARecovery(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Policy: site.AllowRecovery})
	phone, thief := s.InviteOwnApp("ann", false), s.NewBrowser()
	thief.StartRecovery("ann", rig.Password).RequireName("recovery")

	advice := phone.Browser.EnterPassword("ann").Submit("/step/recovery", site.Fields{"mine": "no"})
	phone.SignIfAsked(advice.Submit("/step/recovery", nil).RequireName("device-step")).RequireName("account")
	thief.Get("/recovery?follow").RequireText("The recovery was stopped")
}
