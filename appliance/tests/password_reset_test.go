package tests

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/tests/rig"
)

const chosenPassword = "a new password, 2027"

// startSiteWithResets has the group "Help desk", whose members get no password from a device.
func startSiteWithResets(t *testing.T, people ...string) *site {
	return startSite(t, siteConfig{
		people: people, company: true, policy: func(p *wire.Policy) { p.AllowWebReset = true },
		portalTables: func(d *rig.Directory) string {
			d.AddResetter()
			d.Add("desk-worker")
			return d.ResetTable(d.AddGroup("Help desk", "desk-worker"))
		},
	})
}

func (s *site) takesPassword(name, password string) bool {
	s.t.Helper()
	return s.newBrowser().get("/").submit("/", fields{"user": name, "password": password}).name() != "password"
}

func TestDeviceSetsANewPasswordInTheDirectory(t *testing.T) {
	t.Parallel()
	s := startSiteWithResets(t, "ann")
	phone := s.inviteOwnApp("ann", true)
	appPassword := s.signInWithCode("ann", phone.offline.nextCode()).changeAccount(fields{"do": "add-app-password", "name": "Wi-Fi"}).readAppPassword()
	s.newBrowser().get("/").requireText("Forgot your password?").browser.get("/forgot").requireText("on your trusted device")
	s.clock.advance(6 * day)
	s.requireProblem(phone.askForPasswordReset(), "reset-waits")
	s.clock.advance(2 * day)

	generation := s.readAccount("ann").Credentials[0].Generation
	pass := s.requireProblem(phone.askForPasswordReset(), "").Pass
	if refused := s.requireProblem(phone.setPassword(pass, "short"), "explained"); !strings.Contains(refused.Values["text"], "too short") {
		t.Errorf("a short password gets %v", refused)
	}
	if !s.takesPassword("ann", rig.Password) || !s.joinWiFi("ann", appPassword).isAccept() {
		t.Fatal("a password that was refused has changed something")
	}
	s.requireProblem(phone.setPassword(pass, chosenPassword), "")
	s.requireProblem(phone.setPassword(pass, "a third password"), "reset-over")
	if !s.takesPassword("ann", chosenPassword) || s.joinWiFi("ann", appPassword).isAccept() {
		t.Error("the new password is refused, or the app password works")
	}
	if works := s.takesPassword("ann", rig.Password); works != s.directory.TakesFormerPassword() {
		t.Errorf("the old password works: %t", works)
	}
	if s.readAccount("ann").Credentials[0].Generation == generation {
		t.Error("the cluster has ended no proofs")
	}
	s.notices.await(func(n wire.Notice) bool { return n.Type == wire.NoticePasswordReset })
}

func TestDeviceSetsNoGuardedPasswordInTheDirectory(t *testing.T) {
	t.Parallel()
	people := []string{"unlocked", "otto", "hal", "admin", "ann", "bob", "cara", "dan", "eve", "olaf"}
	s := startSiteWithResets(t, people...)
	_, err := s.frontend.PutAccount(t.Context(), "olaf", wire.NewAccount{Person: &wire.Person{ID: s.directory.ID("olaf"), Login: "Omar"}})
	rig.Check(t, err)
	phones := map[string]ownApp{}
	for _, name := range people {
		phones[name] = s.inviteOwnApp(name, name != "unlocked")
	}
	s.directory.AddGroup("Night shift", "hal")
	s.directory.AddMember("Help desk", "Night shift")
	s.clock.advance(8 * day)
	refused := []string{"unlocked", "otto", "olaf", "hal"} // otto and omar are officers
	if s.directory.Protect("admin") {
		refused = append(refused, "admin")
	}
	for _, name := range refused {
		s.requireProblem(phones[name].askForPasswordReset(), "reset-refused")
	}

	for _, between := range []struct {
		name, problem string
		happen        func(name string)
	}{
		{"ann", "reset-over", func(name string) { s.suspendAccount(name); s.resumeAccount(name) }},
		{"bob", "reset-refused", func(name string) { s.directory.AddMember("Help desk", name) }},
		{"cara", "reset-refused", s.directory.Disable},
		{"eve", "reset-over", func(string) { s.changePolicy(func(p *wire.Policy) { p.WebResetDays = 8 }) }},
		{"dan", "reset-refused", func(string) { s.changePolicy(func(p *wire.Policy) { p.AllowWebReset = false }) }},
	} {
		pass := s.requireProblem(phones[between.name].askForPasswordReset(), "").Pass
		between.happen(between.name)
		s.requireProblem(phones[between.name].setPassword(pass, chosenPassword), between.problem)
	}
	s.directory.Enable("cara")
	for _, name := range people {
		if !s.takesPassword(name, rig.Password) {
			t.Errorf("the password of %s has changed", name)
		}
	}
	s.newBrowser().get("/forgot").requireText("You can’t set a new one here")
}

func TestLeaversDeviceSetsNoNewcomersPassword(t *testing.T) {
	t.Parallel()
	s := startSiteWithResets(t, "ann")
	leaver := s.inviteOwnApp("ann", true)
	s.clock.advance(8 * day)
	s.requireProblem(leaver.askForPasswordReset(), "")
	s.directory.Set("ann", "createTimestamp", time.Now().Add(time.Hour).UTC().Format("20060102150405Z")) // as a newcomer's entry has
	s.requireProblem(leaver.askForPasswordReset(), "reset-refused")
}

func TestPasswordResetRefusesSettingsThatWeakenItsGuards(t *testing.T) {
	t.Parallel()
	s := startSiteWithResets(t, "ann")
	path := filepath.Join(s.connectorDirs[connect.Portal.Name], "config.toml")
	settings, err := os.ReadFile(path)
	rig.Check(t, err)
	for want, changed := range map[string]string{
		"receipts_for_tenant": `receipts_for_tenant = "acme"` + "\n" + string(settings),
		"the key kind":        strings.Replace(string(settings), `kind = "openldap"`, `filter = "(uid={name})"`, 1),
		"refused_groups":      strings.Replace(string(settings), "refused_groups", "# refused_groups", 1),
	} {
		if err := connect.Portal.Check(rig.Write(t, path, changed), hclog.NewNullLogger()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error about %s, got %v", want, err)
		}
	}
}
