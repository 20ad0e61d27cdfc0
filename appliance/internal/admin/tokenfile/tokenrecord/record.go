// Package tokenrecord has the form in which all readers of token files return a token, and the checks that they share.
package tokenrecord

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"strongroom.internal/hsm/otp"
)

// Record is one token of a file that another system wrote.
type Record struct {
	// Row is its place among the tokens of the file, from 1, those that can't be used included.
	Row int
	// Line is where it begins in the file, from 1.
	Line int
	// Owner is whom it belongs to, as the file says it: a user's name, a distinguished name. Empty: the file doesn't say.
	Owner string
	// URI has the token's secret and parameters. Its Account is the token's label.
	URI otp.URI
	// Serial and Manufacturer are the token's own; empty: the file doesn't say.
	Serial, Manufacturer string
	// Drift is by how many steps the token's clock was ahead when it was last seen; TOTP only.
	Drift int64
	// NotBefore and NotAfter bound, both included, when the token may be used. Zero: no bound.
	NotBefore, NotAfter time.Time
	// Notes tell the user what the file leaves open, or what can't be imported. They quote no value from the file.
	Notes []string
	// Err is why the token can't be used. Then there is no secret. It quotes nothing of the file.
	Err error
}

// maxOwner is the maximum length, in bytes, of the name of an imported token's owner. It has room for an LDAP
// distinguished name.
const maxOwner = 512

// Note adds a remark about the token, for the person who imports it.
func (r *Record) Note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// Fail marks the token as unusable for the given reason, and destroys its secret.
func (r *Record) Fail(why string) {
	r.URI.Secret.Destroy()
	r.URI.Secret, r.Err = nil, errors.New(why)
}

// Finish validates a record that a reader has filled in. It adjusts the label and the issuer to fit a URI, and supplies
// a label where there is none, as for hardware tokens. It changes nothing that affects codes. Afterwards, either Err is
// set or URI is valid.
func (r *Record) Finish() {
	switch {
	case r.Err != nil:
		r.Fail(r.Err.Error())
		return
	case !isPlainText(r.Owner, maxOwner):
		r.Fail("its owner is too long or contains a character that isn't allowed")
		return
	case !isPlainText(r.Serial, otp.MaxName) || !isPlainText(r.Manufacturer, otp.MaxName):
		r.Fail("its serial number or manufacturer is too long or contains a character that isn't allowed")
		return
	}

	u := &r.URI
	if err := u.Params.Validate(); err != nil {
		r.Fail(strings.ReplaceAll(err.Error(), "\n", "; "))
		return
	}
	if n := len(u.Secret.Reveal()); n < otp.MinSecret || n > otp.MaxSecret {
		r.Fail(fmt.Sprintf("its secret has %d bytes; it must have %d to %d", n, otp.MinSecret, otp.MaxSecret))
		return
	}
	if isPlaceholder(u.Secret.Reveal()) {
		r.Fail("its secret is a placeholder, whose codes anybody could compute; export the file with its seeds")
		return
	}
	if u.Counter < 0 || u.Counter > otp.MaxCounter {
		r.Fail("its counter is out of bounds")
		return
	}
	if u.Params.Mode == otp.TOTP {
		u.Counter = 0
	}

	if sanitizeName(u.Account) != strings.TrimSpace(u.Account) {
		r.Note("its label is changed: a label has at most %d bytes, no colon and no control character", otp.MaxName)
	}
	u.Issuer = sanitizeName(u.Issuer)
	for _, label := range []string{u.Account, r.Serial, r.Owner, "token"} {
		if u.Account = sanitizeName(label); u.Account != "" {
			break
		}
	}
	if err := u.Validate(); err != nil {
		r.Fail(strings.ReplaceAll(err.Error(), "\n", "; "))
	}
}

// Destroy overwrites the secret.
func (r *Record) Destroy() { r.URI.Secret.Destroy() }

// isPlainText says whether a text is short enough, and safe for reports and terminals.
func isPlainText(s string, most int) bool {
	return len(s) <= most && utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// sanitizeName makes a name of any text: a colon, which divides issuer and account in a URI, becomes a hyphen; a tab or line end
// becomes a space; what can't be shown goes; and it is cut at otp.MaxName bytes.
func sanitizeName(s string) string {
	s = strings.Map(func(r rune) rune {
		switch {
		case r == ':':
			return '-'
		case r == '\n' || r == '\t':
			return ' '
		case r == utf8.RuneError || unicode.IsControl(r):
			return -1
		}
		return r
	}, s)
	for len(s) > otp.MaxName {
		_, size := utf8.DecodeLastRuneInString(s)
		s = s[:len(s)-size]
	}
	return strings.TrimSpace(s)
}
