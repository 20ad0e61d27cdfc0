package tabular

import (
	"bytes"

	"strongroom.internal/cluster/text"
)

// quotedRow matches a line that a spreadsheet has saved from one cell with separators in it. Empty cells may follow.
var quotedRow = text.NewPattern(`(?m)^ *"((?:[^"\n]|"")*[,;\t|](?:[^"\n]|"")*)"[ ,;\t]*$`)

// unquoteRows repairs CSV lines that a spreadsheet has saved as one quoted cell, and returns the result as a copy.
// Lines keep their numbers.
func unquoteRows(content []byte) []byte {
	unquoted := make([]byte, 0, len(content))
	for line := range bytes.Lines(content) {
		if at := quotedRow.FindSubmatchIndex(line); at != nil {
			unquoted = append(unquoted, bytes.ReplaceAll(line[at[2]:at[3]], []byte(`""`), []byte(`"`))...)
			line = line[at[1]:]
		}
		unquoted = append(unquoted, line...)
	}
	return unquoted
}
