package tabular

import (
	"fmt"
	"slices"
)

// StateChoice holds the user's flags that say which columns and values mark a row as disabled. When a table is read
// with a StateChoice, it is refused if another column looks like a status column and isn't understood. Several tables
// can share one StateChoice, one after the other.
type StateChoice struct {
	DisabledIf []Condition // --disabled-if: rows with one of these values are disabled
	ActiveIf   []Condition // --active-if: rows with any other value in that column are disabled
	Ignored    []string    // --ignore-column

	seen wordSet // the columns of the tables so far
}

// Condition is a value in a column. Letter case doesn't matter, and yes, true and 1 are the same.
type Condition struct{ Column, Value string }

// CheckColumnsExist returns an error for a condition whose column was in no table. Call it after reading them.
// Otherwise, a misspelt name would disable nobody.
func (c *StateChoice) CheckColumnsExist() error {
	if c == nil {
		return nil
	}
	for _, condition := range slices.Concat(c.DisabledIf, c.ActiveIf) {
		if !c.seen[normalizeName(condition.Column)] {
			return fmt.Errorf("no header has the column %q, which --disabled-if or --active-if names", condition.Column)
		}
	}
	return nil
}

// findRule returns the rule that the user's flags give for a column with any of these names. The rule's kind is noState
// if no flag names the column.
func (c *StateChoice) findRule(names ...string) (rule stateColumn) {
	if c == nil {
		return rule
	}

	isColumn := MatchColumnNames(names)
	listValues := func(conditions []Condition) (values []string) {
		for _, condition := range conditions {
			if isColumn(condition.Column) {
				values = append(values, normalizeState(condition.Value))
			}
		}
		return values
	}

	rule.disabled, rule.active = listValues(c.DisabledIf), listValues(c.ActiveIf)
	if len(rule.disabled)+len(rule.active) > 0 {
		rule.kind = chosenValues
	} else if slices.ContainsFunc(c.Ignored, isColumn) {
		rule.kind = ignoredValues
	}
	return rule
}

// markSeen notes the names of a column for CheckColumnsExist.
func (c *StateChoice) markSeen(names ...string) {
	if c == nil {
		return
	}
	if c.seen == nil {
		c.seen = wordSet{}
	}
	for _, name := range names {
		c.seen[normalizeName(name)] = true
	}
}

// normalizeState makes values equal that differ only in how they are written. A single letter stays, because T can be
// "true" or "terminated".
func normalizeState(value string) string {
	switch word := normalizeName(value); {
	case IsNull(value):
		return ""
	case word == "":
		return value
	case len(word) == 1 && !isNumber(word):
		return word
	case yes[word]:
		return "true"
	case no[word]:
		return "false"
	default:
		return word
	}
}

// allowsValue reports whether a row with this value is active, according to --disabled-if and --active-if. A word such
// as "suspended" still means disabled, unless --active-if lists it.
func (c stateColumn) allowsValue(value string) bool {
	state := normalizeState(value)
	meansSame := func(other string) bool { return other == state || yes[other] && yes[state] || no[other] && no[state] }
	switch {
	case slices.ContainsFunc(c.disabled, meansSame):
		return false
	case len(c.active) > 0:
		return slices.Contains(c.active, state)
	}
	return !notInUse[state] && !missingTokens[state]
}
