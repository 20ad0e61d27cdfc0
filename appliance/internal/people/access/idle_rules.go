package access

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"strongroom.internal/api/wire"
)

// IdleRule is a rule without an effect: it restricts nothing, and exempts nobody from a later rule. It often reads as
// "only these people", while everybody gets in.
type IdleRule struct {
	Index int
	Rule  wire.Rule
}

// ListIdleRules finds the rules without an effect. It assumes that different groups and networks overlap.
func ListIdleRules(rules []wire.Rule) (idle []IdleRule) {
	for i, rule := range rules {
		isShielded := func(later wire.Rule) bool { return restrictsSignIn(&later) && mayBothMatch(&rule, &later) }
		if !restrictsSignIn(&rule) && !slices.ContainsFunc(rules[i+1:], isShielded) {
			idle = append(idle, IdleRule{Index: i, Rule: rule})
		}
	}
	return idle
}

func restrictsSignIn(rule *wire.Rule) bool {
	return rule.Deny || len(rule.Methods) > 0 || rule.RememberDays != nil
}

func mayBothMatch(a, b *wire.Rule) bool {
	areAllExcepted := func(items, excepted []string) bool {
		isLeft := func(item string) bool { return !slices.Contains(excepted, item) }
		return len(items) > 0 && !slices.ContainsFunc(items, isLeft)
	}
	return sharesApplication(a, b) &&
		!areAllExcepted(a.Groups, b.ExceptGroups) && !areAllExcepted(b.Groups, a.ExceptGroups) &&
		!areAllExcepted(a.Networks, b.ExceptNetworks) && !areAllExcepted(b.Networks, a.ExceptNetworks)
}

// IsAmong reports whether a list has the rule unchanged. A stored rule gets a warning, and any other is refused.
func (r IdleRule) IsAmong(stored []wire.Rule) bool {
	own := encodeRule(r.Rule)
	return slices.ContainsFunc(stored, func(other wire.Rule) bool { return bytes.Equal(own, encodeRule(other)) })
}

// encodeRule spells an empty list like an absent one.
func encodeRule(r wire.Rule) []byte {
	lists := []*[]string{&r.Groups, &r.ExceptGroups, &r.Applications, &r.Networks, &r.ExceptNetworks, &r.Methods}
	for _, list := range lists {
		*list = slices.Sorted(slices.Values(*list))
	}
	encoded, _ := json.Marshal(r) // it has only texts and numbers
	return encoded
}

// Error says what to write instead.
func (r IdleRule) Error() string {
	const only = "To admit only %s, write except_%s = %s in the place of %[2]s, and deny = true"
	groups, _ := json.Marshal(r.Rule.Groups) // which is TOML too
	networks, _ := json.Marshal(r.Rule.Networks)

	advice := "Give it deny, methods or remember_days, or remove it"
	switch hasGroups, hasNetworks := len(r.Rule.Groups) > 0, len(r.Rule.Networks) > 0; {
	case hasGroups && hasNetworks:
		advice = fmt.Sprintf("To admit only its groups from its networks, write two rules with deny = true: "+
			"one with except_groups = %s, and one with except_networks = %s", groups, networks)
	case len(r.Rule.ExceptGroups)+len(r.Rule.ExceptNetworks) > 0:
	case hasGroups:
		advice = fmt.Sprintf(only, "those people", "groups", groups)
	case hasNetworks:
		advice = fmt.Sprintf(only, "those addresses", "networks", networks)
	}
	return fmt.Sprintf("the rule %s has no effect, and keeps nobody out. %s", r.Rule.Name, advice)
}
