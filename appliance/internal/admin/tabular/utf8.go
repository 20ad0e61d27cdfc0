package tabular

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"strongroom.internal/cluster/text"
)

// CheckValues returns an error if a value of a row or a record isn't valid UTF-8. The caller adds the line.
func CheckValues(values ...string) error {
	for _, value := range values {
		if !utf8.ValidString(value) {
			return notUTF8InTable("one of its values")
		}
	}
	return nil
}

func notUTF8InTable(subject string) error {
	return fmt.Errorf(`%s %w (in Excel, as "CSV UTF-8")`, subject, text.ErrNotUTF8)
}

// checkRowEncoding returns an error if a row has invalid UTF-8 in a column that is read. Status columns count only if
// the caller leaves out disabled rows.
func (t *Table) checkRowEncoding(row Row) error {
	for i, value := range row.Cells {
		if !utf8.ValidString(value) && t.isValueUsed(i) {
			return notUTF8InTable(t.describeValueIn(i))
		}
	}
	return nil
}

func (t *Table) isValueUsed(index int) bool {
	decides := func(column stateColumn) bool { return column.index == index && column.kind != ignoredValues }
	return t.isColumn(index) || t.headings.State != nil && slices.ContainsFunc(t.states, decides)
}

// isColumn reports whether Row.Get reads the cell at an index.
func (t *Table) isColumn(index int) bool {
	return slices.Contains(slices.Collect(maps.Values(t.columnIndex)), index)
}

func (t *Table) describeValueIn(index int) string {
	return fmt.Sprintf("the value in the column %q", t.nameForFlags(index))
}

// checkHeaderEncoding refuses a heading that isn't valid UTF-8, if its column would be read once the file is saved as
// UTF-8. Otherwise, a column such as "Désactivé" would be left out as unknown.
func (t *Table) checkHeaderEncoding() error {
	for i, heading := range t.header.Cells {
		name := normalizeName(heading)
		isNamedByFlag := t.headings.State.findRule(numberedName(i)).kind != noState
		mayHaveState := t.headings.State != nil && !isNamedByFlag && maskedStateHeadings[nameFiller.ReplaceAllString(name, "")]
		if !utf8.ValidString(heading) && (t.isColumn(i) || mayHaveState) {
			return notUTF8InTable(fmt.Sprintf("line %d: the heading of column %d", t.header.Line, i+1))
		}
	}
	return nil
}

// maskLetters returns a known word as normalizeName sees it in a file with one byte for each letter: with U+FFFD for
// each one beyond ASCII. A match with such a mask is only ever a reason to refuse a file. Chinese and Japanese
// characters stay, because the masks of their short words would match too much.
func maskLetters(word string) string {
	const firstCJK = 0x2e80
	return strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII && r < firstCJK {
			return utf8.RuneError
		}
		return r
	}, word)
}

// maskedStateHeadings has the masks of the headings of status columns.
var maskedStateHeadings = func() wordSet {
	masks := newWordSet(maskLetters("état статус"))
	for heading := range stateColumns {
		masks[maskLetters(heading)] = true
	}
	return masks
}()

// stateWordsByMask has the truth values and states that have letters both in and beyond ASCII, such as "gelöscht".
// The mask of a Cyrillic word would match every name of its length.
var stateWordsByMask = func() map[string]string {
	words := map[string]string{}
	for _, set := range []wordSet{yes, no, inUse, notInUse} {
		for word := range set {
			mask := maskLetters(word)
			if mask != word && strings.Trim(mask, "\uFFFD") != "" {
				words[mask] = word
			}
		}
	}
	return words
}()

// suspectStateWord is normalizeName, but returns the truth value or state that a value in another encoding may be.
func suspectStateWord(value string) string {
	word := normalizeName(value)
	if suspect, isKnown := stateWordsByMask[word]; isKnown && !utf8.ValidString(value) {
		return suspect
	}
	return word
}
