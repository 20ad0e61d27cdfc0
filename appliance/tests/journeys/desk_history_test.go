package journeys

import (
	"io"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/cli"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

const annsDeskPage = "/person?login=ann"

func TestDeskKeepsADenialAtTheTopForAWeek(t *testing.T) {
	t.Parallel()
	s, d := site.StartWithDesk(t)
	d.EnrolStaff("hal")
	hal, phone := d.SignIn("hal"), s.InviteOwnApp("ann", true)
	deny := func(reason string) {
		s.BeginVPN("ann")
		phone.DenyWithReason(s.FindNewestSignIn("ann", time.Time{}), reason)
	}

	deny("mistake")
	hal.Get(annsDeskPage).RequireTone("unsure").RequireText("by mistake")
	deny("not_me")
	const alarm = "answered “That Wasn't Me” to a sign-in at vpn"
	hal.Get(annsDeskPage).RequireTone("bad").RequireText(alarm)

	for range 21 {
		challenge := s.BeginVPN("ann")
		challenge.EnterCode(phone.Allow(s.FindNewestSignIn("ann", time.Time{})))
		s.Clock.Advance(time.Minute)
	}
	s.Clock.Advance(6 * 24 * time.Hour)
	shown := d.SignIn("hal").Get(annsDeskPage).RequireTone("bad").RequireText(alarm)
	if rows := shown.ReadDeskRows(); !strings.Contains(strings.Join(rows, ""), "That Wasn't Me") {
		t.Errorf("later sign-ins have displaced the denial's row: %q", rows)
	}

	s.Clock.Advance(24 * time.Hour)
	d.SignIn("hal").Get(annsDeskPage).RequireTone("good")
}

func TestDeskAdvisesOnWhatHasHappened(t *testing.T) {
	t.Parallel()
	s := site.StartWithNamedClients(t)
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	hal := s.OpenDesk()

	s.JoinWiFi("ann", rig.Password)
	instructions := hal.Get(annsDeskPage).RequireText("doesn't show a try without a code").ReadElement("div", "instructions")
	if !strings.Contains(instructions, "wifi") {
		t.Errorf("staff aren't told what to type at the gateway: %q", instructions)
	}

	s.JoinWiFi("ann", rig.Password+","+app.ComputeCode(1))
	hal.Get(annsDeskPage).RequireTone("unsure").RequireText("clock to automatic")

	b := s.NewBrowser()
	b.TicksTrust = true
	b.EnterPassword("ann").EnterCode(app.NextCode()).RequireName("account")
	hal.Get(annsDeskPage).RequireTone("good").Submit("/end-session", site.Fields{"session": "all"}) // which ends the trust too
	b.Restart()
	b.EnterPassword("ann")
	if shown := hal.Get(annsDeskPage).RequireText("the browser is no longer trusted"); shown.Shows("clock") {
		t.Errorf("a cookie has no clock: %v", shown)
	}
}

func TestDeskWarnsOfWhatMakesAPassUseless(t *testing.T) {
	t.Parallel()
	s := site.StartWithNamedClients(t)
	s.EnrolApp(s.InviteWithID("ann"))
	hal := s.OpenDesk()
	expectWarnings := func(act, want string) {
		t.Helper()
		got := hal.Get("/acts/"+act+"?account=ann").RequireName("act").ReadElement("div", "warnings")
		if !strings.HasSuffix(got, want) || want == "" && got != "" {
			t.Errorf("the form for %s warns %q, want %q", act, got, want)
		}
	}
	expectWarnings("reset", "")
	expectWarnings("pass", "")

	pass := s.IssuePass("ann")
	expectWarnings("reset", "ask for it after the reset.")
	expectWarnings("stolen-phone", "ask for it after the reset.")

	apps, wifi := []string{wire.MethodOTP}, []string{"wifi"}
	paper := wire.Rule{Name: "paper", Applications: wifi, Methods: []string{wire.MethodBackupCode}}
	for _, c := range []struct {
		rules     []wire.Rule
		warning   string
		opensWiFi bool
	}{
		{[]wire.Rule{{Name: "trial", Methods: apps, ReportOnly: true}}, "A new pass ends the one that they have.", true},
		{[]wire.Rule{paper, {Name: "apps", Methods: apps}}, "refuses a pass everywhere except at wifi.", true},
		{[]wire.Rule{{Name: "apps", Applications: wifi, Methods: apps}}, "rule apps (only otp) refuses a pass at wifi.", false},
		{[]wire.Rule{{Name: "away", Networks: []string{"192.0.2.0/24"}, Deny: true}}, "their address or groups.", false},
	} {
		s.SetRules(c.rules...)
		expectWarnings("pass", c.warning)
		if reply := s.JoinWiFi("ann", rig.Password+","+pass[0]); reply.IsAccept() != c.opensWiFi {
			t.Errorf("the desk warns %q, and the gateway answers %v", c.warning, reply)
		} else if c.opensWiFi {
			pass = pass[1:]
		}
	}

	form, _ := hal.Get("/acts/pass?account=ann").FindForm("/acts/pass", nil)
	hal.Post("/acts/pass", form.FillIn(site.Fields{"hours": "24"})).RequireName("proposal").RequireText("rule away")

	s.SetRules(wire.Rule{Name: "keys", Methods: []string{wire.MethodPasskey}})
	hal.Get("/acts/invite?account=ann").RequireText("demands a passkey")

	var said strings.Builder
	program := cli.Program{Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: &said}
	key := string(s.Node.IssueCredentials("tenant/" + site.Tenant + "/helpdesk/terminal"))
	code := program.Run(t.Context(), []string{"account", "pass", "ann", "--nodes", s.Node.Address, "--credentials", key})
	if code != 0 || !strings.Contains(said.String(), "keys (only passkey) refuses a pass everywhere") {
		t.Errorf("`account pass` ends with %d, and says %s", code, &said)
	}
}

func TestDeskSaysThatASuspendedAccountCannotUseItsLink(t *testing.T) {
	t.Parallel()
	s, d := site.StartWithDesk(t)
	d.EnrolStaff(site.DeskStaff...)
	s.NameOfficers(site.DeskStaff[1:]...)
	s.EnrolApp(s.InviteWithID("ann"))
	s.SuspendAccount("ann")

	hal := d.SignIn("hal")
	reset := ask(d, hal, "reset", "ann", site.Fields{"mail-to": "", "credential": s.ReadAccount("ann").Credentials[0].ID})
	approveAt(d, hal.Server, reset)

	hal.Get(reset).Submit(reset+"/show", nil).RequireName("handover").RequireText("the account is suspended")
}

func TestDeskAgreesWithOpenLDAPOnAnExpiredPassword(t *testing.T) {
	t.Parallel()
	s := site.StartWithNamedClients(t)
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	hal := s.OpenDesk()
	expect := func(getsIn bool, tone, text string) {
		t.Helper()
		if reply := s.JoinWiFi("ann", rig.Password+","+app.NextCode()); reply.IsAccept() != getsIn {
			t.Errorf("the gateway answers %v", reply)
		}
		hal.Get(annsDeskPage).RequireTone(tone).RequireText(text)
	}

	s.Directory.ExpirePassword("ann")
	expect(false, "bad", "Their password has expired")
	s.Directory.SetPolicy("pwdGraceAuthNLimit", "3")
	hal.Get(annsDeskPage).RequireTone("unsure").RequireText("Their password may have expired")
	s.Directory.SetPolicy("pwdMaxAge", "0")
	expect(true, "good", "Nothing here keeps them out")
}
