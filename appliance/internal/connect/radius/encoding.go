package radius

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// Encoding is how a gateway encodes names and passwords. The zero value is UTF8.
type Encoding string

// The encodings. Latin-1 is read as Windows-1252, which adds € and some letters to it.
const (
	UTF8   Encoding = "utf-8"
	Latin1 Encoding = "latin-1"
	// UTF8OrLatin1 is for a gateway that passes on what each program sends. A few texts in Latin-1, such as "ß§", are valid UTF-8
	// too, and are misread.
	UTF8OrLatin1 Encoding = "utf-8-or-latin-1"
)

func (e Encoding) validate() error {
	if e != "" && e != UTF8 && e != Latin1 && e != UTF8OrLatin1 {
		return fmt.Errorf("encoding: must be %q, %q or %q, not %q", UTF8, Latin1, UTF8OrLatin1, string(e))
	}
	return nil
}

// decode returns the text in UTF-8. Any bytes are Latin-1, also the noise that a wrong shared secret makes of a password. So it
// refuses control characters there, which keeps most of that noise from the directory and its lockout.
func (e Encoding) decode(raw []byte) (text string, ok bool) {
	isUTF8 := utf8.Valid(raw)
	if e != Latin1 && (e != UTF8OrLatin1 || isUTF8) {
		return string(raw), isUTF8
	}
	var decoded strings.Builder
	for _, b := range raw {
		r := charmap.Windows1252.DecodeByte(b)
		if unicode.IsControl(r) || r == utf8.RuneError {
			return "", false
		}
		decoded.WriteRune(r)
	}
	return decoded.String(), true
}
