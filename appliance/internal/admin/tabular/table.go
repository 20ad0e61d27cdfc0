package tabular

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"strongroom.internal/appliance/internal/base/spreadsheet"
)

// Table is a parsed text whose values are separated by commas, semicolons, tabs or bars, or the people of an LDIF file.
// It leaves out empty rows, rows that only draw a line, and comments (which begin with #). Its notes and errors never
// quote a value that could be a seed.
type Table struct {
	// Notes say what was guessed or left out. They are complete when all rows have been read.
	Notes []string

	body         rowSplitter
	headings     Header
	isColumnName func(string) bool // by any of the names in the Header
	header       Row               // without cells if there is none
	columnIndex  map[string]int    // where each column is
	width        int               // up to the last column that is read
	candidates   []string          // the names of the columns that could have the account, if there are several
	subject      Subject
	states       []stateColumn
	isRead       map[int]bool    // by the index of a column
	noted        map[string]bool // the formats of addNoteOnce
}

// NewTable finds the header and the separator of a text that Load has returned. Titles above the header and unknown columns
// are left out, with a note.
func NewTable(content []byte, h Header) (*Table, error) {
	find := findHeader
	if IsLDIF(content) {
		find = newLDIFTable
	}
	t, err := find(content, h)
	if errors.Is(err, ErrNoHeader) && quotedRow.Match(content[:min(len(content), MaxLine)]) {
		content = unquoteRows(content)
		if t, err = find(content, h); err == nil {
			t.addNote("each row is in one cell, or in quotes as a whole; it is split into its columns")
		}
	}
	if err != nil {
		return nil, err
	}
	t.headings, t.subject = h, h.Subject
	t.isColumnName = MatchColumnNames(slices.Concat(h.Columns...))
	t.findStateColumns(h.State)
	if err := t.chooseAccountColumn(h.Account); err != nil {
		return nil, err
	}
	t.takeWorkAddressAsEmail(h)
	if err := t.checkHeaderEncoding(); err != nil {
		return nil, err
	}
	if err := errors.Join(t.checkRowsAboveHeader(content, h), t.checkAndNoteColumns(h)); err != nil {
		return nil, err
	}
	if h.State != nil {
		if err := t.checkStateColumns(); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// NewPlainTable reads a table without a header. Its separator is the one that gives the first rows the most values.
func NewPlainTable(content []byte) *Table {
	t, most := &Table{}, -1
	for _, separator := range separators {
		s, cells := rowSplitter{rest: content, separator: separator}, 0
		for range maxHead {
			if row, _, _ := s.nextRow(); !row.comment {
				cells += row.width
			}
		}
		if cells > most {
			t.body, most = rowSplitter{rest: content, separator: separator}, cells
		}
	}
	return t
}

func (t *Table) checkAndNoteColumns(h Header) error {
	t.isRead = map[int]bool{}
	for _, column := range t.states {
		t.isRead[column.index], t.width = true, max(t.width, column.index+1)
	}

	for _, names := range h.Columns {
		i, ok := t.columnIndex[names[0]]
		if !ok {
			continue
		}
		t.isRead[i], t.width = true, max(t.width, i+1)
		name := normalizeName(t.header.Cells[i])
		if slices.ContainsFunc(t.header.Cells[i+1:], func(c string) bool { return normalizeName(c) == name }) {
			return fmt.Errorf("line %d names the column %s twice", t.header.Line, names[0])
		}
		if name != normalizeName(names[0]) {
			t.addNote("the column %q is read as %s", t.header.Cells[i], names[0])
		}
	}

	var others []string
	for i, name := range t.header.Cells {
		isConsulted := t.headings.IsConsulted != nil && t.headings.IsConsulted(normalizeName(name))
		if name != "" && !t.isRead[i] && !isConsulted && !slices.Contains(t.candidates, name) {
			others = append(others, safeColumnName(i, name))
		}
	}
	if len(others) > 20 {
		others = append(others[:20], fmt.Sprintf("and %d more", len(others)-20))
	}
	if len(others) > 0 {
		t.addNote("unknown columns are left out: %s", strings.Join(others, ", "))
	}
	return nil
}

// safeColumnName returns a column's quoted name for a message, or its number if the name could be a secret or a phone
// number. A lost line end can put such values into the header.
func safeColumnName(i int, name string) string {
	if len(normalizeName(name)) >= minSecretText || strings.ContainsFunc(name, unicode.IsDigit) {
		return fmt.Sprintf("column %d", i+1)
	}
	return fmt.Sprintf("%q", name)
}

func (t *Table) addNote(format string, args ...any) {
	t.Notes = append(t.Notes, fmt.Sprintf(format, args...))
}

// addNoteOnce adds a note, unless one with the same format was added before.
func (t *Table) addNoteOnce(format string, args ...any) {
	if t.noted == nil {
		t.noted = map[string]bool{}
	}
	if !t.noted[format] {
		t.noted[format] = true
		t.addNote(format, args...)
	}
}

// Name returns the name that the header gives a column, in lower case and without spaces. It is empty if there is no such column.
func (t *Table) Name(column string) string {
	if i, ok := t.columnIndex[column]; ok {
		return normalizeName(t.header.Cells[i])
	}
	return ""
}

// SkipColumn stops reading a column, so that its values can't make a row bad.
func (t *Table) SkipColumn(column string) { delete(t.columnIndex, column) }

// Rows returns the rows under the header. An error ends them: a line is longer than MaxLine, or is another header.
func (t *Table) Rows() iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		for s := t.body; ; {
			row, ok, err := s.nextRow()
			if err != nil {
				yield(Row{}, err)
			}
			if !ok {
				return
			}

			row.table = t
			switch {
			case t.isComment(row):
				if t.columnIndex != nil || hasSecretOrPhone(row) {
					t.addNoteOnce("line %d begins with #; it and all such lines are left out as comments", row.Line)
				}
				continue
			case isRule(row):
				t.addNoteOnce("line %d is a rule; it and all such lines are left out", row.Line)
				continue
			case t.columnIndex != nil && slices.EqualFunc(row.Cells, t.header.Cells, strings.EqualFold):
				t.addNoteOnce("line %d repeats the header, and is left out", row.Line)
				continue
			case t.isOtherHeader(row):
				yield(Row{}, fmt.Errorf("line %d is a second header, and differs from that in line %d: "+
					"split the file there, or give all rows the same columns", row.Line, t.header.Line))
				return
			case t.columnIndex != nil && row.Err == nil:
				row.Err = t.checkRowEncoding(row)
				t.checkWidth(&row)
				for i, value := range row.Cells {
					if value != "" && t.header.At(i) == "" {
						t.addNoteOnce("line %d has a value in a column without a name; such columns are left out", row.Line)
					}
				}
			}
			if !yield(row, nil) {
				return
			}
		}
	}
}

