package spreadsheet

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxKeptDigits is the length of the longest whole number that spreadsheets show without an exponent.
const maxKeptDigits = 11

// IsConverted reports whether a spreadsheet in English may turn a text into a number, a date or a truth value that reads
// differently, as with 007, 1e5, 3-4, jan5 and true.
func IsConverted(cell string) bool {
	if len(cell) >= 3 && 'a' <= cell[0] && cell[0] <= 'z' && !canBeginValue(cell) { // most names end here
		return false
	}

	digits, wordStart := 0, 0
	for i, r := range cell {
		switch {
		case r > unicode.MaxASCII && unicode.IsLetter(r):
			return false
		case 'a' <= r|' ' && r|' ' <= 'z':
			continue
		case i > wordStart && !isWordOfValue(cell[wordStart:i]):
			return false
		case '0' <= r && r <= '9':
			digits++
		}
		wordStart = i + utf8.RuneLen(r)
	}

	switch digits {
	case 0:
		return strings.EqualFold(cell, "true") || strings.EqualFold(cell, "false")
	case len(cell):
		return digits > maxKeptDigits || digits > 1 && cell[0] == '0'
	}
	return wordStart >= len(cell) || isWordOfValue(cell[wordStart:])
}

// canBeginValue reports whether a text begins like a month or a truth value. It has at least three bytes.
func canBeginValue(text string) bool {
	switch string([]byte{text[0] | ' ', text[1] | ' ', text[2] | ' '}) {
	case "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec", "tru", "fal":
		return true
	}
	return false
}

var months = [...]string{
	"january", "february", "march", "april", "may", "june", "july", "august", "september", "october", "november", "december",
}

// isWordOfValue reports whether letters can be a part of a number, a time or a date.
func isWordOfValue(word string) bool {
	switch len(word) {
	case 1:
		return strings.Contains("eEtTzZ", word)
	case 2:
		return strings.EqualFold(word, "am") || strings.EqualFold(word, "pm")
	}

	for _, month := range months {
		if month[0] == word[0]|' ' && len(word) <= len(month) && strings.EqualFold(word, month[:len(word)]) {
			return true
		}
	}
	return false
}

// TrimZeroFraction removes the ".0" that table tools add to a whole number. It returns any other text as it is.
func TrimZeroFraction(cell string) string {
	if digits, has := strings.CutSuffix(cell, ".0"); has && digits != "" && strings.Trim(digits, "0123456789") == "" {
		return digits
	}
	return cell
}
