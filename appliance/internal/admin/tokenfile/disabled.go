package tokenfile

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
)

// checkTokenInUse refuses a token that the old system doesn't accept. Otherwise, the import would make it work again.
func checkTokenInUse(row tabular.Row, record *tokenrecord.Record) error {
	isGuess, err := row.CheckInUse()
	if err != nil {
		return errors.New(err.Error() + leaveOutAdvice)
	}
	if column := row.FindDisuseRemark(); column != "" {
		return fmt.Errorf("its column %q warns of it. If that is about another token, give --ignore-column; otherwise, "+
			"remove the row, or leave it out with --skip-bad", column)
	}
	if isGuess {
		record.Note("its status is not known; it is taken as active")
	}
	return nil
}

// disabledLines has the line that disables each token and each owner. In joined lists, another line may call them active.
type disabledLines map[rowSubject]int

// rowSubject is a token or an owner. Only one field is set.
type rowSubject struct{ seed, serial, owner string }

// listSubjects names a row's token by its seed, by its serial number and by its owner.
func listSubjects(row tabular.Row) (seed, serial, owner rowSubject) {
	separators := strings.NewReplacer(" ", "", "-", "", "=", "")
	seed.seed = separators.Replace(strings.ToLower(cmp.Or(row.Get("secret"), row.Get("secret hex"))))
	serial.serial, owner.owner = row.Get("serial"), strings.ToLower(row.Get("account"))
	return seed, serial, owner
}

func findDisabledLines(t *tabular.Table) disabledLines {
	lines := disabledLines{}
	for row := range t.PreviewRows() {
		if checkTokenInUse(row, &tokenrecord.Record{}) == nil {
			continue
		}

		seed, serial, owner := listSubjects(row)
		lines[cmp.Or(seed, serial)] = row.Line // a token with a new seed keeps its serial number
		if row.MarksOwner() {
			lines[owner] = row.Line
		}
	}
	delete(lines, rowSubject{})
	return lines
}

// check refuses a row whose token or owner another line disables.
func (lines disabledLines) check(row tabular.Row) error {
	seed, serial, owner := listSubjects(row)
	if line := cmp.Or(lines[seed], lines[serial], lines[owner]); line != 0 {
		return fmt.Errorf("line %d says that this token or its owner is not in use; remove the line that is out of date", line)
	}
	return nil
}
