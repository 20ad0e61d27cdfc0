package tabular

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"strongroom.internal/cluster/text"
)

// maxNamesShown bounds the names of columns in a description.
const maxNamesShown = 20

var separatorNames = map[byte]string{',': "commas", ';': "semicolons", '\t': "tabs", '|': "bars"}

// DescribeShape says what a text looks like as a table: its separator, the number of its columns, and the names in its header.
// The first row may be data, so it is quoted only if it shows signs of a header.
func DescribeShape(content []byte) string {
	t := NewPlainTable(content)
	rows, widest := t.sampleRows(), 0
	for i, row := range rows {
		if len(row.Cells) > len(rows[widest].Cells) {
			widest = i
		}
	}

	switch {
	case len(rows) == 0:
		return "it has no row that can be read: only comments, stray quotes or lines that are too long"
	case len(rows[widest].Cells) == 1 && quotedRow.Match(content):
		return `it has 1 column, because each row is in quotes as a whole ("Text to Columns" of a spreadsheet splits them)`
	case len(rows[widest].Cells) == 1:
		return "it has 1 column, without commas, semicolons, tabs or bars"
	}

	header := rows[widest]
	shape := fmt.Sprintf("it has %d columns between %s", len(header.Cells), separatorNames[t.body.separator])
	if !isLikelyHeader(header, rows[widest+1:]) {
		return fmt.Sprintf("%s, and line %d isn't shown, because it may be data and not a header", shape, header.Line)
	}

	var names []string
	for _, name := range header.Cells[:min(len(header.Cells), maxNamesShown)] {
		if isLikelyColumnName(name) {
			names = append(names, fmt.Sprintf("%q", name))
		} else {
			names = append(names, "(not shown)")
		}
	}
	if len(header.Cells) > maxNamesShown {
		names = append(names, "...")
	}
	return fmt.Sprintf("%s, which line %d names %s", shape, header.Line, strings.Join(names, ", "))
}

var (
	// columnName matches words, and a small number after them.
	columnName = text.NewPattern(`^[\pL _.#/()\[\]-]{0,48}(\pL ?\d{1,2})?$`)
	// seedOfLetters matches base32 that happens to have no digit.
	seedOfLetters = text.NewPattern(`[a-z]{14}|([a-z]{4}[ -]){3}`)
	longNumber    = text.NewPattern(`^\+?[\d ()/-]{7,}$`)
)

func isLikelyColumnName(cell string) bool {
	return isUsualColumnName(cell) || columnName.MatchString(cell) && !LooksSecret(cell) && !seedOfLetters.MatchString(cell)
}

var isUsualColumnName = MatchColumnNames(append(AccountColumn(), "name", "id", "serial", "serial number"))

// isLikelyHeader reports whether a row looks like a header: it has a usual column name, or only words above a row with
// seeds, addresses or numbers.
func isLikelyHeader(row Row, below []Row) bool {
	if len(below) == 0 || hasSecretOrPhone(row) || slices.ContainsFunc(row.Cells, isAddress) {
		return false
	}
	if slices.ContainsFunc(row.Cells, isUsualColumnName) {
		return true
	}
	isNoWord := func(cell string) bool {
		return !isLikelyColumnName(cell) || strings.ContainsFunc(cell, unicode.IsDigit)
	}
	isValue := func(cell string) bool { return LooksSecret(cell) || isAddress(cell) || longNumber.MatchString(cell) }
	return !slices.ContainsFunc(row.Cells, isNoWord) && slices.ContainsFunc(below[0].Cells, isValue)
}
