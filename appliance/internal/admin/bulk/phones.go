package bulk

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/nyaruka/phonenumbers/v2"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile"
	"strongroom.internal/appliance/internal/base/spreadsheet"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/connect/sms"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/text"
)

// Phones are imported like tokens, but without a journal: an account that has them already is left as it is.

var numberColumn = []string{"number", "mobile", "mobile phone", "mobile number", "cell phone", "phone number", "phone", "telephone number", "telephone"}

var phonesHeader = tabular.Header{
	Columns: [][]string{accountColumn, numberColumn, {"label"}},
	Needs:   [][]string{{"account"}, {"number"}},
	Subject: tabular.People,

	IsConsulted: isPhoneUseColumn,
}

// numberedPhones are the columns of a table with one line for each person, such as Duo's. There are more than an account can have, so
// that too many phones are refused and not left out.
var numberedPhones = []string{"phone1", "phone2", "phone3", "phone4", "phone5", "phone6", "phone7", "phone8", "phone9"}

// readPhoneTable reads a table with the column number, or else one with numberedPhones.
func readPhoneTable(in io.Reader, o PhoneOptions) (*tabular.Table, error) {
	content, err := textfile.Load(in, tokenfile.MaxFile)
	if err != nil {
		return nil, err
	}
	header := phonesHeader
	header.Account, header.State = o.Account, o.State
	t, err := tabular.NewTable(content, header)
	if !errors.Is(err, tabular.ErrNoHeader) {
		return t, err
	}
	header.Columns, header.Needs = [][]string{accountColumn}, [][]string{{"account"}, {"number", numberedPhones[0]}}
	for i, column := range numberedPhones {
		names := []string{column}
		for _, name := range numberColumn {
			names = append(names, fmt.Sprint(name, i+1))
		}
		header.Columns = append(header.Columns, names)
	}
	return tabular.NewTable(content, header)
}

// HasPhones reports whether a file has the columns of a table of phones. A table of tokens may have them too.
// accountColumn is empty unless the user has named one.
func HasPhones(content []byte, accountColumn string) bool {
	var choice *tabular.AccountChoice
	if accountColumn != "" {
		choice = &tabular.AccountChoice{Column: accountColumn}
	}
	_, err := readPhoneTable(bytes.NewReader(content), PhoneOptions{Account: choice})
	return err == nil || errors.Is(err, tabular.ErrAboveHeader) || errors.Is(err, text.ErrNotUTF8)
}

// PhoneOptions say how a table of phones is read.
type PhoneOptions struct {
	Account *tabular.AccountChoice
	State   *tabular.StateChoice
	Country string // of numbers without a country code, as in ISO 3166; empty: they are refused

	logins *logins
}

// IsCountry reports whether a code of ISO 3166, in capitals, has phone numbers.
func IsCountry(code string) bool { return phonenumbers.GetCountryCodeForRegion(code) != 0 }

