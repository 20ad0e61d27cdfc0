package textfile

import (
	"errors"
	"fmt"
	"io/fs"
	"unicode"
	"unicode/utf8"

	"strongroom.internal/cluster/text"
)

// ReadPublic is Read for a file whose content may be shown or sent. It refuses a private key that is given by mistake.
func ReadPublic(path string, limit int64) ([]byte, error) {
	content, err := Read(path, limit)
	if secret := SecretInFile(content); secret != "" {
		clear(content)
		return nil, fmt.Errorf("%s has %s, which doesn't belong here; name another file", path, secret)
	}
	return content, err
}

// usualSecretFile matches the names that people give to the file of a secret.
var usualSecretFile = text.NewPattern(`(^|[/._-])(pin|secret|password|pass|pw|key|token|txt|pem|json)$`)

// MayBeSecret reports whether the value that should name the file of a secret may be the secret itself.
func MayBeSecret(path string) bool { return !usualSecretFile.MatchString(path) }

// HideSecretAsPath takes the path out of an error about the missing file of a secret, if it may be the secret itself.
func HideSecretAsPath(err error) error {
	failure, isAboutPath := errors.AsType[*fs.PathError](err)
	if !isAboutPath || errors.Is(err, fs.ErrPermission) || !MayBeSecret(failure.Path) {
		return err
	}
	return fmt.Errorf("%w; give the name of a file, not the secret itself (so the value isn't shown)", failure.Err)
}

var invisibleNames = map[rune]string{
	'\b': "a backspace", '\t': "a tab", '\n': "a line end", '\f': "a form feed", '\r': "a carriage return", 0x1a: "an end-of-file mark",
	0xa0: "a no-break space", 0xad: "a soft hyphen", 0x200b: "a zero-width space", 0x200e: "a left-to-right mark",
	0x200f: "a right-to-left mark", 0x202f: "a narrow no-break space", 0xfeff: "a byte-order mark",
}

// DescribeInvisible names the first character of a value that people can't see, as in "ends with a space". It is empty if there
// is none. It tells nothing else about the value, which may be a secret.
func DescribeInvisible(value []byte) string {
	for i := 0; i < len(value); {
		r, size := utf8.DecodeRune(value[i:])
		if r == utf8.RuneError && (value[i] == 0xa0 || value[i] == 0xad) { // in Windows-1252
			r = rune(value[i])
		}
		verb := "has"
		if i == 0 {
			verb = "begins with"
		} else if i+size == len(value) {
			verb = "ends with"
		}
		switch {
		case r == ' ' && verb != "has":
			return verb + " a space"
		case invisibleNames[r] != "":
			return fmt.Sprintf("%s %s (%U)", verb, invisibleNames[r], r)
		case unicode.IsControl(r):
			return fmt.Sprintf("%s a control character (%U)", verb, r)
		case r != ' ' && unicode.In(r, unicode.Z, unicode.Cf, unicode.Other_Default_Ignorable_Code_Point):
			return fmt.Sprintf("%s an invisible character (%U)", verb, r)
		}
		i += size
	}
	return ""
}
