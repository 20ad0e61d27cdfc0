package bulk

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/cluster/text"
)

var (
	// foreignToLogins matches the first character that a login or an address hardly ever has in that place.
	foreignToLogins = text.NewPattern(`^[.@+'-]|[^\pL\pM\pN._@+'’#-]|[.@]$`)
	// personsName matches Ann Berg and Ann van Berg.
	personsName = text.NewPattern(`^[\p{Lu}\p{Lo}][\pL'.,-]*(( (v[ao]n|de[lnr]?|d[aiu]|l[ae]))* ` +
		`[\p{Lu}\p{Lo}][\pL'.-]*)*$`)
	innerCapital = text.NewPattern(`^\S+\p{Lu}\S*$`)
	underline    = text.NewPattern(`^\s*[-=]{2,}\s*$`)
)

// otherColumnNames are headers that are read as no column, and that hardly anybody has as a name.
var otherColumnNames = strings.Fields(`name names users accounts usernames logins emails employee employees
	employee-id employee-number display-name full-name mail-nickname login-id staff leavers length column1
	benutzer mitarbeiter konto kennung personalnummer utilisateur utilisateurs identifiant courriel
	usuario usuarios usuário gebruiker użytkownik логин пользователь`)

// firstLineColumnNames are headers that can also be logins or initials. They are in doubt only in the first line.
var firstLineColumnNames = strings.Fields(`id dn cn samid netid alias identity usename rolname people members
	compte nom cuenta nombre correo utente`)

// systemAccounts show that a list has all accounts of a domain or a machine, and so the disabled ones too.
var systemAccounts = []string{"krbtgt", "defaultaccount", "wdagutilityaccount", "daemon", "nobody", "www-data"}

const unlikeOthers = "it is unlike the other names, and may be a title or a footer"

// doubtPlainLines marks each line of a list without a header that is anything but a plain login or address.
func doubtPlainLines(names []Name, content []byte) {
	isColumnName := tabular.MatchColumnNames(slices.Concat(accountColumn, otherColumnNames))
	isFirstAHeader := tabular.MatchColumnNames(firstLineColumnNames)(names[0].Account) ||
		len(names) > 1 && underline.Match(findLine(content, names[0].Line+1))

	for i, name := range names {
		isAtEnd := i == 0 || i == len(names)-1
		switch foreign := foreignToLogins.FindString(name.Account); {
		case name.Account != "mail" && isColumnName(name.Account), i == 0 && isFirstAHeader: // Unix has a user mail
			names[i].doubt = "it looks like a header, which --account-column can name"
		case foreign == " ":
			names[i].doubt = "it has a space, so it may be a sentence or several columns"
		case foreign == `\`:
			names[i].doubt = "it has a domain or a path before the name"
		case foreign != "":
			names[i].doubt = "it has " + strconv.Quote(foreign) + ", so it may have other text besides a name"
		case slices.Contains(systemAccounts, strings.ToLower(name.Account)):
			names[i].doubt = "it is a system's own account, so the list may also have services and disabled people"
		case isAtEnd && (isOnlyCapitalised(name, names) || isCountOfOthers(name, names)):
			names[i].doubt = unlikeOthers
		}
	}
}

// doubtRemarks marks the lines below a header that may be a program's messages, or a footer. isAlone has the lines with
// nothing but the name.
func doubtRemarks(names []Name, isAlone map[int]bool) {
	for i, name := range names {
		if isAlone[name.Line] && strings.Contains(name.Account, " ") && !personsName.MatchString(name.Account) {
			names[i].doubt = "it may be a remark or a footer"
		}
	}

	last, others := &names[len(names)-1], names[:len(names)-1]
	areOthersRows := !slices.ContainsFunc(others, func(name Name) bool { return isAlone[name.Line] })
	if isAlone[last.Line] && (isCountOfOthers(*last, names) || areOthersRows && isOnlyCapitalised(*last, names)) {
		last.doubt = cmp.Or(last.doubt, unlikeOthers)
	}
}

// isOnlyCapitalised reports whether a name is written like a title, and no other name of its list is. A word with
// inner capitals, such as JSmith, is a login, unless all the others are addresses.
func isOnlyCapitalised(name Name, names []Name) bool {
	isNoAddress := func(s string) bool { return !strings.Contains(s, "@") }
	if innerCapital.MatchString(name.Account) && !isOnlyMatch(name, names, isNoAddress) {
		return false
	}

	isCapitalised := func(s string) bool { return personsName.MatchString(s) && !strings.Contains(s, ".") }
	return len(names) > 1 && isOnlyMatch(name, names, isCapitalised)
}

func isCountOfOthers(name Name, names []Name) bool {
	return name.Account == strconv.Itoa(len(names)-1) && isOnlyMatch(name, names, isNumber)
}

func isOnlyMatch(name Name, names []Name, matches func(string) bool) bool {
	return matches(name.Account) &&
		!slices.ContainsFunc(names, func(other Name) bool { return other.Line != name.Line && matches(other.Account) })
}

func isNumber(s string) bool { return strings.Trim(s, "0123456789") == "" }

// findLine returns the line with a number, counted from 1, or nil.
func findLine(content []byte, number int) []byte {
	for line := range bytes.Lines(content) {
		if number--; number == 0 {
			return line
		}
	}
	return nil
}
