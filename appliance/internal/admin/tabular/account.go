package tabular

import (
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/text"
)

// The names of the columns that can have a person's account, each group with the best first.
var (
	loginNames = []string{
		"account", "account name", "username", "user", "upn", "user principal name", "sAMAccountName", "login", "uid", "user id", "owner",
	}
	otherLoginNames = []string{
		"user name [userPrincipalName] required", "user login", "login name", "logon name", "user logon name", "benutzername", "anmeldename",
	}
	mailNames      = []string{"email", "mail"}
	otherMailNames = []string{"email address", "mail address", "email address [required]", "primary email", "e-mail-adresse"}
	idNames        = []string{"objectGUID", "entryUUID"}

	// lastLoginNames and translatedUserNames count only in a table that has none of the names above.
	lastLoginNames = []string{
		"benutzerprinzipalname", "nom d'utilisateur principal", "nom d’utilisateur principal",
		"nombre principal de usuario", "ユーザー プリンシパル名", "sign-in name", "profile.login", "okta username",
	}
	translatedUserNames = []string{
		"nom d'utilisateur", "nom d’utilisateur", "nombre de usuario", "nome utente", "nome de usuário",
		"gebruikersnaam", "användarnamn", "nazwa użytkownika", "имя пользователя", "ユーザー名", "用户名",
	}
)

var (
	isAccountHeading = MatchColumnNames(AccountColumn())
	// isVagueHeading matches the headings under which programs put logins, full names or their own IDs.
	isVagueHeading = MatchColumnNames([]string{"user", "owner", "user id"})
	// isNameHeading matches the headings under which they put logins or full names.
	isNameHeading = MatchColumnNames(
		append([]string{"user name", "account name", "benutzername"}, translatedUserNames...))
)

// AccountColumn returns the names that a table's account column may have, most preferred first, for use in a Header.
// Add new names at the end. Otherwise, a file that is already in use could be read from a different column.
func AccountColumn() []string {
	return slices.Concat(loginNames, mailNames, otherLoginNames, otherMailNames, idNames,
		lastLoginNames, translatedUserNames)
}

// MailColumn returns the names of the column with a person's address, for a Header.
func MailColumn() []string {
	return slices.Concat(mailNames, otherMailNames[:2], []string{"address"}, otherMailNames[2:])
}

// MatchColumnNames returns a function that reports whether a text is one of the names, as a header may write it.
func MatchColumnNames(names []string) func(string) bool {
	isName := map[string]bool{}
	for _, name := range names {
		isName[normalizeName(name)] = true
	}
	return func(s string) bool { return isName[normalizeName(s)] }
}

// AccountChoice decides between several columns that could have the account.
type AccountChoice struct {
	Column string // the value of --account-column; it decides alone
	// Ask has a person choose one of the names. If it is nil, a table whose columns leave a doubt is refused.
	Ask func(columns []string) (string, error)
}

// chooseAccountColumn decides which column has the account, if several could. A column that is named account always
// wins.
func (t *Table) chooseAccountColumn(choice *AccountChoice) error {
	best, hasAccount := t.columnIndex["account"]
	if choice == nil || choice.Column != "" || !hasAccount || t.Name("account") == "account" {
		return nil
	}
	rows := t.sampleRows()
	name := t.header.Cells[best]
	rivals := t.findRivals(best, rows)
	if len(rivals) == 0 {
		return nil
	}
	t.candidates = append([]string{name}, rivals...)
	if choice.Ask == nil {
		return t.takeOnlyPlausibleColumn(rows)
	}
	answer, err := choice.Ask(t.candidates)
	if err != nil {
		return fmt.Errorf("asking for the column with the account: %w", err)
	}
	t.columnIndex["account"] = slices.Index(t.header.Cells, answer)
	return nil
}

