package journeys

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestRadclientGetsInWithThePasswordAndEachCodeOfAPassOnce(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{People: []string{"ann"}})
	s.EnrolApp(s.Invite("ann"))
	codes := s.IssuePass("ann")
	signIn := func(code string) string {
		challenge := s.RunRadclient(fmt.Sprintf("User-Password = %q", rig.Password))
		return s.RunRadclient(fmt.Sprintf("User-Password = %q, %s", code,
			regexp.MustCompile(`State = 0x[0-9a-f]+`).FindString(challenge)))
	}
	inOneField := func(text string) string {
		return s.RunRadclient(fmt.Sprintf("Packet-Src-IP-Address = %s, User-Password = %q", site.WiFiGateway, text))
	}
	expect := func(what, answer, want string) {
		t.Helper()
		if !strings.HasPrefix(answer, want) {
			t.Errorf("%s gets %s", what, answer)
		}
	}
	expect("a code in the place of the password", s.RunRadclient(fmt.Sprintf("User-Password = %q", codes[0])), "Access-Reject")
	expect("a code alone", inOneField(codes[0]), "Access-Reject")
	expect("a code with a wrong password", inOneField("wrong,"+codes[0]), "Access-Reject")
	expect("the password and then a code", signIn(codes[0]), "Access-Accept")
	expect("the same code again", signIn(codes[0]), "Access-Challenge") // which asks for another
	expect("the password with the next code", inOneField(rig.Password+","+codes[1]), "Access-Accept")
	if verdict := s.RunPAM("ann", "").Answer(codes[2] + "\n"); verdict != "accepted" {
		t.Errorf("PAM says %q to a code", verdict)
	}
	s.Clock.Advance(site.PassLife + time.Minute)
	expect("a code after the end", inOneField(rig.Password+","+codes[3]), "Access-Reject")
}

func TestSessionOfAPassAddsAndTrustsNothing(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{People: []string{"ann"}})
	s.EnrolApp(s.Invite("ann"))
	codes := s.IssuePass("ann")
	before := len(s.ReadAccount("ann").Credentials)

	b := s.NewBrowser()
	b.TicksTrust = true
	b.EnterPassword("ann").RequireText("temporary pass").EnterCode(codes[0]).RequireName("account")
	for _, change := range []site.Fields{
		{"do": "add-app"},
		{"do": "add-backup-codes"},
		{"do": "add-app-password", "name": "Wi-Fi"},
		{"do": "add-passkey"},
		{"do": "suspend", "id": "backup-codes"},
	} {
		stepUp := b.ChangeAccount(change).RequireName("step")
		stepUp.PostCode(codes[1]).RequireName("step").RequireText("only signs you in")
	}
	if after := s.ReadAccount("ann").Credentials; len(after) != before {
		t.Errorf("the account now has %+v", after)
	}
	s.SignInWithCode("ann", codes[1])
}