// ReadPhones reads a table with the columns account, number and label, and returns one row for each account. One bad line
// makes its account's row Bad, because a later import couldn't add the missing phone. No reason has a number in it.
func ReadPhones(in io.Reader, o PhoneOptions) ([]*Row, error) {
	t, err := readPhoneTable(in, o)
	if err != nil {
		return nil, err
	}
	var rows []*Row
	byAccount, names, lines := map[string]*Row{}, spellings{}, 0
	for line, err := range t.Rows() {
		if err != nil {
			return nil, err
		}
		name, wrong := line.Get("account"), line.Err
		if wrong == nil {
			name, wrong = parseAccountCell(name)
		}
		if wrong == nil {
			name, wrong = o.logins.findAccount(name)
		}
		row := byAccount[name]
		if row == nil {
			row = &Row{Row: len(rows) + 1, Line: line.Line}
			if rows = append(rows, row); wrong == nil || checkNameFromFile(name) == nil {
				row.Account, byAccount[name] = name, row
				names.noteAmbiguousName(row)
			}
		}
		if lines++; len(rows) > maxRows || lines > maxRows*account.MaxStepPhones {
			return nil, fmt.Errorf("line %d: the limit is %d accounts with %d phones each; split the file", line.Line, maxRows, account.MaxStepPhones)
		}
		if wrong == nil {
			wrong = row.addPhonesOfLine(line, o.Country)
		}
		if wrong != nil && len(row.Reason) < 1000 {
			row.settle(Bad, strings.TrimPrefix(fmt.Sprintf("%s; line %d: %v", row.Reason, line.Line, wrong), "; "))
		}
	}
	if len(rows) == 0 {
		return nil, errors.New("there is no account in the file")
	}
	for _, row := range rows {
		if len(row.phones) == 0 && !row.isSettled() {
			row.settle(Bad, "none of its numbers gets an SMS")
		}
		if _, err := parsePhoneNumber(row.Account, o.Country, &Row{}); row.Outcome == Bad && (err == nil || tabular.LooksSecret(row.Account)) {
			row.Account = "" // the columns may be mixed up
		}
	}
	rows[0].Notes = slices.Concat(t.Notes, rows[0].Notes)
	return rows, nil
}

func (r *Row) addPhonesOfLine(line tabular.Row, country string) error {
	if _, err := line.CheckInUse(); err != nil {
		return err
	}
	r.Notes = append(r.Notes, line.Notes...)
	filled := slices.DeleteFunc(slices.Clone(numberedPhones), func(column string) bool { return line.Get(column) == "" })
	if len(filled) == 0 {
		return r.addPhone("number", line, country)
	}
	for _, column := range filled {
		if err := r.addPhone(column, line, country); err != nil {
			return fmt.Errorf("%s: %w", column, err)
		}
	}
	return nil
}

func (r *Row) addPhone(column string, line tabular.Row, country string) error {
	use, word := findPhoneUse(line, column)
	if use == getsNoSMS {
		r.Notes = append(r.Notes, fmt.Sprintf("a number is left out, because the file marks it with %q: it gets no SMS", word))
		return nil
	}

	if remark := line.FindDisuseRemark(); remark != "" {
		r.Notes = append(r.Notes, fmt.Sprintf("a number is left out, because the column %q warns of it in line %d; "+
			"--ignore-column overrides that", remark, line.Line))
		return nil
	}

	number, err := parsePhoneNumber(line.Get(column), country, r)
	label := line.Get("label")
	switch {
	case err != nil:
		return err
	case sms.IsPremiumRate(number):
		return errors.New("the number is a premium-rate or shared-cost number, so it gets no SMS")
	case len(label) > account.MaxText || strings.ContainsFunc(label, unicode.IsControl):
		return fmt.Errorf("the label must have at most %d bytes and no control character", account.MaxText)
	case len(r.phones) == account.MaxStepPhones:
		return fmt.Errorf("an account has at most %d phones", account.MaxStepPhones)
	case slices.ContainsFunc(r.phones, func(p wire.NewCredential) bool { return p.Phone.Number.Reveal() == number }):
		return fmt.Errorf("the account has this number already, see line %d", r.Line)
	}

	position := len(r.phones)
	if use == isMobile { // the first phone gets the codes
		position = r.mobiles
		r.mobiles++
	}
	phone := wire.NewCredential{Name: label, Phone: &wire.Phone{Number: wire.NewSecret(number)}}
	r.phones = slices.Insert(r.phones, position, phone)
	return nil
}