// isPersonHeading matches usual headings of a list of people, whether or not a command reads them.
var isPersonHeading = MatchColumnNames(slices.Concat(AccountColumn(), MailColumn(), []string{
	"name", "full name", "display name", "first name", "last name", "given name", "surname", "department", "dept",
	"vorname", "nachname", "abteilung", "nom", "prénom", "nombre",
}))

// isHeading reports whether a cell is a name of a column: one of this table, or any that such a table may have.
func (t *Table) isHeading(cell string) bool {
	name := normalizeName(cell)
	if name == "" {
		return false
	}

	isSame := func(heading string) bool { return normalizeName(heading) == name }
	isOfThisTable := utf8.ValidString(cell) && slices.ContainsFunc(t.header.Cells, isSame)
	return isOfThisTable || t.isColumnName(cell) || isPersonHeading(cell) || IsWorkAddressHeading(cell)
}

// isOtherHeader reports whether a row begins a second list, with other columns or other words for them. One heading
// isn't enough, because a user may be called "mail".
func (t *Table) isOtherHeader(row Row) bool {
	if t.columnIndex == nil || slices.ContainsFunc(row.Cells, isAddress) {
		return false
	}

	headings, values := 0, 0
	for _, cell := range row.Cells {
		if t.isHeading(cell) {
			headings++
		}
		if cell != "" {
			values++
		}
	}

	account, hasAccount := t.columnIndex["account"]
	hasHeadingAsAccount := hasAccount && isAccountHeading(row.At(account))
	return headings >= 2 && (2*headings > values || hasHeadingAsAccount)
}

// isComment tells a comment from a row that begins with a value such as #1 or #N/A.
func (t *Table) isComment(row Row) bool {
	switch first := row.At(0); {
	case !row.comment, spreadsheet.Damage(first) != nil:
		return false
	case t.columnIndex == nil, row.width < t.header.width, first == "#", strings.HasPrefix(first, "# "):
		return true
	}
	for _, i := range t.columnIndex {
		if i == 0 {
			return true
		}
	}
	return false
}

func (t *Table) checkWidth(row *Row) {
	switch {
	case len(row.Cells) > t.header.width:
		row.Err = errors.New("it has more values than the header has columns; put a value in quotes if it has the separator")
	case row.width == 1 && len(t.header.Cells) > 1 && strings.Count(row.At(0), string(t.body.separator)) >= len(t.header.Cells)-1:
		row.Err = errors.New("it is in quotes as a whole, and the header isn't; remove these quotes, or give the original CSV")
	case row.width < len(t.header.Cells) && !row.ended:
		row.Err = errors.New("it has fewer values than the header has columns, and no line end: the file may be cut off")
	case row.width < t.width:
		row.Notes = append(row.Notes, "it has fewer values than the header has columns; the last ones are taken as empty")
	}
}
