package tests

import (
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

func allowRecovery(p *wire.Policy) {
	p.AllowRecovery, p.RecoveryHours = true, map[string]int{"phone_code": 72, "device": 48}
}

func TestRecoveryWaitsAndEndsOnANewDevice(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{policy: allowRecovery})
	old := s.inviteOwnApp("ann", false)
	oldSession := s.signInWithCode("ann", old.offline.nextCode())
	oldSession.addPhone(annsNumber)
	laptop := s.newBrowser()
	laptop.enterPassword("ann").requireText("Lost your phone?")

	waiting := laptop.startRecovery("ann", rig.Password).requireText("Your recovery is waiting")
	link := waiting.readRecoveryLink()
	_, early := s.finishRecovery(link, rig.Password)
	s.requireProblem(early, "recovery-waits")
	var sent *page
	code := s.receiveCode(annsNumber, func() { sent = waiting.submit("/recovery/send", fields{"channel": wire.ChannelText}) })
	sent.submit("/recovery/code", fields{"code": code}).requireText("the wait is shorter")
	s.requireProblem(old.decideRecovery(wire.Confirm), "")

	s.clock.advance(8 * day)
	laptop.restart()
	laptop.get("/recovery").requireText("Your recovery is waiting")
	s.clock.advance(2 * day)
	s.newBrowser().openLink(link).requireText("Your recovery is ready")
	if stranger := s.newBrowser().startRecovery("ann", rig.Password).requireText("under way"); stranger.readElement("code", "recovery-link") != "" {
		t.Errorf("a second person with the password gets %v", stranger)
	} else {
		form, _ := stranger.findForm("/recovery/withdraw", nil)
		_, taken := s.finishRecovery("#token="+form.hidden.Get("flow"), rig.Password)
		s.requireProblem(taken, "recovery-link")
	}
	_, withoutPassword := s.finishRecovery(link, "not the password")
	s.requireProblem(withoutPassword, "explained")

	recovered, answer := s.finishRecovery(link, rig.Password)
	s.requireProblem(answer, "")
	s.signInWithCode("ann", recovered.offline.nextCode())
	recovered.signIfAsked(recovered.browser.enterPassword("ann")).requireName("account")
	old.browser.enterPassword("ann").requireName("step").enterCode(old.offline.nextCode()).requireText("That code is not right")
	if oldSession.isSignedIn() {
		t.Error("the old device's session goes on")
	}
	_, again := s.finishRecovery(link, rig.Password)
	s.requireProblem(again, "recovery-over")
	laptop.get("/recovery").requireText("Your account is recovered")
}

func TestRecoveryIsStoppedByADeviceOrByItsOwner(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{policy: allowRecovery})
	phone, thief := s.inviteOwnApp("ann", false), s.newBrowser()
	link := thief.startRecovery("ann", rig.Password).readRecoveryLink()
	s.requireProblem(phone.decideRecovery(wire.Cancel), "")
	thief.get("/recovery").requireText("The recovery was stopped")
	thief.startRecovery("ann", rig.Password).requireText("A recovery can’t start yet")

	s.clock.advance(15 * day)
	_, late := s.finishRecovery(link, rig.Password)
	s.requireProblem(late, "recovery-over")
	thief.startRecovery("ann", rig.Password).requireName("recovery")
	s.newBrowser().startRecovery("ann", rig.Password).submit("/recovery/withdraw", nil).requireText("The recovery is stopped")
	if running := s.readAccount("ann").Recovery; running != nil {
		t.Errorf("the recovery is %+v", running)
	}
}

func TestRecoveryNeedsThePolicyAndThePasswordAndHidesNames(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{people: []string{"ann", "bob", "new"}, policy: allowRecovery})
	s.inviteOwnApp("ann", false)
	want := s.newBrowser().startRecovery("nobody", rig.Password).String()
	for _, name := range []string{"ann", "new"} {
		if got := s.newBrowser().startRecovery(name, "not the password").String(); got != want {
			t.Errorf("%s gets %s, and an unknown name %s", name, got, want)
		}
	}
	s.newBrowser().startRecovery("new", rig.Password).requireText("no second factor to recover")

	key, _ := s.enrolPasskey(s.invite("bob"))
	keysOnly := s.signInWithPasskey("bob", key)
	keysOnly.addPasskey()
	keysOnly.changeAccount(fields{"do": "keys-only-on"}).usePasskey(key).requireName("account")
	s.newBrowser().startRecovery("bob", rig.Password).requireText("takes only passkeys")

	shownBefore := s.newBrowser().get("/recovery")
	s.changePolicy(func(p *wire.Policy) { p.AllowRecovery = false })
	shownBefore.submit("/recovery/start", fields{"user": "ann", "password": rig.Password}).requireText("can’t recover your account here")
	if help := s.newBrowser().get("/lost").requireText("Ask for a reset"); help.shows("Recover your account") {
		t.Errorf("a recovery is offered on %v", help)
	}
	for _, name := range []string{"ann", "bob"} {
		if running := s.readAccount(name).Recovery; running != nil {
			t.Errorf("%s has the recovery %+v", name, running)
		}
	}
}

func TestRecoveryFollowsARenameInTheDirectory(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{company: true, policy: allowRecovery})
	s.newSynchroniser(s.ldapTable()).run()
	s.inviteOwnApp("ann", false)
	link := s.newBrowser().startRecovery("ann", rig.Password).readRecoveryLink()
	s.directory.Rename("ann", "anna")
	s.directory.Add("ann")
	s.clock.advance(15 * day)
	recovered, answer := s.finishRecovery(link, rig.Password)
	s.requireProblem(answer, "")
	s.signInWithCode("anna", recovered.offline.nextCode())
}

func TestSignInOnTheDeviceStopsARecovery(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{policy: allowRecovery})
	phone, thief := s.inviteOwnApp("ann", false), s.newBrowser()
	thief.startRecovery("ann", rig.Password).requireName("recovery")
	phone.signIfAsked(phone.browser.enterPassword("ann").requireName("device-step")).requireName("account")
	thief.get("/recovery").requireText("The recovery was stopped")
}
