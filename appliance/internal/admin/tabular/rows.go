package tabular

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode"
)

const (
	// MaxLine bounds a line of a table in bytes. It has room for the 16,384 columns of a spreadsheet.
	MaxLine = 64 << 10
	// maxRowLines bounds a row whose values have line ends. Otherwise, a stray quote would swallow the file.
	maxRowLines = 100
	// maxHead is how many rows are searched for the header and the separator.
	maxHead = 100
)

var separators = []byte{',', ';', '\t', '|'}

// Row is one row of a table. Empty rows are skipped, and never become a Row.
type Row struct {
	Line  int      // where it begins, from 1
	Cells []string // without quotes and the spaces around them; empty ones at the end are left off
	Notes []string // what was guessed
	Err   error    // why it can't be read; it quotes nothing

	table      *Table
	width      int  // the number of cells, with the empty ones at the end
	comment    bool // it begins with #
	ended      bool // a line end follows it
	separators int  // in its first line, also if it can't be read
}

// At returns the cell at index i, or "" if the row has fewer cells.
func (r Row) At(i int) string {
	if i >= len(r.Cells) {
		return ""
	}
	return r.Cells[i]
}

// Get returns the row's value in a column, or "" if the table has no such column. A Header lists several names for each
// column: pass the first of them.
func (r Row) Get(column string) string {
	if i, ok := r.table.columnIndex[column]; ok {
		return r.At(i)
	}
	return ""
}

// Unread returns the row's non-empty values in the columns that aren't read. Each comes with its column's name, in
// lower case and without spaces.
func (r Row) Unread() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for i, value := range r.Cells {
			if value != "" && !r.table.isRead[i] && !yield(normalizeName(r.table.header.At(i)), value) {
				return
			}
		}
	}
}

// findCell returns the index of the first cell that has a name, however it is written, or -1.
func (r Row) findCell(name string) int {
	name = normalizeName(name)
	return slices.IndexFunc(r.Cells, func(cell string) bool { return normalizeName(cell) == name })
}

// rowSplitter cuts a text into rows, as RFC 4180 says. Unlike encoding/csv, it bounds a row, allows spaces around quotes, and
// continues with the next line after a stray quote.
type rowSplitter struct {
	rest      []byte
	line      int // the lines before rest
	separator byte
	ready     []Row // the rows of LDIF, which need no cutting
}

var (
	errOpenQuote  = errors.New("it has a quote that isn't closed")
	errAfterQuote = errors.New(`it has text after a closing quote; a quote within a value is written as ""`)
)

// nextRow returns the next row that isn't empty. ok is false at the end of the text.
func (s *rowSplitter) nextRow() (row Row, ok bool, err error) {
	if len(s.ready) > 0 {
		row, s.ready = s.ready[0], s.ready[1:]
		return row, true, nil
	}

	for len(s.rest) > 0 {
		line, after, ended := bytes.Cut(s.rest, []byte("\n"))
		if s.line++; len(line) > MaxLine {
			return Row{}, false, fmt.Errorf("line %d is longer than the limit of %d KiB", s.line, MaxLine>>10)
		}
		start := bytes.TrimLeft(line, " \t,;|")
		if len(start) == 0 {
			s.rest = after
			continue
		}

		row = Row{Line: s.line, ended: ended, comment: bytes.HasPrefix(bytes.TrimLeft(line, " "), []byte("#"))}
		row.separators = bytes.Count(line, []byte{s.separator})
		window := s.rest[:min(len(s.rest), MaxLine+1)]
		if row.comment {
			window = line
		}

		var size int
		row.Cells, size, row.Err = s.splitCells(window)
		if row.Err == nil && size > MaxLine {
			row.Cells, row.Err = nil, errOpenQuote
		}
		if row.Err == nil && size > len(line) {
			s.line += bytes.Count(window[:size], []byte("\n"))
			row.Notes = append(row.Notes, fmt.Sprintf("a value in quotes goes on until line %d", s.line))
			after, row.ended = bytes.CutPrefix(s.rest[size:], []byte("\n"))
		}

		s.rest, row.width = after, len(row.Cells)
		for len(row.Cells) > 0 && row.Cells[len(row.Cells)-1] == "" {
			row.Cells = row.Cells[:len(row.Cells)-1]
		}
		if len(row.Cells) > 0 || row.Err != nil {
			return row, true, nil
		}
	}
	return Row{}, false, nil
}

// splitCells reads the first row of b, and says how many bytes it has without its line end.
func (s *rowSplitter) splitCells(b []byte) (cells []string, size int, err error) {
	ends := func(i int) bool { return i == len(b) || b[i] == s.separator || b[i] == '\n' }
	skipSpaces := func(i int) int {
		for !ends(i) && (b[i] == ' ' || b[i] == '\t') {
			i++
		}
		return i
	}

	for i, lines := 0, 0; ; i++ {
		i = skipSpaces(i)
		start := i
		if ends(i) || b[i] != '"' {
			for !ends(i) {
				i++
			}
			cells = append(cells, cleanCell(string(b[start:i])))
		} else {
			for i++; ; i++ {
				if i == len(b) || lines == maxRowLines {
					return nil, 0, errOpenQuote
				}
				if b[i] == '\n' {
					lines++
				} else if b[i] == '"' {
					if i++; i == len(b) || b[i] != '"' {
						break
					}
				}
			}
			cells = append(cells, cleanCell(strings.ReplaceAll(string(b[start+1:i-1]), `""`, `"`)))
			if i = skipSpaces(i); !ends(i) {
				return nil, 0, errAfterQuote
			}
		}
		if i == len(b) || b[i] == '\n' {
			return cells, i, nil
		}
	}
}

// cleanCell removes what can't be seen around a value, and the two ways to tell a spreadsheet that a number is text: ="007" and
// '007.
func cleanCell(cell string) string {
	cell = strings.TrimFunc(cell, func(r rune) bool { return unicode.IsSpace(r) || r > unicode.MaxASCII && unicode.Is(unicode.Cf, r) })
	if inner, ok := strings.CutPrefix(cell, `="`); ok && strings.HasSuffix(inner, `"`) {
		return strings.TrimSpace(inner[:len(inner)-1])
	}
	if len(cell) > 1 && cell[0] == '\'' && strings.Trim(cell[1:], "0123456789+-() ") == "" {
		return cell[1:]
	}
	return cell
}
