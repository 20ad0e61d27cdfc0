package journeys

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func takesPassword(s *site.Site, name, password string) bool {
	s.T.Helper()
	return s.NewBrowser().Get("/").Submit("/", site.Fields{"user": name, "password": password}).Name() != "password"
}

func TestDeviceSetsANewPasswordInTheDirectory(t *testing.T) {
	t.Parallel()
	s := site.StartWithResets(t, "ann")
	phone := s.InviteOwnApp("ann", true)
	appPassword := s.SignInWithCode("ann", phone.Offline.NextCode()).
		ChangeAccount(site.Fields{"do": "add-app-password", "name": "Wi-Fi"}).ReadAppPassword()
	s.NewBrowser().Get("/").RequireText("Forgot your password?").Browser.Get("/forgot").RequireText("on your trusted device")
	s.Clock.Advance(6 * site.Day)
	s.RequireProblem(phone.AskForPasswordReset(), "reset-waits")
	s.Clock.Advance(2 * site.Day)

	generation := s.ReadAccount("ann").Credentials[0].Generation
	pass := s.RequireProblem(phone.AskForPasswordReset(), "").Pass
	refused := s.RequireProblem(phone.SetPassword(pass, "short"), "explained")
	if !strings.Contains(refused.Values["text"], "too short") {
		t.Errorf("a short password gets %v", refused)
	}
	if !takesPassword(s, "ann", rig.Password) || !s.JoinWiFi("ann", appPassword).IsAccept() {
		t.Fatal("a password that was refused has changed something")
	}
	s.RequireProblem(phone.SetPassword(pass, site.ChosenPassword), "")
	s.RequireProblem(phone.SetPassword(pass, "a third password"), "reset-over")
	if !takesPassword(s, "ann", site.ChosenPassword) || s.JoinWiFi("ann", appPassword).IsAccept() {
		t.Error("the new password is refused, or the app password works")
	}
	if works := takesPassword(s, "ann", rig.Password); works != s.Directory.TakesFormerPassword() {
		t.Errorf("the old password works: %t", works)
	}
	if s.ReadAccount("ann").Credentials[0].Generation == generation {
		t.Error("the cluster has ended no proofs")
	}
	s.Notices.Await(func(n wire.Notice) bool { return n.Type == wire.NoticePasswordReset })
}

func TestDeviceSetsNoGuardedPasswordInTheDirectory(t *testing.T) {
	t.Parallel()
	people := []string{"unlocked", "otto", "hal", "admin", "ann", "bob", "cara", "dan", "eve", "olaf"}
	s := site.StartWithResets(t, people...)
	_, err := s.Frontend.PutAccount(t.Context(), "olaf", wire.NewAccount{
		Person: &wire.Person{ID: s.Directory.ID("olaf"), Login: "Omar"},
	})
	rig.Check(t, err)
	phones := map[string]site.OwnApp{}
	for _, name := range people {
		phones[name] = s.InviteOwnApp(name, name != "unlocked")
	}
	s.Directory.AddGroup("Night shift", "hal")
	s.Directory.AddMember("Help desk", "Night shift")
	s.Clock.Advance(8 * site.Day)
	refused := []string{"unlocked", "otto", "olaf", "hal"} // otto and omar are officers
	if s.Directory.Protect("admin") {
		refused = append(refused, "admin")
	}
	for _, name := range refused {
		s.RequireProblem(phones[name].AskForPasswordReset(), "reset-refused")
	}

	for _, between := range []struct {
		name, problem string
		happen        func(name string)
	}{
		{"ann", "reset-over", func(name string) { s.SuspendAccount(name); s.ResumeAccount(name) }},
		{"bob", "reset-refused", func(name string) { s.Directory.AddMember("Help desk", name) }},
		{"cara", "reset-refused", s.Directory.Disable},
		{"eve", "reset-over", func(string) { s.ChangePolicy(func(p *wire.Policy) { p.WebResetDays = 8 }) }},
		{"dan", "reset-refused", func(string) { s.ChangePolicy(func(p *wire.Policy) { p.AllowWebReset = false }) }},
	} {
		pass := s.RequireProblem(phones[between.name].AskForPasswordReset(), "").Pass
		between.happen(between.name)
		s.RequireProblem(phones[between.name].SetPassword(pass, site.ChosenPassword), between.problem)
	}
	s.Directory.Enable("cara")
	for _, name := range people {
		if !takesPassword(s, name, rig.Password) {
			t.Errorf("the password of %s has changed", name)
		}
	}
	s.NewBrowser().Get("/forgot").RequireText("You can’t set a new one here")
}

func TestLeaversDeviceSetsNoNewcomersPassword(t *testing.T) {
	t.Parallel()
	s := site.StartWithResets(t, "ann")
	leaver := s.InviteOwnApp("ann", true)
	s.Clock.Advance(8 * site.Day)
	s.RequireProblem(leaver.AskForPasswordReset(), "")
	// A newcomer's entry has such a time.
	s.Directory.Set("ann", "createTimestamp", time.Now().Add(time.Hour).UTC().Format("20060102150405Z"))
	s.RequireProblem(leaver.AskForPasswordReset(), "reset-refused")
}

func TestPasswordResetRefusesSettingsThatWeakenItsGuards(t *testing.T) {
	t.Parallel()
	s := site.StartWithResets(t, "ann")
	path := filepath.Join(s.ConnectorDirs[connect.Portal.Name], "config.toml")
	settings, err := os.ReadFile(path)
	rig.Check(t, err)
	for want, changed := range map[string]string{
		"receipts_for_tenant": `receipts_for_tenant = "acme"` + "\n" + string(settings),
		"refused_groups":      strings.Replace(string(settings), "refused_groups", "# refused_groups", 1),
	} {
		err := connect.Portal.Check(rig.Write(t, path, changed), hclog.NewNullLogger())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error about %s, got %v", want, err)
		}
	}
}
