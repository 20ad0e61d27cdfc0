// Package spreadsheet keeps a spreadsheet from running the cells of a CSV file, and recognises values that one has
// damaged.
package spreadsheet

import (
	"strings"
	"unicode"
)

// EscapeCell puts an apostrophe before what a spreadsheet would take for a formula, and before a cell that a reader of tables would trim
// or skip. It also escapes what follows a semicolon: spreadsheets in many countries split rows there.
func EscapeCell(cell string) string {
	parts := strings.Split(cell, ";")
	for i, part := range parts {
		start := strings.TrimLeftFunc(part, func(r rune) bool { return unicode.IsSpace(r) || r == '"' })
		if strings.IndexAny(start, "=+-@＝＋－＠") == 0 {
			parts[i] = "'" + part
		}
	}
	if cell = strings.Join(parts, ";"); cell != strings.TrimSpace(cell) || strings.HasPrefix(cell, "#") {
		return "'" + strings.TrimPrefix(cell, "'")
	}
	return cell
}
