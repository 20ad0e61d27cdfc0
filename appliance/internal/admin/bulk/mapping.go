package bulk

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/appliance/internal/base/spreadsheet"
	"strongroom.internal/appliance/internal/base/textfile"
)

// Field is what of a token leads to its account.
type Field string

// The fields.
const (
	ByColumn Field = "column" // whom the file says that it belongs to
	ByLabel  Field = "label"
	BySerial Field = "serial"
)

func (f Field) valueIn(r *tokenrecord.Record) string {
	switch f {
	case ByLabel:
		if r.URI.Account == "token" && r.Serial == "" && r.Owner == "" { // the label of a token without any
			return ""
		}
		return r.URI.Account
	case BySerial:
		return r.Serial
	}
	return r.Owner
}

// Mapping says which account a token goes to. The zero Mapping takes the file's own column as the account's name.
type Mapping struct {
	By  Field             // empty: ByColumn
	To  map[string]string // account by field, empty for a token in stock; nil: the field is the account's name
	All string            // if not empty, the one account of all tokens

	again    bool // a token goes to its former owner again, if they no longer have it
	logins   *logins
	used     map[string]bool
	notInUse map[string]string // by the keys of To: how the table marks the token or its owner as disabled
	unpadded map[string]bool   // the keys of To that are numbers, without zeros at the start
	notes    []string
}

// maxMappingLines bounds a file of a mapping in lines.
const maxMappingLines = 1_000_000

var mappingHeader = tabular.Header{
	Columns: [][]string{accountColumn, {"serial", "serial number", "serial no", "token serial"}, {"label"}, {"column"}},
	Needs:   [][]string{{"account"}, {"serial", "label", "column"}},
	Subject: tabular.Tokens,
}

// ReadMapping reads a table with the column account, and one of serial, label and column. Of several, the first of these counts.
func ReadMapping(r io.Reader, account *tabular.AccountChoice, state *tabular.StateChoice) (*Mapping, error) {
	content, err := textfile.Load(r, tokenfile.MaxFile)
	if err != nil {
		return nil, err
	}
	header := mappingHeader
	header.Account, header.State = account, state
	t, err := tabular.NewTable(content, header)
	if err != nil {
		return nil, err
	}

	var notes []string
	m := &Mapping{To: map[string]string{}, unpadded: map[string]bool{}, notInUse: map[string]string{}}
	for _, by := range []Field{BySerial, ByLabel, ByColumn} {
		switch {
		case t.Name(string(by)) == "":
		case m.By == "":
			m.By = by
		default:
			notes = append(notes, fmt.Sprintf("tokens are found by %s, and the column %s is left out", m.By, by))
			t.SkipColumn(string(by))
		}
	}
	without := 0
	for row, err := range t.Rows() {
		if err != nil {
			return nil, err
		}
		from := row.Get(string(m.By))
		if m.By == BySerial {
			from = spreadsheet.TrimZeroFraction(from)
		}
		if err = row.Err; err == nil && from == "" {
			without++
		} else if err == nil {
			err = m.addEntry(from, row.Get("account"))
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", row.Line, err)
		}
		if _, err := row.CheckInUse(); err != nil {
			m.notInUse[from] = fmt.Sprintf("in line %d of the table of accounts, %v", row.Line, err)
		}
	}
	if without > 0 {
		notes = append(notes, fmt.Sprintf("lines without a %s are left out: %d", m.By, without))
	}
	for _, note := range slices.Concat(notes, t.Notes) {
		m.notes = append(m.notes, "in the table of accounts, "+note)
	}
	return m, nil
}

func (m *Mapping) addEntry(from, to string) error {
	if err := spreadsheet.Damage(from); err != nil {
		return fmt.Errorf("its %s is damaged: %w", m.By, err)
	}
	to, err := parseAccountCell(to)
	if to != "" && err != nil {
		return err
	}
	if before, twice := m.To[from]; twice && before != to {
		return fmt.Errorf("an earlier line gives the same %s to another account", m.By)
	}
	if m.To[from] = to; len(m.To) > maxMappingLines {
		return fmt.Errorf("the limit is %d lines", maxMappingLines)
	}
	if digits := stripNumberPadding(from); digits != "" {
		m.unpadded[digits] = true
	}
	return nil
}

// stripNumberPadding returns the digits of a number that a spreadsheet keeps. It is empty for other text.
func stripNumberPadding(s string) string {
	if s = strings.TrimLeft(strings.TrimSuffix(s, ".0"), "0"); strings.Trim(s, "0123456789") != "" {
		return ""
	}
	return s
}

// Unused counts the lines with an account that no token was found for.
func (m *Mapping) Unused() (n int) {
	for from, to := range m.To {
		if to != "" && !m.used[from] {
			n++
		}
	}
	return n
}

// isInStock reports that the table gives a token to nobody. A number that has only lost its zeros isn't in stock, and gets an error.
func (m *Mapping) isInStock(r *tokenrecord.Record) bool {
	key := m.By.valueIn(r)
	to, isListed := m.To[key]
	return to == "" && (isListed || !m.unpadded[stripNumberPadding(key)])
}

func (m *Mapping) findAccount(r *Row) (string, error) {
	if m.All != "" {
		return m.All, checkAccountName(m.All)
	}
	by := cmp.Or(m.By, ByColumn)
	found := by.valueIn(&r.record)
	switch {
	case found == "":
		return "", fmt.Errorf("the token has no %s to find its account by", by)
	case m.To != nil:
		return m.lookUpAccount(by, found)
	case by != ByColumn && (looksLikeSeed(found) || tabular.LooksSecret(found) && longSeed.MatchString(found)):
		return "", fmt.Errorf("its %s looks like a secret, and so names no account; check the columns, or give --accounts", by)
	}
	if name := commonName.FindStringSubmatch(found); name != nil {
		found = strings.TrimSpace(name[1])
		r.Notes = append(r.Notes, "its account is the owner's name without its LDAP prefix, such as CN=")
	}
	return found, checkNameFromFile(found)
}

func (m *Mapping) lookUpAccount(by Field, found string) (string, error) {
	to, ok := m.To[found]
	switch {
	case !ok && m.unpadded[stripNumberPadding(found)]:
		return "", fmt.Errorf("the table of accounts has its %s only with different leading zeros: "+
			"a spreadsheet drops leading zeros unless the column is text", by)
	case !ok:
		return "", fmt.Errorf("no account is given for its %s", by)
	case to == "":
		return "", errors.New("the token's line in the table of accounts has no account, as for a token in stock")
	}
	if m.used == nil {
		m.used = make(map[string]bool)
	}
	m.used[found] = true
	if why := m.notInUse[found]; why != "" {
		return "", errors.New(why)
	}
	return to, nil
}