// takeOnlyPlausibleColumn picks the column with the account names when several could have them and the user hasn't
// chosen. It returns an error if the choice is ambiguous.
func (t *Table) takeOnlyPlausibleColumn(rows []Row) error {
	best, rivals := t.candidates[0], t.candidates[1:]
	plausible := slices.DeleteFunc(slices.Clone(t.candidates), func(name string) bool { return t.hasNoLogins(t.header.findCell(name), rows) })
	isLogin := MatchColumnNames(slices.Concat(loginNames, otherLoginNames))
	if len(plausible) == 0 || plausible[0] != best && !isLogin(plausible[0]) {
		return fmt.Errorf("the column %q seems to have no logins, and the account could be in %q; name its column with --account-column", best, rivals)
	}
	chosen, column := plausible[0], t.header.findCell(plausible[0])
	for _, other := range t.findRivals(column, rows) {
		if !t.hasNoLogins(t.header.findCell(other), rows) && !isSecondNameInDirectory(chosen, other) {
			return fmt.Errorf("the columns %q and %q could both have the account, and they differ; choose one with --account-column", chosen, other)
		}
	}
	t.columnIndex["account"] = column
	if chosen == best {
		t.addNote("the account is taken from the column %q, and could also be in %q; --account-column chooses", chosen, rivals)
	} else {
		t.addNote("the account is taken from the column %q, because %q seems to have no logins; --account-column chooses", chosen, best)
	}
	return nil
}

// isSecondNameInDirectory reports whether the column other is just an identifier that directories always export beside
// the chosen account column, such as objectGUID, and so doesn't make the choice ambiguous. The manual says which of
// them counts, and scripts that suspend leavers rely on that.
func isSecondNameInDirectory(chosen, other string) bool {
	isUPN := MatchColumnNames([]string{"upn", "user principal name"})
	return MatchColumnNames(idNames)(other) || isUPN(chosen) && normalizeName(other) == "samaccountname"
}

// findRivals returns the names of the other columns that could hold the account and whose values differ from those in
// column best, the likeliest first. A column that certainly has logins takes precedence over email columns.
func (t *Table) findRivals(best int, rows []Row) (rivals []string) {
	heading, lacksLogins := t.header.Cells[best], t.hasNoLogins(best, rows)
	names := slices.Concat(loginNames, otherLoginNames)
	if lacksLogins || isVagueHeading(heading) && isMostly(best, rows, numberOrUUID.MatchString) {
		names = slices.Concat(names, mailNames, otherMailNames)
	}
	names = append(names, idNames...)
	if lacksLogins {
		names = slices.Concat(names, lastLoginNames, translatedUserNames)
	}

	var columns []int
	for _, name := range names {
		columns = append(columns, t.header.findCell(name))
	}
	if lacksLogins || !isAccountHeading(heading) {
		columns = append(columns, t.findWorkAddresses(rows)...)
	}

	for _, i := range columns {
		differs := func(row Row) bool { return row.At(i) != "" && row.At(i) != row.At(best) }
		if i >= 0 && slices.ContainsFunc(rows, differs) && !slices.Contains(rivals, t.header.Cells[i]) {
			rivals = append(rivals, t.header.Cells[i])
		}
	}
	return rivals
}

var (
	oktaUserID = text.NewPattern(`^00u[0-9A-Za-z]{17}$`)
	// numberOrUUID matches what may be a login, or only the key of a row in another product's database.
	numberOrUUID = text.NewPattern(`^(\d+|[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12})$`)
)

// hasNoLogins reports whether a column with a heading such as "user" or "user name" holds mostly full names or Okta's
// IDs. Under a heading such as sAMAccountName, a value with a space is still a login.
func (t *Table) hasNoLogins(column int, rows []Row) bool {
	heading := t.header.Cells[column]
	isNoLogin := func(value string) bool { return strings.Contains(value, " ") || oktaUserID.MatchString(value) }
	return (isVagueHeading(heading) || isNameHeading(heading)) && isMostly(column, rows, isNoLogin)
}

// isMostly reports whether matches is true for more than half of a column's values.
func isMostly(column int, rows []Row, matches func(string) bool) bool {
	count := 0
	for _, row := range rows {
		if matches(row.At(column)) {
			count++
		}
	}
	return 2*count > len(rows)
}

// maxSample is how many rows are looked at to learn what a column has.
const maxSample = 1000

func (t *Table) sampleRows() (rows []Row) {
	for s := t.body; len(rows) < maxSample; {
		row, ok, _ := s.nextRow()
		if !ok {
			break
		}
		if !row.comment && row.Err == nil && !isRule(row) {
			rows = append(rows, row)
		}
	}
	return rows
}
