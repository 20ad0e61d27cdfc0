package tabular

import (
	"slices"
	"strings"
	"unicode/utf8"

	"strongroom.internal/cluster/text"
)

// The words of a heading such as "Email - Primary Work", as patterns for what normalizeName returns.
const (
	mailWords = `e?mail|smtp|courriel|messagerie|électronique|correo|correio|posta|epost|sähköposti|почта|メール|邮箱|邮件`

	addressWords = `add?ress?e?|direcci[oó]n|endereço|indirizzo|osoite|адрес|アドレス|地址|id|information|` +
		`electr[oó]nico|eletr[oôó]nico|elettronica|электронная|电子|d[eiou]l?|['’]s`

	// ownWords say that an address is the user's own, at work. Any other word rules a heading out, so that "manager"
	// and "private" need no list in every language.
	ownWords = `work|workcontact|business|company|corporate|office|official|primary|main|public|` +
		`user|employee|worker|staff|member|account|login|profile|` +
		`geschäftliche?|dienstliche?|berufliche?|primäre?|firma|firmen|arbeits?|mitarbeiter|benutzer|` +
		`pro|prof[ei]ss?ional|professionnel(le)?|travail|principale?|trabajo|trabalho|laboral|empresa|corporativo|` +
		`aziendale|lavoro|werk|zakelijke?|arbete|jobb|työ|służbowy|рабочая|会社|工作`

	qualifiers = `(` + addressWords + `|` + ownWords + `|[–（）/\[\]])*`
)

var (
	workAddressHeading       = text.NewPattern(`^` + qualifiers + `((` + mailWords + `)` + qualifiers + `)+$`)
	maskedWorkAddressHeading = text.NewPattern(maskLetters(workAddressHeading.String()))
)

// IsWorkAddressHeading reports whether a heading names the user's own email address at work, such as "Work Email" or
// PrimarySmtpAddress, and not a manager's or a private one.
func IsWorkAddressHeading(heading string) bool {
	if !utf8.ValidString(heading) { // so that NewTable refuses it, and doesn't leave the addresses out
		return maskedWorkAddressHeading.MatchString(normalizeName(heading))
	}
	return workAddressHeading.MatchString(normalizeName(heading))
}

// acceptsAddressAs reports whether a column can be read from the user's email address.
func (h Header) acceptsAddressAs(column string) bool {
	if column == "account" && h.namedAccountColumn() != "" {
		return false
	}
	return slices.ContainsFunc(h.Columns, func(names []string) bool {
		return names[0] == column && slices.Contains(names, "email")
	})
}

// takeWorkAddressAsAccount gives a table that has no account column the first column with work addresses, if any.
func (t *Table) takeWorkAddressAsAccount(h Header) {
	if _, hasAccount := t.columnIndex["account"]; hasAccount || !h.acceptsAddressAs("account") {
		return
	}
	if columns := t.findWorkAddresses(t.sampleRows()); len(columns) > 0 {
		t.columnIndex["account"] = columns[0]
	}
}

// takeWorkAddressAsEmail finds the column for mail, unless one with a known name has email addresses. Of several, only
// the account's column is taken, so that no mail goes to a guess.
func (t *Table) takeWorkAddressAsEmail(h Header) {
	if !h.acceptsAddressAs("email") {
		return
	}
	rows := t.sampleRows()
	known, isKnown := t.columnIndex["email"]
	if isKnown && slices.ContainsFunc(rows, func(row Row) bool { return strings.Contains(row.At(known), "@") }) {
		return
	}

	columns := t.findWorkAddresses(rows)
	if account, hasAccount := t.columnIndex["account"]; hasAccount && slices.Contains(columns, account) {
		t.columnIndex["email"] = account
	} else if len(columns) == 1 {
		t.columnIndex["email"] = columns[0]
	}
}

// findWorkAddresses returns the columns that hold work addresses, by their headings and by their values.
func (t *Table) findWorkAddresses(rows []Row) (columns []int) {
	for i, heading := range t.header.Cells {
		if IsWorkAddressHeading(heading) && (len(rows) == 0 || hasIndividualAddresses(i, rows)) {
			columns = append(columns, i)
		}
	}
	return columns
}

// hasIndividualAddresses reports whether most values of a column are email addresses, and not one shared mailbox.
func hasIndividualAddresses(column int, rows []Row) bool {
	addresses, others := []string{}, 0
	for _, row := range rows {
		if value := row.At(column); isAddress(value) {
			addresses = append(addresses, value)
		} else if value != "" && !IsNull(value) {
			others++
		}
	}

	count := len(addresses)
	isShared := count > 1 && len(slices.Compact(addresses)) == 1
	return count > others && !isShared
}
