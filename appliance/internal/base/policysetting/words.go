package policysetting

import (
	"cmp"
	"strconv"
	"strings"
)

// maxShownValue is how many characters of a value DescribeValue returns.
const maxShownValue = 200

// DescribeValue writes a value of Effective for people.
func (s Setting) DescribeValue(value string) string {
	isSwitch := s.Weaker == IfOn || s.Weaker == IfOff || s.Name == "managed" || s.Name == "fold_names"
	switch {
	case value == "true":
		return "on"
	case value == "" && s.Name == SecondFactor:
		return "optional"
	case value == "" && isSwitch:
		return "off"
	case value == "" && s.IsAllIfAbsent:
		return "all"
	case value == "" && s.Default == unlimited:
		return "no limit"
	case value == "" && (s.Weaker == IfHigher || s.Weaker == IfLower):
		return strconv.Itoa(s.Default) + " (the default)"
	case value == "":
		return Absent
	}

	text := strings.Trim(value, `"`)
	if items, isList := parseList(value); isList {
		text = s.describeItems(items)
	}
	if letters := []rune(text); len(letters) > maxShownValue {
		return string(letters[:maxShownValue]) + "…"
	}
	return text
}

// describeItems names people without their keys.
func (s Setting) describeItems(items []string) string {
	if s.Name == "officers" || s.Name == Operators {
		for i := range items {
			items[i], _, _ = strings.Cut(items[i], " ")
		}
	}
	return strings.Join(items, ", ")
}

// DescribeChange says what has changed, such as "browser_days from 14 to 400". Of two lists, it names only the items
// that differ.
func (w Weakening) DescribeChange() string {
	old, _ := parseList(w.Before)
	next, _ := parseList(w.After)
	if len(old) == 0 || len(next) == 0 {
		return w.Key + " from " + w.DescribeValue(w.Before) + " to " + w.DescribeValue(w.After)
	}

	var parts []string
	if added := listItemsBeyond(next, old); len(added) > 0 {
		parts = append(parts, "adding "+w.DescribeValue(FormatList(added)))
	}
	if removed := listItemsBeyond(old, next); len(removed) > 0 {
		parts = append(parts, "removing "+w.DescribeValue(FormatList(removed)))
	}
	return w.Key + " by " + cmp.Or(strings.Join(parts, " and "), "putting it in another order")
}

// DescribeRisk says in whole sentences what the change means.
func (w Weakening) DescribeRisk() string {
	if w.IsUnclear {
		return "That may be weaker: " + w.Risk + "."
	}
	return "That is weaker: " + w.Risk + "."
}
