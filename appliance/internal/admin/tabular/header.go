package tabular

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Header describes the row that names a table's columns. Their order, letter case, spaces and hyphens don't matter.
type Header struct {
	// Columns has the names of each column: ours, then those of other programs, the best first.
	Columns [][]string
	// Needs lists the columns that must be there. Of each inner list, one is enough.
	Needs [][]string
	// Subject turns on the columns that Row.CheckInUse reads.
	Subject Subject
	// Account decides between several columns that could hold the account. If it is nil, the first matching name in
	// Columns wins, without a warning.
	Account *AccountChoice
	// State needs a Subject. If it is nil, only columns with known names mark a row as disabled.
	State *StateChoice
	// IsConsulted recognises the columns of Row.Unread that the caller reads, so that no note calls them unknown. It can be nil.
	IsConsulted func(name string) bool
}

// ErrNoHeader says that no row names the columns that are needed.
var ErrNoHeader = errors.New("no line names its columns")

func findHeader(content []byte, h Header) (*Table, error) {
	var best *Table
	var byAddress *Table // the widest row with a heading such as "Work Email"; it counts only if there is no best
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
			isWider := byAddress == nil || len(row.Cells) > len(byAddress.header.Cells)
			switch {
			case isItemOfWordList(row, above), slices.ContainsFunc(row.Cells, isAddress):
			case h.hasNeededColumns(t.columnIndex) && t.hasBetterHeaderThan(best):
				best = t
			case isWider && slices.ContainsFunc(row.Cells, IsWorkAddressHeading):
				byAddress = t
			}
			above = append(above, row)
		}
	}

	if best = cmp.Or(best, byAddress); best != nil {
		best.takeWorkAddressAsAccount(h)
		if h.hasNeededColumns(best.columnIndex) {
			return best, nil
		}
	}
	if tooLong != nil {
		return nil, tooLong
	}
	return nil, fmt.Errorf("%w; within its first %d rows, it needs a header with %s",
		ErrNoHeader, maxHead, h.describeNeeds())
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
		column := names[0]
		if named := h.namedAccountColumn(); column == "account" && named != "" {
			names = []string{named}
		}
		for _, name := range names {
			name = normalizeName(name)
			i := slices.Index(folded, name)
			if i < 0 {
				i = findMaskedName(row, folded, name)
			}
			if i >= 0 {
				at[column] = i
				break
			}
		}
	}
	return at
}

// findMaskedName returns the index of a cell that may be a name in another encoding, or -1. NewTable then refuses it.
func findMaskedName(row Row, folded []string, name string) int {
	for i, cell := range row.Cells {
		if !utf8.ValidString(cell) && folded[i] == maskLetters(name) {
			return i
		}
	}
	return -1
}

// namedAccountColumn returns the column that the user has named, or "".
func (h Header) namedAccountColumn() string {
	if h.Account == nil {
		return ""
	}
	return h.Account.Column
}

func (h Header) describeNeeds() string {
	var needs []string
	if named := h.namedAccountColumn(); named != "" {
		needs = append(needs, fmt.Sprintf("%q, which --account-column names", named))
	}
	for _, columns := range h.Needs {
		if h.namedAccountColumn() == "" || columns[0] != "account" {
			needs = append(needs, strings.Join(columns, " or "))
		}
	}
	return strings.Join(needs, ", and ")
}

func (h Header) hasNeededColumns(at map[string]int) bool {
	if _, found := at["account"]; !found && h.namedAccountColumn() != "" {
		return false
	}
	for _, columns := range h.Needs {
		if !slices.ContainsFunc(columns, func(c string) bool { _, ok := at[c]; return ok }) {
			return false
		}
	}
	return true
}

// isItemOfWordList reports whether a row of one cell follows other single words. Then it is an item of a list, even if
// it looks like a header.
func isItemOfWordList(row Row, above []Row) bool {
	return len(row.Cells) == 1 && slices.ContainsFunc(above, func(r Row) bool {
		return !r.comment && !isRule(r) && !strings.ContainsAny(strings.Join(r.Cells, " "), " =")
	})
}

// hasBetterHeaderThan reports whether t's header row is a better candidate than other's. The header with more
// recognised columns wins, then one that is not a comment, then the earlier one.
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
