package text

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode"
)

// Table is a text with values between commas, semicolons, tabs or bars. Empty rows and comments, which begin with #, are
// left out. No note and no error quotes a value.
type Table struct {
	// Notes say what was guessed or left out. They are complete when all rows have been read.
	Notes []string

	body        rowSplitter
	header      Row            // without cells if there is none
	columnIndex map[string]int // where each column is
	width       int            // up to the last column that is read
}

// Header describes the row that names a table's columns. Their order, letter case, spaces and hyphens don't matter.
type Header struct {
	// Columns has the names of each column: ours, then those of other programs, the best first.
	Columns [][]string
	// Needs lists the columns that must be there. Of each inner list, one is enough.
	Needs [][]string
}

// ErrNoHeader says that no row names the columns that are needed.
var ErrNoHeader = errors.New("no line names its columns")

// NewTable finds the header and the separator of a text that Load has returned. Titles above the header and unknown columns
// are left out, with a note.
func NewTable(content []byte, h Header) (*Table, error) {
	var best *Table
	var tooLong error
	for _, separator := range separators {
		s := rowSplitter{rest: content, separator: separator}
		var above []Row
		for range maxHead {
			row, ok, err := s.nextRow()
			if err != nil {
				tooLong = err
			}
			if !ok {
				break
			}
			t := &Table{body: s, header: row, columnIndex: h.findColumns(row)}
			if h.hasNeededColumns(t.columnIndex) && !isItemOfWordList(row, above) && t.hasBetterHeaderThan(best) {
				best = t
			}
			above = append(above, row)
		}
	}
	switch {
	case best == nil && tooLong != nil:
		return nil, tooLong
	case best == nil:
		var needs []string
		for _, columns := range h.Needs {
			needs = append(needs, strings.Join(columns, " or "))
		}
		return nil, fmt.Errorf("%w; it needs a header with %s", ErrNoHeader, strings.Join(needs, ", and "))
	}
	if err := errors.Join(best.checkRowsAboveHeader(content), best.checkAndNoteColumns(h)); err != nil {
		return nil, err
	}
	return best, nil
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

// normalizeName makes names equal that differ only in how they are written.
func normalizeName(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || strings.ContainsRune("_-.:#*()", r) {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}

func (h Header) findColumns(row Row) map[string]int {
	folded := make([]string, len(row.Cells))
	for i, cell := range row.Cells {
		folded[i] = normalizeName(cell)
	}
	at := map[string]int{}
	for _, names := range h.Columns {
		for _, name := range names {
			if i := slices.Index(folded, normalizeName(name)); i >= 0 {
				at[names[0]] = i
				break
			}
		}
	}
	return at
}

func (h Header) hasNeededColumns(at map[string]int) bool {
	for _, columns := range h.Needs {
		if !slices.ContainsFunc(columns, func(c string) bool { _, ok := at[c]; return ok }) {
			return false
		}
	}
	return true
}

// isItemOfWordList reports that a word which could be a header stands under other single words, and so is one of them.
func isItemOfWordList(row Row, above []Row) bool {
	return len(row.Cells) == 1 && slices.ContainsFunc(above, func(r Row) bool {
		return !r.comment && !strings.ContainsAny(strings.Join(r.Cells, " "), " =")
	})
}

// hasBetterHeaderThan prefers the header that names more columns, then one that is no comment, then the first.
func (t *Table) hasBetterHeaderThan(other *Table) bool {
	switch {
	case other == nil:
		return true
	case len(t.columnIndex) != len(other.columnIndex):
		return len(t.columnIndex) > len(other.columnIndex)
	case t.header.comment != other.header.comment:
		return other.header.comment
	}
	return t.header.Line < other.header.Line
}

// checkRowsAboveHeader refuses data above the header, which is where sorting a sheet puts it.
func (t *Table) checkRowsAboveHeader(content []byte) error {
	s, titles := rowSplitter{rest: content, separator: t.body.separator}, 0
	for {
		row, ok, _ := s.nextRow()
		if !ok || row.Line >= t.header.Line {
			break
		}
		if !row.comment && len(row.Cells) > 1 && hasSecretOrPhone(row) {
			return fmt.Errorf("line %d has data above the header in line %d; move the header to the top", row.Line, t.header.Line)
		}
		if first := strings.ToLower(row.At(0)); !strings.HasPrefix(first, "#type ") && !strings.HasPrefix(first, "sep=") {
			titles++
		}
	}
	if titles > 0 {
		t.addNote("the header is in line %d; what stands above it is left out", t.header.Line)
	}
	return nil
}

// hasSecretOrPhone reports whether a row seems to have a secret or a phone number.
func hasSecretOrPhone(row Row) bool {
	return slices.ContainsFunc(row.Cells, func(c string) bool {
		return LooksSecret(c) || len(c) > 7 && c[0] == '+' && '0' <= c[1] && c[1] <= '9'
	})
}

func (t *Table) checkAndNoteColumns(h Header) error {
	read := map[int]bool{}
	for _, names := range h.Columns {
		i, ok := t.columnIndex[names[0]]
		if !ok {
			continue
		}
		read[i], t.width = true, max(t.width, i+1)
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
		if name != "" && !read[i] {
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

// safeColumnName quotes a name only if it can't be a secret or a phone number: a lost line end puts values into the header.
func safeColumnName(i int, name string) string {
	if len(normalizeName(name)) >= minSecretText || strings.ContainsFunc(name, unicode.IsDigit) {
		return fmt.Sprintf("column %d", i+1)
	}
	return fmt.Sprintf("%q", name)
}

func (t *Table) addNote(format string, args ...any) {
	t.Notes = append(t.Notes, fmt.Sprintf(format, args...))
}

// Name returns the name that the header gives a column, in lower case and without spaces. It is empty if there is no such column.
func (t *Table) Name(column string) string {
	if i, ok := t.columnIndex[column]; ok {
		return normalizeName(t.header.Cells[i])
	}
	return ""
}

// Rows returns the rows under the header. An error ends them: a line is longer than MaxLine.
func (t *Table) Rows() iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		noted := map[string]bool{}
		once := func(format string, line int) {
			if !noted[format] {
				noted[format] = true
				t.addNote(format, line)
			}
		}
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
					once("line %d begins with #; it and all such lines are left out as comments", row.Line)
				}
				continue
			case t.columnIndex != nil && slices.EqualFunc(row.Cells, t.header.Cells, strings.EqualFold):
				once("line %d repeats the header, and is left out", row.Line)
				continue
			case t.columnIndex != nil && row.Err == nil:
				t.checkWidth(&row)
				for i, name := range t.header.Cells {
					if name == "" && row.At(i) != "" {
						once("line %d has a value in a column without a name; such columns are left out", row.Line)
					}
				}
			}
			if !yield(row, nil) {
				return
			}
		}
	}
}

// isComment tells a comment from a row that begins with a value such as #1 or #N/A.
func (t *Table) isComment(row Row) bool {
	switch first := row.At(0); {
	case !row.comment, Damage(first) != nil:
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
	case row.width < len(t.header.Cells) && !row.ended:
		row.Err = errors.New("it has fewer values than the header has columns, and no line end: the file may be cut off")
	case row.width < t.width:
		row.Notes = append(row.Notes, "it has fewer values than the header has columns; the last ones are taken as empty")
	}
}

// AccountColumn returns the names that tables give the column with a person's account, for a Header.
func AccountColumn() []string {
	return []string{
		"account", "account name", "username", "user", "upn", "user principal name", "sAMAccountName", "login", "uid", "user id",
		"owner", "email", "mail",
	}
}
