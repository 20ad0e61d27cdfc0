package bulk

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
)

// Phones of two-step verification are imported like tokens, but without a journal: an account that has two-step
// verification is left as it is, so nothing is imported twice.

// maxPhoneRows bounds the accounts of a file.
const maxPhoneRows = 100_000

// HasPhones reports whether a file is a CSV of phones, and not of tokens.
func HasPhones(content []byte) bool {
	header, _, _ := bytes.Cut(content, []byte("\n"))
	columns := strings.Split(strings.ToLower(string(bytes.TrimSpace(header))), ",")
	return len(columns) <= 3 && slices.Contains(columns, "account") && slices.Contains(columns, "number")
}

// ReadPhones reads a CSV with the columns account, number and label: one row for each account. Its errors name lines,
// and never a number.
func ReadPhones(in io.Reader) ([]*Row, error) {
	r := csv.NewReader(in)
	header, err := r.Read()
	if err != nil {
		return nil, errors.New("the first line must name the columns: account,number,label")
	}
	columns := map[string]int{"label": -1}
	for at, name := range header {
		name = strings.ToLower(strings.TrimSpace(name))
		if had, known := columns[name]; name != "account" && name != "number" && name != "label" || known && had >= 0 {
			return nil, errors.New("the columns are account, number and label, each once")
		}
		columns[name] = at
	}
	if len(columns) != 3 {
		return nil, errors.New("the columns account and number must be there")
	}
	var rows []*Row
	byAccount := map[string]*Row{}
	for {
		fields, err := r.Read()
		if err == io.EOF {
			break
		}
		var parse *csv.ParseError
		if errors.As(err, &parse) {
			return nil, fmt.Errorf("line %d: %w", parse.Line, parse.Err)
		} else if err != nil {
			return nil, err
		}
		line, _ := r.FieldPos(0)
		name, number, label := fields[columns["account"]], strings.TrimSpace(fields[columns["number"]]), ""
		if at := columns["label"]; at >= 0 {
			label = fields[at]
		}
		row := byAccount[name]
		switch {
		case name == "" || len(name) > account.MaxAccount || !utf8.ValidString(name):
			return nil, fmt.Errorf("line %d: the account must have 1 to %d bytes of UTF-8", line, account.MaxAccount)
		case len(label) > account.MaxText || !utf8.ValidString(label):
			return nil, fmt.Errorf("line %d: the label must have at most %d bytes of UTF-8", line, account.MaxText)
		case !e164(number):
			return nil, fmt.Errorf("line %d: the number must be E.164: a plus sign and 7 to 15 digits", line)
		case row == nil && len(rows) == maxPhoneRows:
			return nil, fmt.Errorf("line %d: more than %d accounts", line, maxPhoneRows)
		case row == nil:
			row = &Row{Row: len(rows) + 1, Line: line, Account: name}
			byAccount[name], rows = row, append(rows, row)
		case len(row.phones) == account.MaxStepPhones:
			return nil, fmt.Errorf("line %d: an account has at most %d phones", line, account.MaxStepPhones)
		case slices.ContainsFunc(row.phones,
			func(p wire.NewCredential) bool { return p.Phone.Number.Reveal() == number }):
			return nil, fmt.Errorf("line %d: the account has this number already, see line %d", line, row.Line)
		}
		phone := &wire.Phone{Number: wire.NewSecret(number)}
		row.phones = append(row.phones, wire.NewCredential{Name: label, Phone: phone})
	}
	if len(rows) == 0 {
		return nil, errors.New("there is no account in the file")
	}
	return rows, nil
}

// e164 looks only at the shape. The node knows which numbers exist.
func e164(s string) bool {
	digits, plus := strings.CutPrefix(s, "+")
	return plus && len(digits) >= 7 && len(digits) <= 15 && strings.Trim(digits, "0123456789") == ""
}

// addPhones turns two-step verification on for an account, with phones that another system has verified.
func (im *Import) addPhones(ctx context.Context, r *Row) error {
	request, cancel := im.request(ctx, "")
	defer cancel()
	a, err := im.Cluster.PutProtection(request, r.Account, wire.ProtectionChange{
		Mode: wire.ProtectionTwoStep, Imported: true, Phones: r.phones,
	})
	if err != nil {
		return r.refuse(err)
	}
	r.Entry = a.Entry
	r.settle(Imported, "")
	return nil
}
