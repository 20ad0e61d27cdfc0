package access

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
)

// IdleRule is a rule without an effect. Either no sign-in reaches it, or it restricts nothing and exempts nobody from a
// later rule. The second kind often reads as "only these people", while everybody gets in.
type IdleRule struct {
	Index int
	Rule  wire.Rule

	whyUnreached string // empty for the second kind
}

// ListIdleRules finds the rules without an effect. It assumes that different groups overlap.
func ListIdleRules(rules []wire.Rule) (idle []IdleRule) {
	for i, rule := range rules {
		if !restrictsSignIn(&rule) && len(listShieldedRules(rules, i)) == 0 {
			idle = append(idle, IdleRule{Index: i, Rule: rule})
		} else if why := explainUnreached(rules, i); why != "" {
			idle = append(idle, IdleRule{Index: i, Rule: rule, whyUnreached: why})
		}
	}
	return idle
}

// WarnOfExemptions names each rule whose only effect is that later rules don't hold.
func WarnOfExemptions(rules []wire.Rule) (warnings []string) {
	for i, rule := range rules {
		if restrictsSignIn(&rule) || explainUnreached(rules, i) != "" {
			continue
		}
		if shielded := listShieldedRules(rules, i); len(shielded) > 0 {
			text := "the rule %s keeps nobody out: it only exempts those whom it matches from %s. %s"
			if rule.ReportOnly {
				text = "the rule %s keeps nobody out, and exempts nobody while it has report_only. " +
					"Without that, it would exempt those whom it matches from %s. %s"
			}
			advice := adviseOnBareRule(rule, "Remove it unless you mean that")
			warnings = append(warnings, fmt.Sprintf(text, rule.Name, strings.Join(shielded, " and "), advice))
		}
	}
	return warnings
}

// listShieldedRules names the later restrictions that don't hold where rules[i] matches.
func listShieldedRules(rules []wire.Rule, i int) (names []string) {
	for _, later := range rules[i+1:] {
		switch {
		case !restrictsSignIn(&later) || !mayBothMatch(&rules[i], &later):
		case later.ReportOnly:
			names = append(names, later.Name+" (which only reports)")
		default:
			names = append(names, later.Name)
		}
	}
	return names
}

// explainUnreached says why rules[i] decides no sign-in, and what to do. It is empty if the rule may decide one.
func explainUnreached(rules []wire.Rule, i int) string {
	rule := &rules[i]
	if !mayBothMatch(rule, rule) {
		return "Its exceptions cover all of its groups or networks: correct them, or remove it"
	}

	applications := rule.Applications
	if len(applications) == 0 {
		applications = []string{""} // one that no rule names
	}
	var names []string
	for _, application := range applications {
		at := slices.IndexFunc(rules[:i], func(earlier wire.Rule) bool {
			return !earlier.ReportOnly && isRuleFor(&earlier, application) && coversConditions(&earlier, rule)
		})
		if at < 0 {
			return ""
		}
		if !slices.Contains(names, rules[at].Name) {
			names = append(names, rules[at].Name)
		}
	}
	return "Where all rules hold, " + strings.Join(names, " or ") + " always matches first: move it up, or remove it"
}

// coversConditions reports whether a rule is for all people and addresses that another one is for.
func coversConditions(wide, narrow *wire.Rule) bool {
	return (len(wide.Groups) == 0 || areGroupsAmong(narrow.Groups, wide.Groups)) &&
		(len(wide.ExceptGroups) == 0 || areGroupsAmong(wide.ExceptGroups, narrow.ExceptGroups)) &&
		(len(wide.Networks) == 0 || areNetworksWithin(narrow.Networks, wide.Networks)) &&
		(len(wide.ExceptNetworks) == 0 || areNetworksWithin(wide.ExceptNetworks, narrow.ExceptNetworks))
}

// areGroupsAmong is false without groups.
func areGroupsAmong(groups, others []string) bool {
	isLeft := func(group string) bool { return !slices.Contains(others, group) }
	return len(groups) > 0 && !slices.ContainsFunc(groups, isLeft)
}

// areNetworksWithin is false without networks, and for a malformed one.
func areNetworksWithin(networks, others []string) bool {
	for _, text := range networks {
		inner, _ := netip.ParsePrefix(text)
		containsInner := func(other string) bool {
			outer, _ := netip.ParsePrefix(other)
			return outer.Bits() <= inner.Bits() && outer.Overlaps(inner)
		}
		if !slices.ContainsFunc(others, containsInner) {
			return false
		}
	}
	return len(networks) > 0
}

func restrictsSignIn(rule *wire.Rule) bool {
	return rule.Deny || len(rule.Methods) > 0 || rule.RememberDays != nil
}

func mayBothMatch(a, b *wire.Rule) bool {
	return sharesApplication(a, b) &&
		!areGroupsAmong(a.Groups, b.ExceptGroups) && !areGroupsAmong(b.Groups, a.ExceptGroups) &&
		!areNetworksWithin(a.Networks, b.ExceptNetworks) && !areNetworksWithin(b.Networks, a.ExceptNetworks)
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
	advice := cmp.Or(r.whyUnreached, adviseOnBareRule(r.Rule, "Give it deny, methods or remember_days, or remove it"))
	return fmt.Sprintf("the rule %s has no effect, and keeps nobody out. %s", r.Rule.Name, advice)
}

// adviseOnBareRule gives the right form of a rule that reads as "only these".
func adviseOnBareRule(rule wire.Rule, otherwise string) string {
	const only = "To admit only %s, write except_%s = %s in the place of %[2]s, and deny = true"
	groups, _ := json.Marshal(rule.Groups) // which is TOML too
	networks, _ := json.Marshal(rule.Networks)

	switch hasGroups, hasNetworks := len(rule.Groups) > 0, len(rule.Networks) > 0; {
	case hasGroups && hasNetworks:
		return fmt.Sprintf("To admit only its groups from its networks, write two rules with deny = true: "+
			"one with except_groups = %s, and one with except_networks = %s", groups, networks)
	case len(rule.ExceptGroups)+len(rule.ExceptNetworks) > 0:
	case hasGroups:
		return fmt.Sprintf(only, "those people", "groups", groups)
	case hasNetworks:
		return fmt.Sprintf(only, "those addresses", "networks", networks)
	}
	return otherwise
}
