package bulk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/textfile"
	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm/otp/text"
	"strongroom.internal/hsm/otp/tokenfile"
)

// maxRows bounds the accounts of a file.
const maxRows = tokenfile.MaxRecords

// accountColumn has the names of the column with the account.
var accountColumn = text.AccountColumn()

// The other columns of a list of accounts.
var (
	credentialColumn = []string{"credential", "credential id"}
	mailColumn       = []string{"email", "mail", "email address", "mail address", "address"}
)

// unambiguousAccountHeaders are those of the account's names that nobody would give to an account.
var unambiguousAccountHeaders = []string{"account", "account name", "username", "upn", "user principal name", "sAMAccountName", "user id"}

// readTable returns a table, and the notes on its encoding. Without a header, the error wraps text.ErrNoHeader.
func readTable(r io.Reader, h text.Header) (*text.Table, []string, error) {
	content, notes, err := text.Load(r, tokenfile.MaxFile)
	if err != nil {
		return nil, nil, err
	}
	t, err := text.NewTable(content, h)
	return t, notes, err
}

// Name is a line of a list of accounts.
type Name struct {
	Line       int
	Account    string
	Credential string // empty if the list names none
	Address    string // for mail, unchecked; empty if the list names none
}

// ReadNames reads a list of accounts: one name a line, or a table with the column account and perhaps credential and email. A
// bad line is an error. The notes say what was guessed or left out, such as a line that is there twice.
func ReadNames(path string) (names []Name, notes []string, err error) {
	content, err := textfile.ReadBytes(path, tokenfile.MaxFile)
	if err != nil {
		return nil, nil, err
	}
	if names, notes, err = parseNames(content); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return names, notes, nil
}

func parseNames(raw []byte) (names []Name, notes []string, err error) {
	content, notes, err := text.Load(bytes.NewReader(raw), tokenfile.MaxFile)
	if err != nil {
		return nil, nil, err
	}
	// In a list of single words, a first word such as "mail" or "user" is an account.
	t, err := text.NewTable(content, text.Header{Columns: [][]string{unambiguousAccountHeaders, credentialColumn, mailColumn}, Needs: [][]string{{"account"}}})
	if errors.Is(err, text.ErrNoHeader) && !isSingleColumn(content) {
		t, err = text.NewTable(content, text.Header{Columns: [][]string{accountColumn, credentialColumn, mailColumn}, Needs: [][]string{{"account"}}})
	} else if errors.Is(err, text.ErrNoHeader) {
		t, err = text.NewPlainTable(content), nil
	}
	if err != nil {
		return nil, nil, err
	}
	seen, twice := map[Name]int{}, 0 // counted from 1
	for row, err := range t.Rows() {
		if err != nil {
			return nil, nil, err
		}
		name := Name{Account: row.Get("account"), Credential: row.Get("credential")}
		if t.Name("account") == "" {
			name.Account = row.At(0)
		}
		if err = row.Err; err == nil {
			err = checkNameFromFile(name.Account)
		}
		switch {
		case err != nil:
			return nil, nil, fmt.Errorf("line %d: %w", row.Line, err)
		case len(name.Credential) > account.MaxID || strings.ContainsFunc(name.Credential, unicode.IsControl):
			return nil, nil, fmt.Errorf("line %d: its credential is not the id of one", row.Line)
		case seen[name] > 0:
			twice++
			if first, other := &names[seen[name]-1], row.Get("email"); first.Address == "" {
				first.Address = other
			} else if other != "" && other != first.Address && !strings.Contains(first.Address, " or ") {
				first.Address += " or " + other // no mail goes to a guess
			}
			continue
		case len(names) == maxRows:
			return nil, nil, fmt.Errorf("it has more than the limit of %d accounts; split it", maxRows)
		}
		seen[name] = len(names) + 1
		name.Line, name.Address = row.Line, row.Get("email")
		names = append(names, name)
	}
	if len(names) == 0 {
		return nil, nil, errors.New("there is no account in the file")
	}
	if twice > 0 {
		notes = append(notes, fmt.Sprintf("lines that repeat an earlier one are left out: %d", twice))
	}
	return names, slices.Concat(notes, t.Notes), nil
}

// isSingleColumn reports whether each row has one value.
func isSingleColumn(content []byte) bool {
	for row := range text.NewPlainTable(content).Rows() {
		if len(row.Cells) > 1 {
			return false
		}
	}
	return true
}

// checkAccountName applies the API's rule for names.
func checkAccountName(s string) error {
	if !wire.IsAccountName(s) {
		return errors.New("its account's name must be 1 to 128 bytes of UTF-8 without control characters")
	}
	return nil
}

// checkNameFromFile also refuses a name that a spreadsheet has damaged.
func checkNameFromFile(s string) error {
	if err := text.Damage(s); err != nil {
		return fmt.Errorf("its account's name is lost: %w", err)
	}
	return checkAccountName(s)
}

var (
	distinguishedName = regexp.MustCompile(`(?i)^(cn|uid|ou|dc|sn|mail)\s*=`)
	commonName        = regexp.MustCompile(`(?i)^(?:cn|uid)=([^,=\\]+)$`)
	spreadsheetNumber = regexp.MustCompile(`^\d+[.,]00?$|^\d{1,3}(,\d{3})+$`)
	mojibake          = regexp.MustCompile("[ÃÂ][\u00a0-\u00bfŸ–œ„]")
)

// Doubt says why no account is created with a name, though the API allows it. An account that exists is used as it is.
func Doubt(name string) string {
	switch {
	case distinguishedName.MatchString(name):
		return "its name is a distinguished name; --accounts maps such names to accounts"
	case spreadsheetNumber.MatchString(name):
		return "a spreadsheet has formatted its name as a number"
	case slices.Contains([]string{"NULL", `\N`, "N/A", "n/a", "NaN", "None", "-"}, name):
		return "its name stands for a missing value"
	case strings.ContainsRune(name, utf8.RuneError) || mojibake.MatchString(name):
		return "a program has saved its name in the wrong encoding"
	case strings.ContainsAny(name, "\u00a0\u00ad\u200b\u200e\u200f\u2060\ufeff") || name != strings.TrimSpace(name):
		return "its name has a character that can't be seen"
	}
	return ""
}

// spellings has the first row of each name, whatever its letter case.
type spellings map[string]*Row

// noteAmbiguousName adds a note to a row whose name may have been meant as another.
func (s spellings) noteAmbiguousName(r *Row) {
	composed := norm.NFC.String(r.Account)
	if composed != r.Account {
		r.Notes = append(r.Notes, "its account's name has accents as separate characters (NFD), unlike a name that people type")
	}
	key := strings.ToLower(composed)
	if first := s[key]; first == nil {
		s[key] = r
	} else if first.Account != r.Account {
		r.Notes = append(r.Notes, fmt.Sprintf(
			"its account differs from that of line %d only in letter case; they are two accounts unless the tenant folds names", first.Line,
		))
	}
}