// parsePhoneNumber makes E.164 of a number as people write it, and checks it as a node does. It never guesses a country.
func parsePhoneNumber(written, country string, r *Row) (string, error) {
	if err := spreadsheet.Damage(written); err != nil {
		return "", fmt.Errorf("the number is damaged: %w", err)
	}
	number := strings.Map(func(c rune) rune {
		if unicode.In(c, unicode.Zs, unicode.Pd, unicode.Cf) {
			return -1
		}
		return c
	}, strings.TrimPrefix(written, "tel:"))
	var notes []string
	if rest, found := strings.CutPrefix(number, "00"); found && dialsAbroadWith00(country) {
		number, notes = "+"+rest, append(notes, "00 at the start of a number is read as +")
	}
	if before, after, found := strings.Cut(number, "(0)"); found && len(before) > 1 {
		number, notes = before+after, append(notes, "(0) after a country code is left out")
	}
	number = numberPunctuation.Replace(number)
	const e164 = "the number must be E.164, such as +1 415 555 0132"
	digits, plus := strings.CutPrefix(number, "+")
	switch {
	case written == "":
		return "", errors.New("the number is missing")
	case strings.Trim(digits, "0123456789") != "":
		return "", errors.New(e164 + ", without an extension or a second number")
	case !plus && country != "":
		return parseNationalNumber(digits, country)
	case !plus:
		return "", errors.New(e164 + ": it has no + and country code. A spreadsheet drops the + unless the column is text. " +
			"For national numbers, give --country, such as DE")
	}
	parsed, err := phonenumbers.Parse(number, "")
	switch {
	case err != nil || !phonenumbers.IsValidNumber(parsed):
		return "", errors.New(e164 + ": its country has no such number")
	case phonenumbers.Format(parsed, phonenumbers.E164) != number:
		return "", errors.New(e164 + ": remove the trunk prefix, usually 0, after the country code")
	}
	r.Notes = append(r.Notes, notes...)
	return number, nil
}

// dialsAbroadWith00 is false where 00 is only the start of the prefix, as with Australia's 0011. Otherwise, the rest of the prefix
// would become the country code.
func dialsAbroadWith00(country string) bool {
	const abroad = "00" + "4930123456"
	parsed, err := phonenumbers.Parse(abroad, country)
	return country == "" || phonenumbers.GetCountryCodeForRegion(country) == 1 || err == nil && parsed.GetCountryCode() == 49
}

// parseNationalNumber takes a number only as it is dialled in its country. One that has lost its first 0 can't be told from a
// foreign one that has lost its +.
func parseNationalNumber(digits, country string) (string, error) {
	parsed, err := phonenumbers.ParseAndKeepRawInput(digits, country)
	if err != nil || !phonenumbers.IsValidNumber(parsed) {
		return "", fmt.Errorf("the number has no country code, and %s (--country) has no such number", country)
	}
	national := phonenumbers.NormalizeDigitsOnly(phonenumbers.Format(parsed, phonenumbers.NATIONAL))
	withTrunkPrefix := phonenumbers.GetNddPrefixForRegion(country, true) + phonenumbers.GetNationalSignificantNumber(parsed)
	isDialledAbroad := parsed.GetCountryCodeSource() == phonenumbers.PhoneNumber_FROM_NUMBER_WITH_IDD
	if digits != national && digits != withTrunkPrefix && !isDialledAbroad {
		return "", fmt.Errorf("the number is not as it is dialled in %s (--country). A spreadsheet drops a first 0 or + unless the column is text", country)
	}
	return phonenumbers.Format(parsed, phonenumbers.E164), nil
}

var numberPunctuation = strings.NewReplacer("(", "", ")", "", ".", "", "/", "")

// addPhones gives an account the phones that another system has verified.
func (im *Import) addPhones(ctx context.Context, r *Row) error {
	var a *wire.Answer
	err := im.sendDespiteOverload(ctx, rand.Text(), func(request context.Context) (err error) {
		if im.TwoStep {
			change := wire.ProtectionChange{Mode: wire.ProtectionTwoStep, Imported: true, Phones: r.phones}
			a, err = im.Cluster.PutProtection(request, r.Account, change)
		} else {
			a, err = im.Cluster.ImportPhones(request, r.Account, wire.PhoneImport{Phones: r.phones})
		}
		return err
	})
	if wire.ProblemName(err) == "feature-level" {
		return err
	}
	if err != nil {
		return r.settleIfRefused(err)
	}

	r.Entry = a.Entry
	r.settle(Imported, "")
	return nil
}
