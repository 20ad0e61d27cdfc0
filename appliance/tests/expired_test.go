package tests

import (
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

func TestDirectoryTellsOnlyTheOwnerOfAnExpiredPassword(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{company: true})
	s.directory.ExpirePassword("ann")
	s.directory.Lock("bob")
	s.newBrowser().enterPassword("ann").requireName("password").requireText("Your password has expired")
	if reply := s.beginVPN("ann"); reply.isAccept() || reply.isChallenge() || !strings.Contains(reply.message, "has expired") {
		t.Errorf("the VPN answers the right password with %v", reply)
	}
	for name, password := range map[string]string{"ann": "a wrong one", "bob": rig.Password, "nobody": rig.Password} {
		s.newBrowser().get("/").submit("/", fields{"user": name, "password": password}).requireText("That name and password don't go together")
		if reply := s.askRADIUS(radiusRequest{gateway: vpnGateway, name: name, typed: password}); reply.isChallenge() || reply.message != "" {
			t.Errorf("the VPN answers %s with %v", name, reply)
		}
	}
	for _, connector := range []string{"portal", "radius"} {
		log := s.readLog(connector)
		for login, reason := range map[string]string{"ann": "password has expired", "bob": "has locked the person"} {
			if !hasLineWith(log, reason, "login="+login) || strings.Contains(log, "nobody\"") || strings.Contains(log, "=nobody") {
				t.Errorf("the log of %s lacks %q for %s, or has an unknown name:\n%s", connector, reason, login, log)
			}
		}
	}
}

func hasLineWith(text, first, second string) bool {
	for line := range strings.Lines(text) {
		if strings.Contains(line, first) && strings.Contains(line, second) {
			return true
		}
	}
	return false
}

func TestDirectoryTakesANewPasswordAfterTheSecondFactor(t *testing.T) {
	t.Parallel()
	const newPassword = "Grüezi & <so> on"
	s := startSite(t, siteConfig{company: true, portalKeys: "change_expired_passwords = true"})
	change := func(page *page, old, new, again string) *page {
		return page.submit("/password", fields{"password": old, "new": new, "again": again})
	}
	for login, expire := range map[string]func(string){"cara": s.directory.ExpirePassword, "dora": s.directory.DemandNewPassword} {
		e := s.hireEmployee(login)
		expire(login)
		e.trusted.restart()
		step := e.trusted.enterPassword(login).requireName("step").requireText("Your password has expired")
		form := step.enterCode(e.app.nextCode()).requireName("new-password")
		if e.trusted.isSignedIn() {
			t.Error("an expired password opens the account's page")
		}
		form = change(form, rig.Password, newPassword, "another").requireText("The two new passwords differ")
		form = change(form, "a wrong one", newPassword, newPassword).requireText("don't go together")
		form = change(form, rig.Password, "short", "short").requireName("new-password").requireText("short")
		change(form, rig.Password, newPassword, newPassword).requireText("Your password is changed")
		change(form, newPassword, "yet another one", "yet another one").requireText("Please begin again") // the cluster has ended its proof
		takesOld := s.beginVPN(login).isChallenge() && !s.directory.TakesFormerPassword()
		if !s.joinWiFi(login, newPassword+","+e.app.nextCode()).isAccept() || takesOld {
			t.Errorf("%s: RADIUS refuses the new password, or takes the old one", login)
		}
	}

	s.directory.ExpirePassword("bob")
	s.newBrowser().enterPassword("bob").requireText("You have no second factor yet")
	app, _ := s.enrolApp(s.invite("bob"))
	form := s.newBrowser().enterPassword("bob").enterCode(app.nextCode())
	s.suspendAccount("bob")
	change(form, rig.Password, newPassword, newPassword).requireText("Please begin again")
}
