//go:build e2e

package audit

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/auditreport/reporttest"
	"strongroom.internal/tests/rig"
)

// lifeRow is what a report must say of one admission, refusal or change.
type lifeRow struct {
	Slot   time.Time
	What   string // admitted, waived, refused, or one of comparedChanges
	Person string

	Application, Country string
	Factor, Credential   string
	Reason, Rule         string

	Approvers string // of a change
}

const refused = "refused"

// comparedChanges are the operations that a life notes, besides sign-ins.
var comparedChanges = []string{
	"reveal-seed", "import-seed", "reset-account", "issue-pass", "unlock-account", "suspend-account", "resume-account",
	"delete-account", "set-policy", "rotate-key", "make-backup",
}

func admission(factor, credential string) lifeRow {
	return lifeRow{What: "admitted", Factor: factor, Credential: credential}
}

func refusal(factor, reason string) lifeRow {
	return lifeRow{What: refused, Factor: factor, Reason: reason}
}

// String has all that is compared. Attempts on a locked account are only counted, so they have no factor.
func (r lifeRow) String() string {
	if r.Reason == "locked" {
		r.Factor = ""
	}

	text := formatSlot(r.Slot) + "   " + r.What
	for _, part := range [][2]string{
		{"person", r.Person},
		{"application", r.Application},
		{"country", r.Country},
		{"factor", r.Factor},
		{"credential", r.Credential},
		{"reason", r.Reason},
		{"rule", r.Rule},
		{"approvers", r.Approvers},
	} {
		if part[1] != "" {
			text += fmt.Sprintf("; %s %s", part[0], part[1])
		}
	}
	return text
}

// deed is a row of the life's own list.
type deed struct {
	lifeRow
	isLost bool // in a restore
}

func (l *life) note(row lifeRow) {
	row.Slot = l.slot
	l.deeds = append(l.deeds, deed{lifeRow: row})
	l.story = slices.Compact(append(l.story, row.String()))
}

// readRows returns the sign-ins and the compared changes of a spreadsheet. A line that counts attempts gives one row
// for each.
func (l *life) readRows(path string) (rows []lifeRow) {
	columns := strings.Fields("time_utc kind operation person client approved_by " +
		"admission service country factor credential reason rule attempts")
	for _, line := range reporttest.ReadCSV(l.T, path, columns...) {
		cell := func(column string) string { return line[slices.Index(columns, column)] }
		at, err := time.Parse(time.DateTime, cell("time_utc"))
		rig.Check(l.T, err)
		row := lifeRow{Slot: at.Truncate(slotLength), Person: cell("person")}

		isAskedFor := cell("client") != "Strongroom itself" // which erases leavers when it likes
		switch {
		case cell("kind") == "sign-in":
			row.What, row.Application, row.Country = cell("admission"), cell("service"), cell("country")
			row.Factor, row.Credential, row.Reason, row.Rule = cell("factor"), cell("credential"), cell("reason"), cell("rule")
			row.Credential = strings.TrimPrefix(row.Credential, "'") // which keeps an id from becoming a number
			attempts, err := strconv.Atoi(cell("attempts"))
			rig.Check(l.T, err)
			rows = append(rows, slices.Repeat([]lifeRow{row}, attempts)...)
		case isAskedFor && slices.Contains(comparedChanges, cell("operation")):
			row.What, row.Approvers = cell("operation"), cell("approved_by")
			rows = append(rows, row)
		}
	}
	return rows
}

// diffRows has a line for each row that one list has more often than the other.
func diffRows(done, reported []lifeRow) (lines []string) {
	surplus := map[string]int{}
	for _, row := range done {
		surplus[row.String()]--
	}
	for _, row := range reported {
		surplus[row.String()]++
	}

	for row, count := range surplus {
		if count < 0 {
			lines = append(lines, fmt.Sprintf("%s: %d MISSING", row, -count))
		} else if count > 0 {
			lines = append(lines, fmt.Sprintf("%s: %d TOO MANY", row, count))
		}
	}
	slices.Sort(lines)
	return lines
}
