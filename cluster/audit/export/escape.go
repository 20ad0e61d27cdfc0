package export

import (
	"fmt"
	"io"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// escapingWriter writes unprintable characters as \uXXXX, so that nothing in an export can steer a terminal. JSON keeps its
// meaning.
type escapingWriter struct {
	to   io.Writer
	rest []byte // the beginning of a character that the last write has cut
}

func (e *escapingWriter) Write(b []byte) (int, error) {
	var out []byte
	for e.rest = append(e.rest, b...); utf8.FullRune(e.rest); {
		r, size := utf8.DecodeRune(e.rest)
		if e.rest = e.rest[size:]; unicode.IsPrint(r) || r == '\n' {
			out = utf8.AppendRune(out, r)
			continue
		}
		for _, c := range utf16.AppendRune(nil, r) {
			out = fmt.Appendf(out, `\u%04x`, c)
		}
	}
	if _, err := e.to.Write(out); err != nil {
		return 0, err
	}
	return len(b), nil
}
