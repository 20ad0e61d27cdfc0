package auditreport

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
)

// Some of the cuts go between the two entries of a sign-in.
func TestSeveralExportsGiveTheSpreadsheetOfOne(t *testing.T) {
	s, dir := newBusyQuarter(600), t.TempDir()
	s.names, s.parts = nil, 7
	c := s.export(t, dir)

	var sheets [][]byte
	for _, c.Export = range []string{c.Export, dir + "/parts"} {
		c.Out = c.Export + ".csv"
		check(t, c.Run(t.Context()))
		sheet, err := os.ReadFile(c.Out)
		check(t, err)
		sheets = append(sheets, sheet)
	}
	if !bytes.Equal(sheets[0], sheets[1]) {
		t.Error("the spreadsheets differ")
	}
}

func TestPageOfAPeriodKnowsWhatCameBefore(t *testing.T) {
	leaver, returner := pseudonymOf(1), pseudonymOf(2)
	c := specimenOf(
		audit.Entry{Operation: audit.OpReadLog, Detail: "search"},
		audit.Entry{Operation: "reveal-seed", Account: leaver},
		audit.Entry{Operation: "suspend-account", Account: leaver, Detail: "by the directory"},
		audit.Entry{Operation: "suspend-account", Account: returner, Detail: "by the directory"},
		audit.Entry{Operation: "resume-account", Account: returner, Detail: "by the directory"},
		audit.Entry{Time: dayLength, Operation: "verify", Account: leaver, Outcome: "accepted"},
		audit.Entry{Time: dayLength, Operation: "verify", Account: returner, Outcome: "accepted"},
		audit.Entry{Time: 2 * dayLength, Operation: "reveal-seed", Account: returner},
	).export(t, t.TempDir())
	c.Filter.Range = export.Asked{From: "2026-01-02", To: "2026-01-02"}

	answers := makePage(t, c).Text("answers")
	for _, want := range []string{"Revealed: 0.", "Accepted sign-ins after leaving: 1.", "Entries about reads: 0."} {
		expectText(t, answers, want)
	}
}

func TestEachFormatSaysThatItsPeriodIsIncomplete(t *testing.T) {
	c := specimenOf(audit.Entry{Operation: "verify"}).export(t, t.TempDir())
	c.Filter.Range = export.Asked{To: "2026-01-31"} // the log ends on its first day

	for _, format := range []string{".html", ".csv", ".jsonl"} {
		c.Out = c.Export + format
		if err := c.Run(t.Context()); !errors.Is(err, export.ErrIncomplete) {
			t.Errorf("the report as %s ends with %v", format, err)
		}
	}
}
