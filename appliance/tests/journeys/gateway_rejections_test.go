package journeys

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/connect/radius"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestGatewayHasOneHintForAllRejections(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{People: []string{"ann", "invited", "uninvited", "suspended", "disabled"}})
	s.EnrolApp(s.InviteWithID("ann"))
	s.InviteWithID("invited")
	s.EnrolApp(s.InviteWithID("suspended"))
	s.SuspendAccount("suspended")
	s.Directory.Disable("disabled")

	const inOneField = "Type your password and then your code in one field (a comma before a backup code)."
	gateways := []struct{ settings, hint string }{
		{"accepts = ['password_and_code']", inOneField},
		{"accepts = ['password_and_code', 'app_password']", inOneField + " Or an app password."}, // the longest
		{"accepts = ['challenge']", "Type your password alone. You are asked for your code next."},
		{"accepts = ['code']", "Type a new code by itself."},
		{"accepts = ['app_password']", "Type an app password, not your usual password."},
		{
			"accepts = ['password_and_code', 'app_password']\ncode_digits = 8",
			"Type your password, a comma and your code, in the same field. Or an app password.",
		},
	}
	var settings []string
	for _, gateway := range gateways {
		settings = append(settings, gateway.settings)
	}
	help := strings.Repeat("x", radius.MaxHelp)
	s.StartGateways(fmt.Sprintf("help = %q\n%s", help, s.LDAPTable()), settings...)

	texts := []string{rig.Password, rig.Password + ",000000", "wrong", "wrong,000000", "000000", "abcd-efgh-ijkm-npqr"}
	for i, gateway := range gateways {
		want := fmt.Sprintf("Access-Reject %q", gateway.hint+" Setup not finished? Use your invitation, or ask "+help+".")
		for _, name := range []string{"ann", "invited", "uninvited", "suspended", "disabled", "unknown"} {
			for _, typed := range texts {
				reply := s.AskGateway(i+1, name, typed)
				if isAskedForCode := reply.IsChallenge() && typed == rig.Password; !isAskedForCode && reply.String() != want {
					t.Errorf("%s: %s types %q, and gets %v", gateway.settings, name, typed, reply)
				}
			}
		}
	}
}

func TestGatewayLogsOnlyLoginsThatExist(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	s.JoinWiFi("my-secret-password", "ann")
	s.JoinWiFi("BOB", rig.Password)
	s.RunRadclient(`CHAP-Password = "123456"`)

	for _, line := range []string{`accept" gateway=`, `accept" login=bob `, `why="CHAP.*login=ann `} {
		rig.Eventually(t, func(context.Context) error {
			if !regexp.MustCompile(line).MatchString(s.ReadLog("radius")) {
				return fmt.Errorf("the log lacks %s", line)
			}
			return nil
		})
	}
	if log := s.ReadLog("radius"); strings.Contains(log, "my-secret") || strings.Contains(log, rig.Password) {
		t.Errorf("the log has a password:\n%s", log)
	}
}

func TestPasswordThatEndsInDigitsLocksNobodyInTheDirectory(t *testing.T) {
	t.Parallel()
	const password = "Summer-202612"
	s := site.StartWithRules(t, site.Config{})
	s.Directory.SetPassword("ann", password)
	if s.Directory.Kind == "openldap" { // which demands a change of a password that an administrator has set
		s.Directory.Set("ann", "pwdReset")
	}
	link := s.InviteWithID("ann")
	s.WaiveAll("g1")
	s.StartGateways(s.LDAPTable(), "")
	s.AskGateway(1, "bob", "wrong") // after which the server surely knows the waiver
	expect := func(typed, wantAnswer string, wantCount int) {
		t.Helper()
		answer := s.RunRadclient(fmt.Sprintf("User-Password = %q", typed))
		if count := s.Directory.CountWrongPasswords("ann"); !strings.HasPrefix(answer, wantAnswer) || count != wantCount {
			t.Fatalf("after %q, the directory counts %d wrong passwords, want %d: %s", typed, count, wantCount, answer)
		}
	}

	expect("Winter-202612", "Access-Reject", 1)
	expect(password, "Access-Accept", 0)

	app, _ := s.EnrolApp(link)
	for range 10 {
		expect(password, "Access-Reject", 1)
	}
	expect(password+app.NextCode(), "Access-Accept", 0)

	// Each guess counts once, also that of a text which the server has remembered before.
	expect(password, "Access-Reject", 1)
	expect("Summer-202613", "Access-Reject", 2)
	expect(password, "Access-Reject", 3)
}

func TestChallengeSaysWhatAnAccountLacksOnlyAfterThePassword(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{People: []string{"ann", "invited", "uninvited"}})
	s.InviteOwnApp("ann", false)
	s.InviteWithID("invited")
	s.StartGateways(s.LDAPTable(), "accepts = ['challenge']", "accepts = ['challenge']\ngateway_checks_password = true")

	for _, name := range []string{"invited", "uninvited"} {
		reply, want := s.AskGateway(1, name, rig.Password), "no second factor yet"
		if name == "uninvited" && !reply.IsChallenge() {
			want = "Setup not finished?" // some names without an account pretend to take only passkeys
		}
		if !strings.Contains(reply.Message, want) {
			t.Errorf("%s gets %v", name, reply)
		}
		if reply := s.AskGateway(2, name, "unchecked"); strings.Contains(reply.Message, "no second factor") {
			t.Errorf("a stranger learns about %s: %v", name, reply)
		}
	}
	if reply := s.AskGateway(1, "ann", rig.Password); !reply.IsChallenge() || strings.Contains(reply.Message, "sms") {
		t.Errorf("somebody without a number gets %v", reply)
	}
	if reply := s.AskGateway(2, "ann", "unchecked"); !strings.Contains(reply.Message, "If you have added a phone number") {
		t.Errorf("a stranger gets %v", reply)
	}
}
