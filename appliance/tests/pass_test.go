package tests

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

func TestRadclientGetsInWithThePasswordAndEachCodeOfAPassOnce(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{people: []string{"ann"}})
	s.enrolApp(s.invite("ann"))
	codes := s.issuePass("ann")
	signIn := func(code string) string {
		challenge := s.runRadclient(fmt.Sprintf("User-Password = %q", rig.Password))
		return s.runRadclient(fmt.Sprintf("User-Password = %q, %s", code, regexp.MustCompile(`State = 0x[0-9a-f]+`).FindString(challenge)))
	}
	inOneField := func(text string) string {
		return s.runRadclient(fmt.Sprintf("Packet-Src-IP-Address = %s, User-Password = %q", wifiGateway, text))
	}
	expect := func(what, answer, want string) {
		t.Helper()
		if !strings.HasPrefix(answer, want) {
			t.Errorf("%s gets %s", what, answer)
		}
	}
	expect("a code in the place of the password", s.runRadclient(fmt.Sprintf("User-Password = %q", codes[0])), "Access-Reject")
	expect("a code alone", inOneField(codes[0]), "Access-Reject")
	expect("a code with a wrong password", inOneField("wrong,"+codes[0]), "Access-Reject")
	expect("the password and then a code", signIn(codes[0]), "Access-Accept")
	expect("the same code again", signIn(codes[0]), "Access-Challenge") // which asks for another
	expect("the password with the next code", inOneField(rig.Password+","+codes[1]), "Access-Accept")
	if verdict := s.runPAM("ann", "").answer(codes[2] + "\n"); verdict != "accepted" {
		t.Errorf("PAM says %q to a code", verdict)
	}
	s.clock.advance(passLife + time.Minute)
	expect("a code after the end", inOneField(rig.Password+","+codes[3]), "Access-Reject")
}

func TestSessionOfAPassAddsAndTrustsNothing(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{people: []string{"ann"}})
	s.enrolApp(s.invite("ann"))
	codes := s.issuePass("ann")
	before := len(s.readAccount("ann").Credentials)

	b := s.newBrowser()
	b.ticksTrust = true
	b.enterPassword("ann").requireText("temporary pass").enterCode(codes[0]).requireName("account")
	for _, change := range []fields{
		{"do": "add-app"},
		{"do": "add-backup-codes"},
		{"do": "add-app-password", "name": "Wi-Fi"},
		{"do": "add-passkey"},
		{"do": "suspend", "id": "backup-codes"},
	} {
		stepUp := b.changeAccount(change).requireName("step")
		stepUp.postCode(codes[1]).requireName("step").requireText("only signs you in")
	}
	if after := s.readAccount("ann").Credentials; len(after) != before {
		t.Errorf("the account now has %+v", after)
	}
	s.signInWithCode("ann", codes[1])
}
