package tabular

import (
	"slices"
	"strings"

	"strongroom.internal/cluster/text"
)

// disuseRemark matches a text in lower case that warns of a token or a phone.
var disuseRemark = text.NewPattern(`\b(do ?n[o'’]?t use|not (in use|to be used)|no longer (in use|used|valid)|` +
	`lost|stolen|compromised|nicht (mehr )?(verwenden|benutzen)|verloren|gestohlen|ne pas utiliser|no usar)\b`)

// FindDisuseRemark returns the name of a column that says "do not use", "lost" or the like, or "" if none does. It looks
// at the label, and at the columns that aren't read. --ignore-column turns it off for one.
func (r Row) FindDisuseRemark() (column string) {
	t := r.table
	label, hasLabel := t.columnIndex["label"]
	for i, value := range r.Cells {
		isFreeText := !t.isRead[i] || (hasLabel && i == label)
		isIgnored := slices.ContainsFunc(t.states, func(c stateColumn) bool { return c.index == i && c.kind == ignoredValues })
		isAboutOther := isAddress(value) || otherTopic.MatchString(normalizeName(t.header.At(i)))
		if isFreeText && !isIgnored && !isAboutOther && disuseRemark.MatchString(strings.ToLower(value)) {
			return t.nameForFlags(i)
		}
	}
	return ""
}

var (
	// personTopic matches the name of a status column that is about a person, and not about one of their tokens.
	personTopic = text.NewPattern(`account|user|employ|login|signin|konto|compte|terminat|leav|exit|austritt|ausge`)
	leaverWords = newWordSet(`terminated left leaver former resigned dismissed departed offboarded deceased banned
		ausgeschieden ausgetreten sorti baja cessato desligado uit-dienst уволен 退職 离职`)
)

// MarksOwner reports whether a row of a table of tokens says that the token's owner is disabled, and not only the token.
func (r Row) MarksOwner() bool {
	return slices.ContainsFunc(r.table.states, func(column stateColumn) bool {
		value := r.At(column.index)
		isInUse, isKnown := column.interpret(value, r.table.subject)
		isAboutPerson := personTopic.MatchString(normalizeName(r.table.header.At(column.index))) || leaverWords[normalizeName(value)]
		return isKnown && !isInUse && isAboutPerson
	})
}
