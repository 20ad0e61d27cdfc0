package tests

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// openReportDesk starts a help desk, and returns a browser in which a member of its staff is signed in. Its paths are the desk's.
func (s *site) openReportDesk() *browser {
	s.t.Helper()
	d := s.startDesk(`staff_accounts = ["bob"]`)
	d.enrolStaff("bob")
	return d.signIn("bob")
}

// addPeopleForReport adds names that could be code, one person with only a phone, a reset, and a lock.
func (s *site) addPeopleForReport() (failures int) {
	s.t.Helper()
	for _, name := range []string{"<b>", "=SUM(1)", "*)(", "tess"} {
		s.invite(name)
	}
	const number = "+41445550167"
	var added *wire.Answer
	code := s.receiveCode(number, func() {
		var err error
		added, err = s.frontend.AddCredential(s.t.Context(), "tess", wire.NewCredential{
			Phone: &wire.Phone{Number: wire.NewSecret(number), Channel: wire.ChannelText},
		})
		rig.Check(s.t, err)
	})
	s.requireDone(s.frontend.ConfirmCredential(s.t.Context(), "tess", added.Issued.Credential, wire.Confirmation{Code: wire.NewSecret(code)}))
	s.enrolApp(s.invite("ann"))
	s.resetAccount("ann")
	for ; ; failures++ {
		answer, err := s.frontend.Verify(s.t.Context(), "<b>", wire.Verification{Code: wire.NewSecret(fmt.Sprintf("%06d", failures))})
		rig.Check(s.t, err)
		if answer.Outcome == wire.Locked {
			return failures
		}
	}
}

func TestReportShowsStaffTheNumbersAndNamesAsText(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{})
	staff := s.openReportDesk()
	failures := s.addPeopleForReport()
	await := func(path string) *page {
		for {
			if p := staff.get(path); p.name() != "report-progress" { // each request waits for the report
				return p
			}
		}
	}

	shown := await("/report").requireName("report")
	for _, want := range []string{
		"Only text messages: 1", "Not enrolled: 4", "<bdi>&lt;b&gt;</bdi>", "<bdi>=SUM(1)</bdi>", "<bdi>*)(</bdi>",
		fmt.Sprintf("Sum</th><td>%d</td><td>1</td><td>1</td>", failures),
	} {
		if !strings.Contains(shown.html, want) {
			t.Errorf("%q is not on %v", want, shown)
		}
	}
	people := await("/report.csv?table=people").html
	for _, want := range []string{"\n*)(,,,false,", "\n<b>,,,false,,true,true,false\n", "\n'=SUM(1),", "\ntess,,phone,true,", "\nbob,,passkey"} {
		if !strings.Contains(people, want) {
			t.Errorf("%q is not in the CSV:\n%s", want, people)
		}
	}
	if p := staff.get("/report.csv?group=%3Cb%3E"); p.status != http.StatusNotFound {
		t.Errorf("an unknown group gets %v", p)
	}
	for _, path := range []string{"/report", "/report.csv"} {
		stranger := s.newBrowser()
		stranger.server = staff.server
		stranger.get(path).requireName("sign-in")
	}
}
