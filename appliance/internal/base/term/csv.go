package term

import (
	"encoding/csv"

	"strongroom.internal/appliance/internal/base/spreadsheet"
)

// WriteCSV writes rows to stdout, so that a spreadsheet runs none of them: a cell that it would take for a formula gets an
// apostrophe in front. So does one that a reader of tables would trim or skip: otherwise "ann " would come back as another account.
func (t *Terminal) WriteCSV(rows ...[]string) error {
	w := csv.NewWriter(t.Out)
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = spreadsheet.EscapeReversibly(cell)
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
