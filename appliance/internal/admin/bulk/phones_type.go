package bulk

import (
	"strings"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/cluster/text"
)

// phoneUse is what a table says about a number in its other columns.
type phoneUse int

const (
	mayGetSMS phoneUse = iota
	isMobile
	getsNoSMS
)

// The names of columns, as tabular.Row.Unread gives them. A digit at the end ties one to a numbered phone.
var (
	phoneTypeName = text.NewPattern(`(type|typ|kind|art|category|platform|method|channel)([1-9]?)$`)
	smsSwitchName = text.NewPattern(`^(can|is|use)?(sms|text)(enabled|capable|allowed)?([1-9]?)$`)
)

var (
	isMobileWord = tabular.MatchColumnNames([]string{
		"mobile", "alternate mobile", "mobile phone", "cell", "cell phone", "cellular", "smartphone", "sms", "text",
		"handy", "mobil", "portable", "móvil",
	})
	isLandlineWord = tabular.MatchColumnNames([]string{
		"office", "office phone", "landline", "fixed", "fixed line", "desk", "desk phone", "fax", "pager",
		"voice", "voice call", "call", "festnetz", "büro", "fixe", "fijo",
	})
)

func isPhoneUseColumn(name string) bool {
	return phoneTypeName.MatchString(name) || smsSwitchName.MatchString(name)
}

// findPhoneUse reads what a line says about the number in a column. With getsNoSMS, it also returns the words that say so.
func findPhoneUse(line tabular.Row, column string) (use phoneUse, words string) {
	digit := strings.TrimPrefix(strings.TrimPrefix(column, "number"), "phone")
	isAboutNumber := func(match []string) bool {
		return match != nil && (digit == "" || match[len(match)-1] == digit)
	}

	for name, value := range line.Unread() {
		isType := isAboutNumber(phoneTypeName.FindStringSubmatch(name))
		switch {
		case isType && isLandlineWord(value):
			return getsNoSMS, value
		case isAboutNumber(smsSwitchName.FindStringSubmatch(name)) && tabular.IsNo(value):
			return getsNoSMS, name + " = " + value
		case isType && isMobileWord(value):
			use = isMobile
		}
	}
	return use, ""
}
