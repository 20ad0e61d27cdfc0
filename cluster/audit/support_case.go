package audit

import (
	"fmt"
	"regexp"
)

// These begin the parts of a detail that say for which support case a proposal was opened, from feature level 9 on.
// They are signed: never change one.
const (
	DetailTicketNumber = "ticket number "      // see CheckTicketNumber
	DetailCallerCheck  = "caller verified by " // the Name of one of CallerChecks
)

// CallerCheck is a way in which a help desk makes sure who is calling.
type CallerCheck struct{ Name, Words string }

// CallerChecks are the choices of a help desk. Officers sign both fields, and nodes replay that: never change one, and
// add one only with a new feature level.
var CallerChecks = []CallerCheck{
	{"call-back", "Called back on a number from the company's records"},
	{"in-person", "Identified in person"},
	{"video-call", "Showed a photo ID in a video call"},
	{"manager", "Confirmed by their manager"},
	{"other", "Another procedure of the company"},
	{"none", "Not verified"},
}

// DescribeCallerCheck returns the words for one of CallerChecks, or "" if there is none with this name.
func DescribeCallerCheck(name string) string {
	for _, check := range CallerChecks {
		if check.Name == name {
			return check.Words
		}
	}
	return ""
}

// MaxTicketNumber is the length of the longest ticket number.
const MaxTicketNumber = 32

// These patterns have room for at most two short words, so a ticket number can't be a sentence, markup or a formula.
// Nodes replay them: change one only with a new feature level.
var (
	ticketNumberPattern = regexp.MustCompile(
		`^#?([A-Z][A-Z0-9]{0,12}([-_][A-Z][A-Z0-9]{0,9})?[-_]?)?[0-9]+([-_./][0-9]+){0,2}[A-Z]?$`)
	plainTicketNumberPattern = regexp.MustCompile(`^#?([A-Z][A-Z0-9]{0,9}-?)?[0-9]+([-.][0-9]+){0,2}$`)
)

// CheckTicketNumber returns an error that states the syntax, unless the text is a ticket number.
func CheckTicketNumber(text string) error {
	if len(text) <= MaxTicketNumber && ticketNumberPattern.MatchString(text) {
		return nil
	}
	return fmt.Errorf("must look like INC0012345, IT-HELP-123, 2027/0105 or #4711: up to two short words, if any, "+
		"and then a number, without spaces and with at most %d characters in all", MaxTicketNumber)
}

// IsPlainTicketNumber reports whether a ticket number has one of the forms that feature level 9 takes.
func IsPlainTicketNumber(number string) bool { return plainTicketNumberPattern.MatchString(number) }
