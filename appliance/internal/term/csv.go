package term

import (
	"encoding/csv"
	"strings"
	"unicode"
)

// WriteCSV writes rows to stdout, so that a spreadsheet runs none of them: a cell that it would take for a formula gets an
// apostrophe in front. So does one that a reader of tables would trim or skip: otherwise "ann " would come back as another account.
func (t *Terminal) WriteCSV(rows ...[]string) error {
	w := csv.NewWriter(t.Out)
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = escapeSpreadsheetCell(cell)
			if IsTerminal(t.Out) {
				cells[i] = Escape(cells[i])
			}
		}
		if err := w.Write(cells); err != nil {
			return err
		}
	}
	w.Flush()
	return w.Error()
}

// escapeSpreadsheetCell also escapes what follows a semicolon: spreadsheets in many countries split rows there.
func escapeSpreadsheetCell(cell string) string {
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
