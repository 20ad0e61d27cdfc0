package access

import (
	"net/netip"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// facts are all that a decision looks at.
type facts struct {
	application Application
	address     netip.Addr                    // invalid: unknown
	standings   map[string]directory.Standing // by directory.NormalGroup; nil: no directory knows the person
}

// Match says whether a rule is for a sign-in. Of a rule's conditions, the lowest counts.
type Match int

// The matches.
const (
	NoMatch    Match = iota
	LacksGroup       // it depends on a group that is missing
	MayMatch         // the rule holds, and so does the next one that matches
	Matches
)

// condition is the result of a part of a rule.
type condition struct {
	match Match
	why   string
}

func (c condition) negate() condition {
	switch c.match {
	case NoMatch:
		c.match = Matches
	case Matches:
		c.match = NoMatch
	}
	return c
}

// Step is one rule that was tried.
type Step struct {
	Rule  *wire.Rule
	Match Match
	Why   string
}

// tryRules stops at the first rule that decides.
func tryRules(list *wire.AccessRules, f facts) (steps []Step) {
	for i := range list.Rules {
		step := tryRule(list, &list.Rules[i], f)
		steps = append(steps, step)
		if !step.Rule.ReportOnly && (step.Match == Matches || step.Match == LacksGroup) {
			break
		}
	}
	return steps
}

func isRuleFor(rule *wire.Rule, application string) bool {
	return len(rule.Applications) == 0 || slices.Contains(rule.Applications, application)
}

func tryRule(list *wire.AccessRules, rule *wire.Rule, f facts) Step {
	if !isRuleFor(rule, f.application.Name) {
		return Step{rule, NoMatch, "it is only for " + strings.Join(rule.Applications, " and ")}
	}
	if !f.application.obeysRule(list, rule) {
		return Step{rule, NoMatch, "it names no application, and this connector's key is in rule_exemptions"}
	}

	var conditions []condition
	if len(rule.Networks) > 0 {
		conditions = append(conditions, f.matchNetworks(rule.Networks))
	}
	if len(rule.ExceptNetworks) > 0 {
		conditions = append(conditions, f.matchNetworks(rule.ExceptNetworks).negate())
	}
	// The directory isn't asked about the groups of a rule that is for other addresses.
	needsGroups := !slices.ContainsFunc(conditions, func(c condition) bool { return c.match == NoMatch })
	if needsGroups && len(rule.Groups) > 0 {
		conditions = append(conditions, f.matchGroups(list, rule.Groups))
	}
	if needsGroups && len(rule.ExceptGroups) > 0 {
		conditions = append(conditions, f.matchGroups(list, rule.ExceptGroups).negate())
	}
	if len(conditions) == 0 {
		return Step{rule, Matches, "it is for everybody"}
	}
	match := slices.MinFunc(conditions, func(a, b condition) int { return int(a.match - b.match) }).match
	var reasons []string
	for _, c := range conditions {
		if c.match == match {
			reasons = append(reasons, c.why)
		}
	}
	return Step{rule, match, strings.Join(slices.Compact(reasons), "; ")}
}

func (f facts) matchNetworks(networks []string) condition {
	if f.application.IgnoresAddress {
		return condition{MayMatch, "the address is unknown without a portal's proxies or a gateway's sends_address"}
	}
	if !f.address.IsValid() {
		return condition{MayMatch, "the address is unknown"}
	}
	for _, text := range networks {
		if network, err := netip.ParsePrefix(text); err == nil && network.Contains(f.address) { // the cluster has checked it
			return condition{Matches, "from " + text}
		}
	}
	return condition{NoMatch, "not from " + strings.Join(networks, " or ")}
}

// matchGroups takes a distribution list for a doubt. So it restricts its members, and spares them no later rule.
func (f facts) matchGroups(list *wire.AccessRules, names []string) condition {
	if f.standings == nil {
		return condition{MayMatch, "no directory names the person's groups"}
	}
	findGroup := func(standing directory.Standing) int {
		return slices.IndexFunc(names, func(name string) bool { return f.standings[list.Groups[name]] == standing })
	}
	if i := findGroup(directory.Member); i >= 0 {
		return condition{Matches, "in " + names[i]}
	}
	if i := findGroup(directory.GroupMissing); i >= 0 {
		return condition{LacksGroup, "the directory lacks the group " + names[i]}
	}
	if i := findGroup(directory.RestrictedOnly); i >= 0 {
		return condition{MayMatch, "in " + names[i] + ", " + withoutRights}
	}
	if i := findGroup(directory.MembersHidden); i >= 0 {
		const orElse = ", or of a group in it, or can't rule this person out"
		return condition{MayMatch, "the directory shows no members of " + names[i] + orElse}
	}
	return condition{NoMatch, "not in " + strings.Join(names, " or ")}
}

const withoutRights = "but only through a distribution list, a group that bind_dn can't read, or one outside group_base_dn"

// ListRuleGroups lists the groups that rules name for any of these applications, or for all without any.
func ListRuleGroups(list *wire.AccessRules, applications ...Application) (settings []directory.GroupSetting) {
	for i := range list.Rules {
		rule := &list.Rules[i]
		obeys := func(a Application) bool { return a.obeysRule(list, rule) }
		if len(applications) == 0 || slices.ContainsFunc(applications, obeys) {
			settings = append(settings, listGroupsOfRule(list, rule)...)
		}
	}
	return settings
}

func listGroupsOfRule(list *wire.AccessRules, rule *wire.Rule) (settings []directory.GroupSetting) {
	for _, name := range slices.Concat(rule.Groups, rule.ExceptGroups) {
		use := directory.MayRestrict
		if slices.Contains(rule.Groups, name) && (rule.Deny || len(rule.Methods) > 0 || rule.RememberDays != nil) {
			use = directory.Restricts
		}
		key := "rule " + rule.Name + ": group " + name
		settings = append(settings, directory.GroupSetting{Key: key, Group: list.Groups[name], Use: use})
	}
	return settings
}

// listDecidingGroups lists the groups that can change a decision. It takes facts without standings, with which each
// rule that depends on a group may match.
func listDecidingGroups(list *wire.AccessRules, f facts) []directory.GroupSetting {
	settings := f.application.ListGroupSettings()
	for _, step := range tryRules(list, f) {
		if step.Match != NoMatch {
			settings = append(settings, listGroupsOfRule(list, step.Rule)...)
		}
	}
	return settings
}

// ListMayBeEmpty lists the policy's groups_may_be_empty, as the directory knows them.
func ListMayBeEmpty(list *wire.AccessRules) (groups []string) {
	for _, name := range list.GroupsMayBeEmpty {
		groups = append(groups, list.Groups[name])
	}
	return groups
}

// HasNetworkRules reports whether a rule for the application looks at addresses.
func HasNetworkRules(list *wire.AccessRules, application string) bool {
	return slices.ContainsFunc(list.Rules, func(rule wire.Rule) bool {
		return isRuleFor(&rule, application) && len(rule.Networks)+len(rule.ExceptNetworks) > 0
	})
}
