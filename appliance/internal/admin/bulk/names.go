package bulk

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile"
	"strongroom.internal/appliance/internal/base/spreadsheet"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/account"
)

// maxRows bounds the accounts of a file.
const maxRows = tokenfile.MaxRecords

// List is a list of accounts.
type List struct {
	Names          []Name
	LacksHeader    bool     // so nothing but their looks says that its lines are names
	WithoutAccount []int    // the lines that have values, but no account
	Notes          []string // what was guessed or left out, such as a line that is there twice
}

// Name is a line of a list of accounts.
type Name struct {
	Line       int
	Account    string
	Credential string // empty if the list names none
	Address    string // for mail, unchecked; empty if the list names none

	doubt    string // see WhyNotCreated
	notInUse string // how the list marks the person as disabled, in any of their lines
}

// ReadList reads one name a line, a table with the column account and perhaps credential and email, a workbook with such a
// table, or LDIF. A line that can't be read is an error.
func ReadList(t *term.Terminal, path string, o TableOptions) (*List, error) {
	raw, err := textfile.ReadBytes(path, tokenfile.MaxFile)
	if err != nil {
		return nil, err
	}
	raw, notes, err := convertWorkbook(raw, o.Workbook)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	list, err := parseList(raw, o.accountChoice(t), o.State)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	list.Notes = slices.Concat(notes, list.Notes)
	return list, nil
}

func parseList(raw []byte, choice *tabular.AccountChoice, state *tabular.StateChoice) (*List, error) {
	content, err := textfile.Load(bytes.NewReader(raw), tokenfile.MaxFile)
	if err != nil {
		return nil, err
	}
	t, err := findListTable(content, choice, state)
	if err == nil {
		err = state.CheckColumnsExist()
	}
	if err != nil {
		return nil, err
	}
	r := &listReader{
		table: t,
		index: map[[2]string]int{}, disabled: map[string]Name{}, isAlone: map[int]bool{},
	}
	for row, err := range t.Rows() {
		if err != nil {
			return nil, err
		}
		if err := r.addRow(row); err != nil {
			return nil, fmt.Errorf("line %d: %w", row.Line, err)
		}
	}
	return r.finish(content)
}

// listReader makes a List of the rows of a table.
type listReader struct {
	table *tabular.Table
	list  List

	index    map[[2]string]int // in list.Names, by account and credential
	disabled map[string]Name   // by account in lower case: a line that marks it as disabled
	isAlone  map[int]bool      // by line: it has only one value
	repeated int
}

func (r *listReader) addRow(row tabular.Row) error {
	name := Name{Line: row.Line, Account: row.Get("account"), Credential: row.Get("credential"), Address: row.Get("email")}
	switch r.table.Name("account") {
	case "":
		name.Account = row.At(0)
	case "objectguid", "entryuuid": // as connectors write them
		name.Account = strings.ToLower(strings.Trim(name.Account, "{}"))
	}
	switch {
	case row.Err != nil:
		return row.Err
	case name.Account == "":
		r.list.WithoutAccount = append(r.list.WithoutAccount, row.Line)
		return nil
	case len(row.Cells) > 1 && strings.EqualFold(name.Account, r.table.Name("account")) && slices.Contains(wordsOfBothKinds, r.table.Name("account")):
		return errors.New("this row's account equals the name of its column, " +
			"so what was taken as the header may be data; move the header to the top, and call the column account")
	case len(name.Credential) > account.MaxID || strings.ContainsFunc(name.Credential, unicode.IsControl):
		return errors.New("its credential column doesn't hold a valid credential id")
	}

	var err error
	if name.Account, err = parseAccountCell(name.Account); err != nil {
		return err
	}
	name.Address = spreadsheet.UnescapeCell(name.Address)
	if _, err := row.CheckInUse(); err != nil {
		name.notInUse = err.Error()
		r.disabled[strings.ToLower(name.Account)] = name
	}

	key := [2]string{name.Account, name.Credential}
	if i, isRepeated := r.index[key]; isRepeated {
		r.repeated++
		r.list.Names[i].addAddress(name.Address)
		return nil
	}
	if len(r.list.Names) == maxRows {
		return fmt.Errorf("the limit is %d accounts; split the file", maxRows)
	}
	r.index[key], r.isAlone[row.Line] = len(r.list.Names), len(strings.Join(row.Cells, "")) == len(name.Account)
	r.list.Names = append(r.list.Names, name)
	return nil
}

// addAddress makes an invalid address of two different ones, so that no mail goes to a guess.
func (row *Name) addAddress(other string) {
	if row.Address == "" {
		row.Address = other
	} else if other != "" && other != row.Address && !strings.Contains(row.Address, " or ") {
		row.Address += " or " + other
	}
}

func (r *listReader) finish(content []byte) (*List, error) {
	list := &r.list
	if len(list.Names) == 0 && len(list.WithoutAccount) > 0 {
		return nil, errors.New("the column with the account is empty; choose another column with --account-column")
	}
	if len(list.Names) == 0 {
		return nil, errors.New("there is no account in the file")
	}
	for i, name := range list.Names {
		if other, isDisabled := r.disabled[strings.ToLower(name.Account)]; isDisabled && name.notInUse == "" {
			list.Names[i].notInUse = fmt.Sprintf("line %d has the same account, and %s; "+
				"remove that line if it is outdated", other.Line, other.notInUse)
		}
	}

	if list.LacksHeader = r.table.Name("account") == ""; list.LacksHeader {
		doubtPlainLines(list.Names, content)
	} else {
		doubtRemarks(list.Names, r.isAlone)
	}

	if r.repeated > 0 {
		list.Notes = append(list.Notes, fmt.Sprintf("lines that repeat an earlier one are left out: %d", r.repeated))
	}
	list.Notes = append(list.Notes, r.table.Notes...)
	return list, nil
}

// RemoveDisabled takes out the people whom the list marks as disabled, and notes each. It is for commands that give something.
func (l *List) RemoveDisabled() {
	l.Names = slices.DeleteFunc(l.Names, func(name Name) bool {
		if name.notInUse != "" {
			l.Notes = append(l.Notes, fmt.Sprintf("%s is left out as disabled: %s", name.Describe(), name.notInUse))
		}
		return name.notInUse != ""
	})
}

// DescribeSample names the first accounts and the last, so that a person sees whether the right column is read.
func (l *List) DescribeSample() string {
	const first = 4
	var names []string
	for i, name := range l.Names {
		if i < first || i == len(l.Names)-1 {
			names = append(names, fmt.Sprintf("%q", cutSecret(name.Account)))
		} else if i == first {
			names = append(names, "...")
		}
	}
	return "the accounts are " + strings.Join(names, ", ")
}
