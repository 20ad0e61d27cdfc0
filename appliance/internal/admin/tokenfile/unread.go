package tokenfile

import (
	"fmt"
	"strconv"
	"strings"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm/otp"
)

// A file may have a value in a place that its format doesn't read. If the value would change the token's codes, the row is refused.

var (
	hashValue   = text.NewPattern(`(?i)^(hmac[-_ ]?)?(sha[-_ ]?\d[\d_-]*|md5)$`)
	digitsName  = text.NewPattern(`digit|len$|length|stellen`)
	periodName  = text.NewPattern(`period|interval|step|seconds|sekunden`)
	counterName = text.NewPattern(`counter|movingfactor|z[ä\x{FFFD}]hler`) // also in a file that isn't UTF-8
	startName   = text.NewPattern(`^(t0|epoch|timeepoch|timeorigin)$`)
)

// findContradiction returns which parameter of a parsed token an unread value contradicts, such as "hash", or "" if
// none. name is the value's column or parameter in lower case, and may be empty.
func findContradiction(name, value string, uri *otp.URI) string {
	p := uri.Params
	if m := withUnit.FindStringSubmatch(value); m != nil {
		value = m[1]
	}
	number, err := strconv.ParseInt(value, 10, 64)
	hash, _ := otp.ParseHash(value)
	switch isNumber := err == nil; {
	case hashValue.MatchString(value) && hash != p.Hash:
		return "hash"
	case isMode(value) && !strings.EqualFold(value, p.Mode.String()), strings.HasPrefix(strings.ToUpper(value), "OCRA-1:"):
		return "mode"
	case !isNumber || number == 0:
	case digitsName.MatchString(name) && 4 <= number && number <= 9 && number != int64(p.Digits):
		return "number of digits"
	case periodName.MatchString(name) && p.Mode == otp.TOTP && number%5 == 0 && number <= 300 && number != int64(p.Period):
		return "period"
	case counterName.MatchString(name) && p.Mode == otp.HOTP && number != int64(uri.Counter):
		return "counter"
	case startName.MatchString(name) && p.Mode == otp.TOTP:
		return "start of time"
	}
	return ""
}

// checkUnreadColumns refuses a row if a column that the import doesn't read contradicts the token's parameters. It is
// for tables with a header. isModeGiven is false if the row names no mode, so that TOTP is assumed: then a counter
// other than 0 is a contradiction too.
func checkUnreadColumns(row tabular.Row, isModeGiven bool, record *tokenrecord.Record) error {
	for name, value := range row.Unread() {
		what := findContradiction(name, value, &record.URI)
		if !isModeGiven && counterName.MatchString(name) && onlyDigits.MatchString(value) && value != "0" {
			what = "mode"
		}
		if what != "" {
			return fmt.Errorf("a column that the import ignores gives the token a different %s, "+
				"which changes its codes; name the columns mode, hash, digits, period and counter, "+
				"and remove those that contradict them", what)
		}
	}
	return nil
}

// checkExtraCells refuses a row if a cell beyond the first count columns, which the format defines, could change the
// token's codes. It is for tables without a header. Such a cell has no name, so any number but 0 could be a parameter.
func checkExtraCells(row tabular.Row, count int, record *tokenrecord.Record) error {
	hasExtra := false
	for i := count; i < len(row.Cells); i++ {
		value := row.At(i)
		if tabular.SaysNotInUse(value) {
			return fmt.Errorf("its column %d marks it as disabled%s", i+1, leaveOutAdvice)
		}
		if findContradiction("", value, &record.URI) != "" || onlyDigits.MatchString(value) && value != "0" {
			return fmt.Errorf("its column %d is not a part of this format, and may change its codes; remove it, or add a header and read it as csv", i+1)
		}
		hasExtra = hasExtra || value != ""
	}
	if hasExtra {
		record.Note("its values after column %d are left out", count)
	}
	return nil
}
