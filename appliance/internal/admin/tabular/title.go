package tabular

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"strongroom.internal/appliance/internal/base/spreadsheet"
)

// ErrAboveHeader says that a table has its header, but not at the top.
var ErrAboveHeader = errors.New("could be data, and is above the header")

// AboveHeaderError wraps ErrAboveHeader, and says what to do.
func AboveHeaderError(line, headerLine int) error {
	return fmt.Errorf("line %d %w in line %d, as after sorting; move the header to the top, or remove the line if it is a title",
		line, ErrAboveHeader, headerLine)
}

// checkRowsAboveHeader returns an error if a row above the header could be data, which happens when a spreadsheet is
// sorted with its header. It skips titles, and adds a note about them.
func (t *Table) checkRowsAboveHeader(content []byte, h Header) error {
	s, titles := rowSplitter{rest: content, separator: t.body.separator}, 0
	var below []Row
	for {
		row, ok, _ := s.nextRow()
		if !ok || row.Line >= t.header.Line {
			break
		}
		if first := strings.ToLower(row.At(0)); strings.HasPrefix(first, "#type ") || strings.HasPrefix(first, "sep=") {
			continue
		}
		if titles++; t.isComment(row) || isRule(row) {
			continue
		}
		if below == nil {
			below = t.sampleRows()
		}
		if row.Err != nil && len(t.header.Cells) > 1 && row.separators >= len(t.header.Cells)-1 ||
			t.couldHaveSecretOrPhone(row) || h.needsAccount() && t.couldHaveAccount(row, below) {
			return AboveHeaderError(row.Line, t.header.Line)
		}
	}

	if titles > 0 {
		t.addNote("the header is in line %d; what stands above it is left out", t.header.Line)
	}
	return nil
}

func (h Header) needsAccount() bool {
	return slices.ContainsFunc(h.Needs, func(columns []string) bool { return slices.Contains(columns, "account") })
}

// couldHaveSecretOrPhone reports whether a row above the header may hold a seed or a phone number. Unlike
// hasSecretOrPhone, it uses the columns, so it also recognises a damaged seed, or one without digits.
func (t *Table) couldHaveSecretOrPhone(row Row) bool {
	row.table = t
	for _, secret := range []string{row.Get("secret"), row.Get("secret hex")} {
		if spreadsheet.Damage(secret) != nil || len(secret) >= minSecretText && !strings.Contains(secret, " ") {
			return true
		}
	}
	return hasSecretOrPhone(row) && (len(row.Cells) > 1 || row.Get("secret") != "" || row.Get("secret hex") != "")
}

// hasSecretOrPhone reports whether a row seems to have a secret or a phone number.
func hasSecretOrPhone(row Row) bool {
	return slices.ContainsFunc(row.Cells, func(c string) bool {
		return LooksSecret(c) || len(c) > 7 && c[0] == '+' && '0' <= c[1] && c[1] <= '9'
	})
}

// couldHaveAccount reports whether a row above the header may hold an account, judging by the rows below the header. It
// errs towards yes.
func (t *Table) couldHaveAccount(row Row, below []Row) bool {
	column := t.columnIndex["account"]
	name := row.At(column)
	filled := len(slices.DeleteFunc(slices.Clone(row.Cells), func(cell string) bool { return cell == "" }))
	isFullWidth := func(r Row) bool { return r.width >= len(t.header.Cells) }
	switch {
	case strings.HasSuffix(row.At(0), ":"): // Exported by:,ann
		return false
	case filled > 1 && slices.ContainsFunc(row.Cells, isAddress):
		return true
	case name == "":
		return false
	case filled > 1:
		return !strings.Contains(name, " ") || filled == len(t.header.Cells) || hasNameLike(name, column, below)
	case strings.ContainsAny(name, ":="): // version:v1.0
		return false
	case !isFullWidth(row) && isCapitalised(name) && !slices.ContainsFunc(below, func(r Row) bool { return !isFullWidth(r) }):
		return false // typed above a table whose rows all have their separators
	}
	return !strings.Contains(name, " ") || hasNameLike(name, column, below)
}

func isAddress(cell string) bool { return strings.Index(cell, "@") > 0 && !strings.Contains(cell, " ") }

func isCapitalised(s string) bool {
	return strings.ContainsFunc(s, unicode.IsUpper) && !strings.ContainsAny(s, "@._\\")
}

// hasNameLike reports whether s could be a person's name rather than a title, judging by a column's values. That is so
// if one value has several words, s has at most one word more, and s has digits only if that value does.
func hasNameLike(s string, column int, rows []Row) bool {
	const digits = "0123456789"
	return slices.ContainsFunc(rows, func(row Row) bool {
		other := row.At(column)
		spaces := strings.Count(other, " ")
		return spaces > 0 && strings.Count(s, " ") <= spaces+1 && (!strings.ContainsAny(s, digits) || strings.ContainsAny(other, digits))
	})
}

// isRule reports whether a row only draws a line, as PowerShell, psql and Markdown do under a header, or is a fence of Markdown.
func isRule(row Row) bool {
	if len(row.Cells) == 1 && strings.HasPrefix(row.At(0), "```") {
		return true
	}
	if first := row.At(0); first != "" && !strings.ContainsAny(first[:1], "-=_+:") {
		return false
	}
	all := strings.Join(row.Cells, "")
	return strings.Trim(all, "-=_+:| ") == "" && (strings.Contains(all, "--") || strings.Contains(all, "==") || strings.Contains(all, "__"))
}
