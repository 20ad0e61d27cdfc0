package tabular

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"strongroom.internal/cluster/text"
)

// maxDoubtsShown bounds the columns that one error names.
const maxDoubtsShown = 10

// checkStateColumns refuses a table that has a column which may mark rows as disabled, but whose meaning is unclear. It
// examines only the rows that would count as active. So a column that merely repeats a known status column is accepted.
func (t *Table) checkStateColumns() error {
	if err := t.checkConditionsMatch(); err != nil {
		return err
	}

	surveys := t.newSurveys()
	if len(surveys) == 0 {
		return nil
	}
	for row := range t.PreviewRows() {
		if _, err := row.CheckInUse(); err == nil {
			for _, survey := range surveys {
				survey.addValue(cell{row.At(survey.index), row.Line})
			}
		}
	}

	var doubts []string
	for _, survey := range surveys {
		example := survey.findDoubt()
		if example.exists() && survey.notUTF8.exists() {
			return notUTF8InTable(fmt.Sprintf("the column %q may say who is disabled, and its value in line %d",
				t.nameForFlags(survey.index), survey.notUTF8.line))
		}
		if example.exists() && len(doubts) < maxDoubtsShown {
			doubts = append(doubts, fmt.Sprintf("the column %q may say who is disabled: line %d has %s",
				t.nameForFlags(survey.index), example.line, example.describe()))
		}
	}
	if len(doubts) == 0 {
		return nil
	}
	return fmt.Errorf("%s\nSay what it means with --disabled-if 'COLUMN=VALUE' or --active-if 'COLUMN=VALUE'. "+
		"If it means something else, give --ignore-column 'COLUMN'", strings.Join(doubts, "\n"))
}

// checkConditionsMatch returns an error if --disabled-if matches no row, although its column has several different
// values. The flag's value may be misspelt.
func (t *Table) checkConditionsMatch() error {
	for _, column := range t.states {
		if len(column.disabled) == 0 || len(column.active) > 0 {
			continue
		}

		values := wordSet{}
		for row := range t.PreviewRows() {
			if !utf8.ValidString(row.At(column.index)) { // it may be the value that the flag names
				return notUTF8InTable(fmt.Sprintf("line %d: %s", row.Line, t.describeValueIn(column.index)))
			}
			values[normalizeState(row.At(column.index))] = true
		}
		switch name := t.nameForFlags(column.index); {
		case slices.ContainsFunc(column.disabled, func(value string) bool { return values[value] }):
		case len(values) > 1:
			return fmt.Errorf("--disabled-if matches none of the values in the column %q; "+
				"check its spelling, or name the values of active people with --active-if", name)
		default:
			t.addNote("--disabled-if matches no row in the column %q", name)
		}
	}
	return nil
}

// PreviewRows returns the rows that can be split into their columns, without footers, and adds no notes.
func (t *Table) PreviewRows() iter.Seq[Row] {
	return func(yield func(Row) bool) {
		preview := *t
		preview.Notes, preview.noted = nil, nil
		for row, err := range preview.Rows() {
			isFooter := row.width == 1 && strings.Contains(row.At(0), " ")
			isSplit := row.Err == nil || errors.Is(row.Err, text.ErrNotUTF8)
			if err == nil && isSplit && !isFooter && !yield(row) {
				return
			}
		}
	}
}

// nameForFlags returns a column's name, or "column N" if it has none that can be shown.
func (t *Table) nameForFlags(index int) string {
	if name := t.header.At(index); name != "" && utf8.ValidString(name) && canBeShown(name) {
		return name
	}
	return numberedName(index)
}

func numberedName(index int) string { return fmt.Sprint("column ", index+1) }

// canBeShown reports whether a text is short, and can be neither a seed nor a phone number.
func canBeShown(s string) bool {
	const maxBytes, maxDigits = 80, 4
	digits := 0
	for _, r := range s {
		if '0' <= r && r <= '9' {
			digits++
		}
	}
	return len(s) <= maxBytes && !LooksSecret(s) && (digits <= maxDigits || parseDays(s) != nil)
}

func isNumber(s string) bool { return strings.Trim(s, "0123456789") == "" }

// cell is a value with its line. The zero value is no cell.
type cell struct {
	value string
	line  int
}

func (c cell) exists() bool { return c.line > 0 }

func (c cell) describe() string {
	switch {
	case c.value == "":
		return "no value"
	case canBeShown(c.value):
		return fmt.Sprintf("%q", c.value)
	}
	return "a value that isn't understood"
}

// newSurveys returns a columnSurvey for each column whose meaning isn't certain, to find out whether it may mark rows
// as disabled.
func (t *Table) newSurveys() (surveys []*columnSurvey) {
	kinds := map[int]stateKind{}
	for _, column := range t.states {
		kinds[column.index] = column.kind
	}

	read := slices.Collect(maps.Values(t.columnIndex))
	for i := range t.header.width {
		name, kind := normalizeName(t.header.At(i)), kinds[i]
		isUnknown := kind == noState && !slices.Contains(read, i) && !otherTopic.MatchString(name)
		if isUnknown || slices.Contains([]stateKind{statusWord, trueIfInUse, lastDay, windowsExpiry}, kind) {
			surveys = append(surveys, &columnSurvey{index: i, name: name, kind: kind, subject: t.subject})
		}
	}
	return surveys
}
