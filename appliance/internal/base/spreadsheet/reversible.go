package spreadsheet

import (
	"strconv"
	"strings"
	"unicode"
)

// EscapeReversibly is EscapeCell for a file that commands read again, with UnescapeCell. If an apostrophe alone can't
// preserve the value, as with a space at its end, the cell is an apostrophe and a quoted Go string. Otherwise, "ann "
// would come back as the name of another account.
func EscapeReversibly(value string) string {
	cell := EscapeCell(value)
	isTrimmed := strings.TrimFunc(cell, isInvisible) != cell
	isMarkedNumber := strings.HasPrefix(value, "'") && !strings.ContainsFunc(value, unicode.IsLetter) // '007

	if isTrimmed || isMarkedNumber || Damage(cell) != nil || UnescapeCell(cell) != value {
		return "'" + strings.ReplaceAll(strconv.Quote(value), ";", `\x3b`)
	}
	return cell
}

// UnescapeCell undoes EscapeReversibly. It keeps an apostrophe that escapes nothing, as in 't Hart.
func UnescapeCell(cell string) string {
	if strings.HasPrefix(cell, `'"`) {
		if value, err := strconv.Unquote(cell[1:]); err == nil {
			return value
		}
	}

	value := strings.ReplaceAll(strings.TrimPrefix(cell, "'"), ";'", ";")
	if value != cell && EscapeCell(value) == cell {
		return value
	}
	return cell
}

func isInvisible(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }
