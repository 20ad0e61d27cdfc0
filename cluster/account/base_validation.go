package account

import (
	"fmt"
	"net/netip"
	"strings"
	"unicode"
	"unicode/utf8"
)

// validation collects the errors that are found while fields are validated. Without an error it allocates nothing more.
type validation struct {
	commandTime Time // the command's time
	errs        []error
}

func (v *validation) check(ok bool, field, wrong string) {
	if !ok {
		v.errs = append(v.errs, fmt.Errorf("%s: %s", field, wrong))
	}
}

func (v *validation) checkText(field, s string, least, most int) {
	if len(s) < least || len(s) > most || !utf8.ValidString(s) {
		v.errs = append(v.errs, fmt.Errorf("%s: must be %d to %d bytes of UTF-8", field, least, most))
	}
}

// checkSignature checks the form of a device's signature, and the time that is signed with it.
func (v *validation) checkSignature(at Time, signature []byte) {
	v.check(at > 0 && at <= MaxTime, "signed time", "out of bounds")
	v.check(len(signature) > 0 && len(signature) <= MaxSignature, "signature", "too short or too long")
}

func isShortText(text string) bool {
	return text != "" && len(text) <= MaxText && utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}

// isValidClass reports whether a text is empty, or a valid name for a class of accounts.
func isValidClass(s string) bool {
	return len(s) <= MaxClass && !strings.ContainsFunc(s, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-'
	})
}

// isValidDomain accepts a host name or nothing. The name is on the last line of text messages.
func isValidDomain(s string) bool {
	if len(s) > MaxDomain {
		return false
	}
	for i := range len(s) {
		c := s[i]
		edge := i == 0 || i == len(s)-1 || s[i-1] == '.'
		switch {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9':
		case (c == '.' || c == '-') && !edge:
		default:
			return false
		}
	}
	return true
}

// isCanonicalNetwork accepts networks in their one canonical form: masked, and IPv4 as IPv4.
func isCanonicalNetwork(s string) bool {
	p, err := netip.ParsePrefix(s)
	return err == nil && p == p.Masked() && !p.Addr().Is4In6() && p.String() == s
}

// isCanonicalAddress accepts addresses in their one canonical form: without a zone, and IPv4 as IPv4.
func isCanonicalAddress(s string) bool {
	a, err := netip.ParseAddr(s)
	return err == nil && a.Zone() == "" && !a.Is4In6() && a.String() == s
}
