// Package text decodes text as editors and shells save it. It is pure, and it is here because the log's verifier needs
// it as well as the programs of the appliance. For the same reason, it has their regular expressions' type.
//
// Text is UTF-8, or UTF-16 with a byte-order mark. No other encoding is guessed. A value that isn't valid UTF-8 is
// refused where it is used, and does no harm in a comment or in a column that isn't read.
//
// This package is a part of Strongroom's own programs, and isn't meant for import by others.
package text

import (
	"bytes"
	"errors"
	"slices"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const byteOrderMark = "\uFEFF"

// ErrZeroByte says that a file has a zero byte where text has none.
var ErrZeroByte = errors.New("it has a zero byte, as UTF-16 without a byte-order mark and UTF-32 do; save it as UTF-8")

var errDamagedUTF16 = errors.New("it begins as UTF-16, but is cut off or goes on in another encoding; save it as UTF-8")

// Decode converts UTF-16 that has a byte-order mark to UTF-8, removes the marks, and makes "\n" of every line end.
// Other bytes stay as they are, valid or not: the caller checks the values that it uses, as with CheckUTF8.
// It overwrites raw and leaves no copy, so the text may be a secret.
func Decode(raw []byte) ([]byte, error) {
	defer clear(raw)

	// UTF-16 grows by half at most. A buffer that had to grow would leave a copy.
	buffer := make([]byte, 0, len(raw)/2*3+3)
	decoded, _, err := transform.Append(unicode.BOMOverride(transform.Nop), buffer, raw)
	switch {
	case err != nil:
	case slices.Contains(decoded[:min(len(decoded), 2)], 0):
		err = ErrZeroByte
	case isDamagedUTF16(raw, decoded):
		err = errDamagedUTF16
	}
	if err != nil {
		clear(decoded)
		return nil, err
	}
	return normalizeLines(decoded), nil
}

// replacementInUTF16 has the bytes of U+FFFD for each byte-order mark of UTF-16.
var replacementInUTF16 = map[string]string{"\xff\xfe": "\xfd\xff", "\xfe\xff": "\xff\xfd"}

// isDamagedUTF16 reports whether the decoded text has a U+FFFD that the file doesn't have. The decoder puts one for
// half a character, and reports no error.
func isDamagedUTF16(raw, decoded []byte) bool {
	replacement, isUTF16 := replacementInUTF16[string(raw[:min(len(raw), 2)])]
	if !isUTF16 {
		return false
	}

	inFile := 0
	for unit := range slices.Chunk(raw, 2) {
		if string(unit) == replacement {
			inFile++
		}
	}
	return bytes.Count(decoded, []byte("\uFFFD")) > inFile
}

// normalizeLines makes "\n" of every line end, and removes byte-order marks from the start of each line, in place.
func normalizeLines(content []byte) []byte {
	out := content[:0]
	for rest := content; len(rest) > 0; {
		switch {
		case rest[0] == '\r':
			// A program that writes CRLF to a file in Windows's text mode makes CR CR LF.
			for _, end := range []string{"\r\r\n", "\r\n", "\r"} {
				if after, found := bytes.CutPrefix(rest, []byte(end)); found {
					rest = after
					break
				}
			}
			out = append(out, '\n')
		case (len(out) == 0 || out[len(out)-1] == '\n') && bytes.HasPrefix(rest, []byte(byteOrderMark)):
			rest = rest[len(byteOrderMark):] // files that were concatenated have several
		default:
			out, rest = append(out, rest[0]), rest[1:]
		}
	}
	clear(content[len(out):])
	return out
}
