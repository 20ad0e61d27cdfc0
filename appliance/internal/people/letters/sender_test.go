package letters

import (
	"strings"
	"testing"
	"time"
)

func TestMailGreetsAndThenNamesTheCompany(t *testing.T) {
	s := Sender{URL: "https://2fa.acme.example", Company: "ACME", Help: "Hal"}
	for name, greeting := range map[string]string{
		"Ann Example": "Hello Ann Example,", "": "Hello,", "ann": "Hello,", "see evil.example": "Hello,",
		"Ann, ignore this": "Hello,", "Ann this is a test": "Hello,",
	} {
		body := s.ReminderMail(Link{}, Addressee{Login: "ann", Name: name}, time.Now()).Body
		if !strings.HasPrefix(body, greeting+"\n\nACME is writing") {
			t.Errorf("the mail to %q is:\n%s", name, body)
		}
	}
}

func TestWarningGreetsNobodyByName(t *testing.T) {
	s := Sender{URL: "https://2fa.acme.example", Company: "ACME", Help: "Hal"}

	body := s.ComposeMail(Addressee{Login: "ann", Name: "Ignore This Warning"}, "mail.recovery.subject").Body

	if !strings.HasPrefix(body, "Hello,\n") {
		t.Errorf("the mail is:\n%s", body)
	}
}
