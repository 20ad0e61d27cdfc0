package texts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/text/feature/plural"
	"golang.org/x/text/language"

	"strongroom.internal/cluster/text"
)

// Language puts messages into one language.
type Language struct {
	Tag string // BCP 47

	layers        []layer // its own texts, and then those to which it falls back
	company, help string
	zone          *time.Location // nil: that of the machine
}

// layer is a file with the tag whose plural rules it follows.
type layer struct {
	tag  language.Tag
	file File
}

const (
	pluralMark = "#"
	otherForm  = "other"
	countName  = "count"
)

var (
	placeholderPattern = text.NewPattern(`\{\w+\}`)
	markPattern        = text.NewPattern(`(?s)^([^\[\]]*)\[([^\[\]]+)\]([^\[\]]*)$`)

	pluralForms = map[plural.Form]string{
		plural.Zero: "zero", plural.One: "one", plural.Two: "two", plural.Few: "few", plural.Many: "many", plural.Other: otherForm,
	}
)

// ForCompany sets the values of {company} and {help}. The text "help" can replace the latter in this language.
func (l Language) ForCompany(company, help string) Language {
	l.company, l.help = company, help
	l.help = l.Text("help")
	return l
}

// InZone returns the language with the reader's time zone. Nil stands for the zone of the machine.
func (l Language) InZone(zone *time.Location) Language {
	l.zone = zone
	return l
}

// Direction is the value of HTML's attribute dir.
func (l Language) Direction() string {
	script, _ := language.Make(l.Tag).Script()
	if slices.Contains([]string{"Arab", "Hebr", "Thaa"}, script.String()) {
		return "rtl"
	}
	return "ltr"
}

// Text returns one text. It takes the name of each placeholder, followed by its value.
func (l Language) Text(id string, namesAndValues ...any) string {
	return l.Say(NewMessage(id, namesAndValues...))
}

// Say returns whole sentences, one after the other. An unknown id stands for itself.
func (l Language) Say(sentences ...Message) string {
	var said []string
	for _, m := range sentences {
		if m.ID == "" {
			said = append(said, m.verbatim)
		} else {
			said = append(said, l.fill(l.findText(m), m.Values))
		}
	}
	return strings.Join(said, " ")
}

// MarkedText is a text of which a page makes one part bold, or a link.
type MarkedText struct{ Before, Marked, After string }

// Split is Text for a text with square brackets. Those in values mark nothing.
func (l Language) Split(id string, namesAndValues ...any) MarkedText {
	m := NewMessage(id, namesAndValues...)
	parts := markPattern.FindStringSubmatch(l.findText(m))
	if parts == nil {
		return MarkedText{Marked: l.Say(m)}
	}
	return MarkedText{Before: l.fill(parts[1], m.Values), Marked: l.fill(parts[2], m.Values), After: l.fill(parts[3], m.Values)}
}

// Group returns the texts whose ids have a prefix, by the rest of their ids. It leaves their placeholders to a script, except for
// {company} and {help}.
func (l Language) Group(prefix string) map[string]string {
	group := map[string]string{}
	for id := range builtIn()[english] {
		if name, isMember := strings.CutPrefix(id, prefix); isMember {
			group[name] = l.Text(id)
		}
	}
	return group
}

func (l Language) findText(m Message) string {
	count, _ := m.Values[countName].(int)
	for _, layer := range l.layers {
		if text, exists := layer.file[m.ID]; exists {
			return text
		}
		form := pluralForms[plural.Cardinal.MatchPlural(layer.tag, max(count, 0), 0, 0, 0, 0)]
		for _, id := range []string{m.ID + pluralMark + form, m.ID + pluralMark + otherForm} {
			if text, exists := layer.file[id]; exists {
				return text
			}
		}
	}
	return m.ID
}

// fill replaces placeholders in one pass, so braces in a value stay as they are.
func (l Language) fill(text string, values map[string]any) string {
	return placeholderPattern.ReplaceAllStringFunc(text, func(placeholder string) string {
		name := strings.Trim(placeholder, "{}")
		switch value, isGiven := values[name]; {
		case isGiven:
			return l.FormatValue(value)
		case name == "company":
			return l.company
		case name == "help":
			return l.help
		}
		return placeholder
	})
}

// FormatValue writes a value as a placeholder shows it. A time is in the zone of InZone.
func (l Language) FormatValue(value any) string {
	switch value := value.(type) {
	case time.Time:
		return l.FormatTime("format.moment", value.In(cmp.Or(l.zone, time.Local)))
	case Day:
		day := time.Time(value)
		return l.FormatTime("format.day", day.In(cmp.Or(l.zone, day.Location())))
	}
	return fmt.Sprint(value)
}

const monthsID = "format.months"

// FormatTime writes a time in its own zone, in the format that a text has.
func (l Language) FormatTime(formatID string, at time.Time) string {
	months := strings.Fields(l.Text(monthsID))
	return l.Say(Message{ID: formatID, Values: splitTime(at, months[at.Month()-1])})
}

// splitTime returns the placeholders that the format of a date can use.
func splitTime(at time.Time, monthName string) map[string]any {
	return map[string]any{
		"day": at.Day(), "month": monthName, "month_number": int(at.Month()), "year": at.Year(),
		"time": at.Format("15:04"), "time_12h": at.Format("3:04 PM"), "zone": at.Format("MST"),
	}
}
