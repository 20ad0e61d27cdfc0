package bulk

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/cluster/text"
)

// The names of the columns of a list of accounts.
var (
	accountColumn    = tabular.AccountColumn()
	credentialColumn = []string{"credential", "credential id"}

	// unambiguousAccountHeaders are those of the account's names that nobody would give to an account. They come first.
	unambiguousAccountHeaders = []string{"account", "account name", "username", "upn", "user principal name", "sAMAccountName", "user id"}
	// wordsOfBothKinds can be a header or an account.
	wordsOfBothKinds = []string{"user", "login", "uid", "owner", "mail"}
)

var (
	// alignedColumns matches the rule under several columns of PowerShell's Format-Table, sqlcmd and the like.
	alignedColumns = text.NewPattern(`(?m)^ *-{2,} +-{2,}[- ]*$`)
	// propertyList matches a line of PowerShell's Format-List.
	propertyList = text.NewPattern(`(?im)^(sAMAccountName|UserPrincipalName|DistinguishedName|Name) +: `)
	// lengthsOfNames matches what Export-Csv makes of plain strings.
	lengthsOfNames = text.NewPattern(`^(#TYPE System.String\n)?"Length"\n`)
	// yamlRecord matches the first field of an item in a list of YAML.
	yamlRecord = text.NewPattern(`(?m)^ *- +\w+: `)
	jsonOrXML  = text.NewPattern(`^\s*(\[\s*[{"\]]|\{\s*"|<[?!a-zA-Z][^@>]*>)`)
)

// findListTable finds the header of a list of accounts. A list of one column needs none.
func findListTable(content []byte, choice *tabular.AccountChoice, state *tabular.StateChoice) (*tabular.Table, error) {
	withHeader := func(accountNames []string) (*tabular.Table, error) {
		return tabular.NewTable(content, tabular.Header{
			Columns: [][]string{accountNames, credentialColumn, tabular.MailColumn()},
			Needs:   [][]string{{"account"}},
			Subject: tabular.People,
			Account: choice,
			State:   state,
		})
	}
	if tabular.IsLDIF(content) {
		return withHeader(slices.Concat(unambiguousAccountHeaders, accountColumn))
	}
	if err := checkIsTable(content); err != nil {
		return nil, err
	}
	t, err := withHeader(unambiguousAccountHeaders)
	switch {
	case !errors.Is(err, tabular.ErrNoHeader):
		return t, err
	case choice.Column != "":
		return nil, fmt.Errorf("%w; if the list is sorted, move its header to the top", err)
	}
	lines, isSingleColumn := readSingleColumn(content)
	if !isSingleColumn {
		if t, err = withHeader(accountColumn); errors.Is(err, tabular.ErrNoHeader) {
			err = fmt.Errorf("%w; if the column with the accounts has a different name, "+
				"give it with --account-column. As a table, %s", err, tabular.DescribeShape(content))
		}
		return t, err
	}
	header, err := findSingleHeader(lines)
	switch {
	case err != nil:
		return nil, err
	case header == "":
		return tabular.NewPlainTable(content), nil
	}
	return withHeader([]string{"account", header})
}

// checkIsTable refuses output that is meant for eyes or for programs, whose lines would pass as names.
func checkIsTable(content []byte) error {
	const advice = "in PowerShell, use `Select-Object SamAccountName, mail, Enabled | Export-Csv -Encoding UTF8`"
	head := content[:min(len(content), tabular.MaxLine)]
	lineOf := func(match []int) int { return 1 + strings.Count(string(head[:match[0]]), "\n") }
	if match := alignedColumns.FindIndex(head); match != nil {
		return fmt.Errorf("line %d underlines the header of a table that is aligned with spaces, "+
			"and may cut names off; save it as CSV: %s", lineOf(match), advice)
	}
	if match := propertyList.FindIndex(head); match != nil {
		return fmt.Errorf("line %d is a property of one person, not a row; save the list as CSV: %s", lineOf(match), advice)
	}
	switch {
	case lengthsOfNames.Match(head):
		return errors.New("the file has only the lengths of the names, not the names themselves; " + advice)
	case jsonOrXML.Match(head), yamlRecord.Match(head):
		return errors.New("it is JSON, YAML, XML or HTML; a list is one account a line, CSV, .xlsx or LDIF")
	}
	return nil
}

// readSingleColumn returns the rows if each has one value.
func readSingleColumn(content []byte) (rows []tabular.Row, ok bool) {
	for row := range tabular.NewPlainTable(content).Rows() {
		if len(row.Cells) > 1 {
			return nil, false
		}
		if len(row.Cells) == 1 && len(rows) <= maxRows {
			rows = append(rows, row)
		}
	}
	return rows, true
}

// findSingleHeader returns the header of a list of one column, or "". Only titles may stand above it. A word such as "user" is a
// header only above addresses.
func findSingleHeader(rows []tabular.Row) (string, error) {
	isHeader, isOfBothKinds := tabular.MatchColumnNames(accountColumn), tabular.MatchColumnNames(wordsOfBothKinds)
	isWord := func(row tabular.Row) bool { return !strings.ContainsAny(row.At(0), " =") }
	for i, row := range rows {
		value := row.At(0)
		if parts := strings.FieldsFunc(value, isSeparator); len(parts) > 1 && slices.ContainsFunc(parts, isHeader) {
			return "", fmt.Errorf("line %d has several columns in one cell; split them with \"Text to Columns\", or give the original CSV", row.Line)
		}
		isNextAnAddress := i+1 < len(rows) && strings.Contains(rows[i+1].At(0), "@")
		isAddressHeader := (isNextAnAddress || len(rows) == 1) && tabular.IsWorkAddressHeading(value)
		if !isHeader(value) && !isAddressHeader {
			continue
		}
		isAboveAddresses := i+1 < len(rows) && !slices.ContainsFunc(rows[i+1:], func(r tabular.Row) bool { return !strings.Contains(r.At(0), "@") })
		isCertain := !isOfBothKinds(value) || isAboveAddresses
		above := slices.IndexFunc(rows[:i], isWord)
		switch {
		case above >= 0 && (isCertain || value != strings.ToLower(value)):
			return "", tabular.AboveHeaderError(rows[above].Line, row.Line)
		case isCertain:
			return value, nil
		}
	}
	return "", nil
}

func isSeparator(r rune) bool { return strings.ContainsRune(",;\t|", r) }
