package portal

import (
	"net/http"
	"strings"
	"unicode"

	"github.com/nyaruka/phonenumbers/v2"

	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/text"
)

// phoneNumbers checks the numbers that people type, and explains why one is refused.
type phoneNumbers struct {
	*site

	CanReachPhone func(number string) bool
}

var phoneNumberPattern = text.NewPattern(`^\+[1-9][0-9]{6,14}$`)

// normalisePhoneNumber takes out what people and address books put around the digits of a phone number. It reads a leading 00 as +, and
// drops a trunk prefix after the country code, as in +41 079.
func normalisePhoneNumber(text string) string {
	number := strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Cf, r) { // invisible, such as the marks of a text's direction
			return -1
		}
		return typed.Plain(r)
	}, text)
	number = strings.NewReplacer("(0)", "", "(", "", ")", "", ".", "", "/", "", "＋", "+", "tel:", "").Replace(number)
	if rest, ok := strings.CutPrefix(number, "00"); ok {
		number = "+" + rest
	}
	if !phoneNumberPattern.MatchString(number) { // the library would read letters as digits
		return number
	}
	if parsed, err := phonenumbers.Parse(number, ""); err == nil && phonenumbers.IsValidNumber(parsed) {
		return phonenumbers.Format(parsed, phonenumbers.E164)
	}
	return number
}

// findPhoneProblem returns the id of a text that says why a number would get no code; empty if it may get one.
func (p *phoneNumbers) findPhoneProblem(asTyped string) string {
	switch number := normalisePhoneNumber(asTyped); {
	case !phoneNumberPattern.MatchString(number):
		return "phone.form"
	case p.CanReachPhone != nil && !p.CanReachPhone(number):
		return "phone.unreachable"
	}
	return ""
}

// explainPhoneRefusal says why the cluster hasn't added a number.
func (p *phoneNumbers) explainPhoneRefusal(err error) flash {
	said, _ := p.logAndExplainError("adding a phone", err)
	if wire.ProblemName(err) == "invalid" {
		return errorFlash("phone.invalid").at("number")
	}
	return said
}

const maxRefusedNumber = 128 // bytes; the field takes 32 characters

// takeRefusedNumber returns what keepRefusedNumber has left in a cookie, and deletes the cookie.
func (p *phoneNumbers) takeRefusedNumber(w http.ResponseWriter, r *http.Request) (number string) {
	if p.unseal(refusedNumberCookie, p.readCookie(r, refusedNumberCookie), &number) {
		p.setCookie(w, refusedNumberCookie, "", 0)
	}
	return number
}
