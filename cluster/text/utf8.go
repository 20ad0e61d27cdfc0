package text

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// ErrNotUTF8 ends the message about a line or a value in another encoding.
var ErrNotUTF8 = errors.New("is not valid UTF-8; save the file as UTF-8")

// CheckUTF8 returns an error that names the first line that isn't valid UTF-8. It quotes nothing.
func CheckUTF8(content []byte) error {
	number := 0
	for line := range bytes.Lines(content) {
		number++
		if !utf8.Valid(line) {
			return fmt.Errorf("line %d %w", number, ErrNotUTF8)
		}
	}
	return nil
}

// HasReplacement reports whether a value has U+FFFD, which parsers of JSON and XML return for an invalid byte.
func HasReplacement(values ...string) bool {
	return slices.ContainsFunc(values, func(value string) bool { return strings.ContainsRune(value, utf8.RuneError) })
}
