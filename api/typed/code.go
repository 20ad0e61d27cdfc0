package typed

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"strongroom.internal/api/wire"
	"strongroom.internal/hsm/otp"
)

// ParseProof reads what a person typed into the field for a code: a code or a backup code. People copy codes with spaces
// and hyphens, and some keyboards type full-width digits: the proof's code has only ASCII digits. It is false if the text can
// be neither. Such a text may be a password, so send it nowhere.
func ParseProof(text string) (wire.Verification, bool) {
	for n := otp.MinDigits; n <= otp.MaxDigits; n++ {
		if code := normalizeSecret(text, n, toASCIIDigit); code != nil {
			defer clear(code)
			return wire.Verification{Code: wire.NewSecret(string(code))}, true
		}
	}
	if code, err := ParseBackupCode(text); err == nil {
		code.Destroy()
		return wire.Verification{BackupCode: wire.NewSecret(text)}, true
	}
	return wire.Verification{}, false
}

// SplitCode splits the text of a single field into a password and a code. If a comma and a code or a backup code end the text,
// the password is what comes before that comma. Otherwise the code is the last digits of the text, with one gap at most, and the
// password is all that comes before them. The password is never changed, and never empty. ParseProof reads the code.
func SplitCode(text string, digits int) (password, code string, ok bool) {
	if comma := strings.LastIndexByte(text, ','); comma > 0 {
		if _, ok := ParseProof(text[comma+1:]); ok {
			return text[:comma], text[comma+1:], true
		}
	}
	password = strings.TrimRightFunc(text, unicode.IsSpace)
	var gaps []int // how many digits are missing at each
	for missing := digits; missing > 0; {
		r, size := utf8.DecodeLastRuneInString(password)
		switch {
		case toASCIIDigit(r) != 0:
			missing--
		case isSeparator(r) && missing < digits:
			gaps = append(gaps, missing)
		default:
			return "", "", false
		}
		password = password[:len(password)-size]
	}
	if password == "" || len(slices.Compact(gaps)) > 1 { // with two gaps, it is rather a date in a password
		return "", "", false
	}
	return password, text[len(password):], true
}

// Plain is the ASCII digit that a character of a code means, or -1 for a gap between digits. Any other character stays.
func Plain(r rune) rune {
	switch {
	case r >= '０' && r <= '９':
		return r - '０' + '0'
	case isSeparator(r):
		return -1
	}
	return r
}

// toASCIIDigit returns the ASCII digit that r means, or 0.
func toASCIIDigit(r rune) byte {
	if isSeparator(r) {
		return 0
	}
	return byteIfInAlphabet("0123456789", Plain(r))
}

// isSeparator reports whether people put r between the characters of a secret. With full-width digits, the hyphen key of a Japanese
// keyboard types U+30FC or U+2212.
func isSeparator(r rune) bool {
	return unicode.IsSpace(r) || unicode.Is(unicode.Pd, r) || r == '\u30fc' || r == '\u2212'
}
