package auditreport

import (
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"

	"strongroom.internal/appliance/internal/base/spreadsheet"
	"strongroom.internal/cluster/audit"
)

// csvWriter writes one line for each event. Package csv would take as long as verifying does.
type csvWriter struct {
	out  io.Writer
	line []byte
}

// csvHeader begins with a byte order mark, by which Excel knows UTF-8.
const csvHeader = "\ufeffentry,time_utc,kind,what,result,person,tenant,client,service,country,purpose,sign_in,key,proposed_by,approved_by," +
	"proposal,subject,detail,operation,outcome,pseudonym,server,earlier_refusals_without_entry," +
	"admission,factor,credential,reason,rule,attempts,ticket_number,caller_verified_by\r\n"

func newCSVWriter(out io.Writer) (*csvWriter, error) {
	_, err := io.WriteString(out, csvHeader)
	return &csvWriter{out: out}, err
}

func (w *csvWriter) add(e *event, isSelected bool) error {
	if !isSelected {
		return nil
	}
	line := append(strconv.AppendInt(w.line[:0], e.Index, 10), ',')
	line = appendSpreadsheetTime(line, e.Time)
	o := e.describeOccasion()
	line = append(append(line, ','), e.kind...)
	line = appendCells(line, e.what, e.result)
	line = appendNames(line, e.nameSubject(), e.Tenant)
	line = appendCells(line, e.client)
	line = appendNames(line, o.Application)
	line = appendCells(line, o.Country, o.Purpose, o.SignIn)
	line = appendNames(line, e.Key, e.proposer, e.approvers)
	line = appendCells(line, e.proposal, e.Subject, e.Detail, e.Operation, e.Outcome, e.Account, e.Node)
	line = strconv.AppendUint(append(line, ','), uint64(e.Coalesced), 10)
	line = appendSignInCells(line, e)
	line = appendNames(line, e.ticketNumber, e.callerCheck)

	w.line = append(line, "\r\n"...)
	_, err := w.out.Write(w.line)
	return err
}

// appendSignInCells appends the columns that only admissions and refusals fill.
func appendSignInCells(line []byte, e *event) []byte {
	row, reason := &e.row, e.row.Reason
	if row.Result == audit.NoSignIn {
		return append(line, ",,,,,,"...)
	}
	if reason == "" && row.IsSingleSignOn {
		reason = "single-sign-on"
	}

	line = append(append(line, ','), row.Result...)
	line = appendCells(line, row.Factor)
	line = appendNames(line, e.describeCredential(), reason, row.Rule)
	return strconv.AppendInt(append(line, ','), row.Attempts, 10)
}

func (*csvWriter) finish(*verdict) error { return nil }

// appendSpreadsheetTime appends what formatTime returns. Package time is several times faster with RFC 3339 than with other layouts.
func appendSpreadsheetTime(line []byte, milli int64) []byte {
	line = time.UnixMilli(milli).UTC().AppendFormat(line, time.RFC3339)
	line[len(line)-len("T15:04:05Z")] = ' '
	return line[:len(line)-len("Z")]
}

// What a byte in a cell needs.
const (
	needsQuotes = 1 << iota
	needsEscaping
)

var byteNeeds = func() (needs [256]byte) {
	for b := range needs {
		if b < ' ' || b > '~' || b == '"' || b == ';' {
			needs[b] = needsEscaping
		}
	}
	needs[','] = needsQuotes
	return needs
}()

// findNeeds takes four bytes at a time, because each byte of the report passes through it.
func findNeeds(cell string) (needs byte) {
	for ; len(cell) > 4; cell = cell[4:] {
		needs |= byteNeeds[cell[0]] | byteNeeds[cell[1]] | byteNeeds[cell[2]] | byteNeeds[cell[3]]
	}
	for i := range len(cell) {
		needs |= byteNeeds[cell[i]]
	}
	return needs
}

// appendCells appends each cell after a comma.
func appendCells(line []byte, cells ...string) []byte {
	for _, cell := range cells {
		if line = append(line, ','); cell != "" {
			line = appendCell(line, cell)
		}
	}
	return line
}

// appendNames is appendCells for names that people choose. An apostrophe keeps a spreadsheet from turning 007 into 7.
func appendNames(line []byte, names ...string) []byte {
	for _, name := range names {
		if line = append(line, ','); name == "" {
			continue
		}
		if spreadsheet.IsConverted(name) {
			name = "'" + name
		}
		line = appendCell(line, name)
	}
	return line
}

// appendCell takes a cell that isn't empty.
func appendCell(line []byte, cell string) []byte {
	needs := findNeeds(cell)
	beginsHarmlessly := cell[0] >= 'A' || '0' <= cell[0] && cell[0] <= '9'
	switch {
	case needs&needsEscaping != 0 || !beginsHarmlessly || cell[len(cell)-1] == ' ' || len(cell) > maxCell:
		cell = shortenCell(strings.ReplaceAll(spreadsheet.EscapeCell(showInvisible(cell)), `"`, `""`))
	case needs == 0:
		return append(line, cell...)
	}
	return append(append(append(line, '"'), cell...), '"')
}

// maxCell is in bytes. A cell of Excel has at most 32,767 characters, and the rest of a longer one becomes a row of its own.
const maxCell = 32_000

// shortenCell takes a cell whose quotes are doubled, and leaves no half of a pair.
func shortenCell(cell string) string {
	if len(cell) <= maxCell {
		return cell
	}
	return strings.TrimRight(strings.ToValidUTF8(cell[:maxCell], ""), `"`) + "… (shortened here; a report as .jsonl has all of it)"
}

// showInvisible writes line breaks and other control characters as escapes, such as \n. So no text begins a row of its own, or
// turns the text around it backwards.
func showInvisible(text string) string {
	isInvisible := func(r rune) bool {
		return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
	}
	if !strings.ContainsFunc(text, isInvisible) {
		return text
	}
	var shown strings.Builder
	for _, r := range text {
		if isInvisible(r) {
			shown.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			shown.WriteRune(r)
		}
	}
	return shown.String()
}
