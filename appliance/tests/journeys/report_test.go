package journeys

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"strongroom.internal/appliance/tests/internal/site"
)

func TestReportShowsStaffTheNumbersAndNamesAsText(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{})
	staff := s.OpenReportDesk()
	failures := s.AddPeopleForReport()
	await := func(path string) *site.Page {
		for {
			if p := staff.Get(path); p.Name() != "report-progress" { // each request waits for the report
				return p
			}
		}
	}

	shown := await("/report").RequireName("report")
	for _, want := range []string{
		"Only text messages: 1", "Not enrolled: 4", "<bdi>&lt;b&gt;</bdi>", "<bdi>=SUM(1)</bdi>", "<bdi>*)(</bdi>",
		fmt.Sprintf("Sum</th><td>%d</td><td>1</td><td>1</td>", failures),
	} {
		if !strings.Contains(shown.HTML, want) {
			t.Errorf("%q is not on %v", want, shown)
		}
	}
	people := await("/report.csv?table=people").HTML
	for _, want := range []string{
		"\n*)(,,,false,", "\n<b>,,,false,,true,true,false\n", "\n'=SUM(1),", "\ntess,,phone,true,", "\nbob,,passkey",
	} {
		if !strings.Contains(people, want) {
			t.Errorf("%q is not in the CSV:\n%s", want, people)
		}
	}
	if p := staff.Get("/report.csv?group=%3Cb%3E"); p.Status != http.StatusNotFound {
		t.Errorf("an unknown group gets %v", p)
	}
	for _, path := range []string{"/report", "/report.csv"} {
		stranger := s.NewBrowser()
		stranger.Server = staff.Server
		stranger.Get(path).RequireName("sign-in")
	}
}
