package tabular

import (
	"cmp"
	"strings"
	"unicode/utf8"
)

// columnSurvey learns from a column's name and values whether it may say who is disabled.
type columnSurvey struct {
	index   int
	name    string // as normalizeName returns it
	kind    stateKind
	subject Subject

	// The first cell of each sort.
	blank, yes, no, active, leaving, date, other cell
	// codeActive is A, and codeInactive is I, T or D, as personnel systems write them.
	codeActive, codeInactive cell
	// unclear is a value that a column of a known kind can't interpret.
	unclear cell
	// notUTF8 is a value in another encoding.
	notUTF8 cell
}

func (s *columnSurvey) addValue(c cell) {
	keepFirst := func(first *cell) { *first = cmp.Or(*first, c) }
	if c.value == "" || IsNull(c.value) {
		keepFirst(&s.blank)
		return
	}

	if !utf8.ValidString(c.value) {
		keepFirst(&s.notUTF8)
	}

	word := suspectStateWord(c.value)
	switch {
	case yes[word]:
		keepFirst(&s.yes)
	case no[word]:
		keepFirst(&s.no)
	case inUse[word] && word != "ok": // which is also Oklahoma
		keepFirst(&s.active)
	case passingStates[word]:
	case mentionsLeaving(c.value), s.subject == Tokens && missingTokens[word]:
		keepFirst(&s.leaving)
	case !s.other.exists() && parseDays(c.value) != nil:
		keepFirst(&s.date)
	default:
		keepFirst(&s.other)
	}

	switch word {
	case "a":
		keepFirst(&s.codeActive)
	case "i", "t", "d":
		keepFirst(&s.codeInactive)
	}

	if s.kind != noState {
		// As a status, 1 is "active" in one program and "disabled" in the next.
		isCode := s.kind == statusWord && len(word) == 1
		if _, isKnown := s.kind.interpret(c.value, s.subject); !isKnown || isCode {
			keepFirst(&s.unclear)
		}
	}
}

func mentionsLeaving(value string) bool {
	return notInUse[suspectStateWord(value)] || !isAddress(value) && leavingRemark.MatchString(strings.ToLower(value))
}

// findDoubt returns a cell that may mark its row as disabled, or the zero cell.
func (s *columnSurvey) findDoubt() cell {
	switch {
	case s.kind == trueIfInUse && s.yes.exists() && !strings.EqualFold(s.yes.value, "true"):
		return s.blank // people tick the active ones, whereas a program that writes True also writes False
	case s.kind != noState:
		return s.unclear
	case s.leaving.exists():
		return s.leaving
	}
	return cmp.Or(s.findDoubtByName(), s.findDoubtByValues())
}

func (s *columnSurvey) findDoubtByName() cell {
	switch {
	case leavingTopic.MatchString(s.name):
		return cmp.Or(s.yes, s.date, s.other)
	case statusTopic.MatchString(s.name):
		return cmp.Or(s.other, s.no, s.yes)
	case activeTopic.MatchString(s.name) && !usualFact.MatchString(s.name):
		return s.no
	}
	return cell{}
}

// findDoubtByValues checks whether the column's values divide the rows into two groups, such as yes and no, as a column
// that marks leavers does. If so, it returns an example cell, and otherwise the zero cell.
func (s *columnSurvey) findDoubtByValues() cell {
	switch {
	case usualFact.MatchString(s.name):
		return cell{}
	case s.active.exists():
		return cmp.Or(s.other, s.no, s.date, s.blank)
	case s.codeActive.exists():
		return s.codeInactive
	case s.yes.exists() && s.no.exists() && (!s.other.exists() || len(s.yes.value) > 1):
		return s.yes
	case s.blank.exists() && !s.other.exists():
		return cmp.Or(s.yes, s.no, s.date)
	}
	return cell{}
}
