package spreadsheet

import (
	"errors"

	"strongroom.internal/cluster/text"
)

var (
	exponent = text.NewPattern(`^[+-]?\d([.,]\d+[eE]\+?|[eE]\+)\d{1,3}$`)
	formula  = text.NewPattern(`^#(N/A|NV|REF!|BEZUG!|VALUE!|WERT!|NAME\?|NUM!|NULL!|DIV/0!|ERROR!|SPILL!)$`)
)

// Damage says how a spreadsheet has destroyed a value. It is nil for a value that shows no sign of that.
func Damage(value string) error {
	switch {
	case exponent.MatchString(value):
		return errors.New("a spreadsheet has rounded the value to a number with an exponent; " +
			"start from the original, and format the column as text")
	case formula.MatchString(value):
		return errors.New("a spreadsheet has put the error of a formula in place of the value")
	}
	return nil
}
