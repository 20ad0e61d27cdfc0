package naming

import (
	"regexp"
	"strconv"
	"sync"

	"strongroom.internal/cluster/text"
)

var (
	// plainName has no dot, colon, slash or @, of which mail programs make links, and no invisible character.
	// It is compiled at first use, because that would add milliseconds to the start of each command.
	plainName = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[\pL\pM\pN\p{So} '’(),•_+&#-]{1,64}$`)
	})
	// phoneNumber matches seven digits, however they are grouped. Phones make links of those too.
	phoneNumber = text.NewPattern(`(\pN[^\pL\pN]*){7}`)
)

// QuoteForMail puts a name in quotes, so that it can't pass for our text. It returns "" for a name that could become
// a link: an intruder may have chosen it, to lead the owner to a false help desk.
func QuoteForMail(name string) string {
	if !plainName().MatchString(name) || phoneNumber.MatchString(name) {
		return ""
	}
	return strconv.Quote(name)
}

// LabelForMail is Label with only those names that QuoteForMail takes.
func (k Credential) LabelForMail() string {
	k.Title, k.Model = QuoteForMail(k.Title), QuoteForMail(k.Model)
	return k.Label()
}
