package company

import (
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/policysetting"
	"strongroom.internal/cluster/account"
)

// policyChange tells where a new policy may let somebody in whom the old one refuses. In doubt, it may.
type policyChange struct{ old, next wire.Policy }

// mayOpen reports whether somebody may gain access to an application.
func (c policyChange) mayOpen(application string) bool {
	return c.mayOpenBySettings() || c.mayOpenByRules(application)
}

// mayOpenAnything is mayOpen for all applications, also those that the file doesn't have.
func (c policyChange) mayOpenAnything() bool { return c.mayOpenBySettings() || c.mayLoosenRules() }

// mayLoosenRules reports whether the rules or the waiver may open any application.
func (c policyChange) mayLoosenRules() bool {
	names := append([]string{""}, c.next.EnrolApplications...) // the first stands for those that no rule names
	for _, rule := range slices.Concat(c.old.Rules, c.next.Rules) {
		names = append(names, rule.Applications...)
	}
	return slices.ContainsFunc(names, c.mayOpenByRules)
}

// mayOpenByBinding reports whether a client stops being exempt, and a rule for all applications may then match before
// one that names its service.
func (c policyChange) mayOpenByBinding(client string) bool {
	isListed := !slices.Contains(c.old.RuleClients, client) && slices.Contains(c.next.RuleClients, client)
	losesExemption := slices.Contains(c.old.RuleExemptions, client) && !slices.Contains(c.next.RuleExemptions, client)
	if !isListed && !losesExemption {
		return false
	}

	isNamed := func(rule wire.Rule) bool { return len(rule.Applications) > 0 }
	admitsAnywhere := func(rule wire.Rule) bool { return !isNamed(rule) && !rule.Deny && !rule.ReportOnly }
	first := slices.IndexFunc(c.next.Rules, admitsAnywhere)
	return first >= 0 && slices.ContainsFunc(c.next.Rules[first:], isNamed)
}

func (c policyChange) mayOpenBySettings() bool {
	old, next := encodeWire(c.old), encodeWire(c.next)
	for key := range mergeTables(old, next) {
		setting, _ := policysetting.Find(key)
		isOn := next[key] == true || next[key] == account.SecondFactorRequired
		if formatValue(old[key]) != formatValue(next[key]) && setting.MayOpenEverything(isOn) {
			return true
		}
	}
	return false
}

// mayOpenByRules is false if all old rules stay in their order, and each new one denies or comes after them.
func (c policyChange) mayOpenByRules(application string) bool {
	if opensWaiver(c.old, c.next) && slices.Contains(c.next.EnrolApplications, application) {
		return true
	}
	if hasMoreThan(c.next.GroupsMayBeEmpty, c.old.GroupsMayBeEmpty) { // a connector's own settings can name them too
		return true
	}

	old := listRulesInForce(c.old, application)
	for _, rule := range listRulesInForce(c.next, application) {
		switch {
		case len(old) == 0:
		case formatValue(encodeWire(rule)) == formatValue(encodeWire(old[0])):
			old = old[1:]
		case !rule.Deny:
			return true
		}
	}
	return len(old) > 0
}

// listRulesInForce returns the rules of an application in a form that two policies can compare: without names, and
// with the ids of their groups.
func listRulesInForce(policy wire.Policy, application string) (rules []wire.Rule) {
	resolve := func(names []string) (ids []string) {
		for _, name := range names {
			ids = append(ids, policy.Groups[name]+" "+formatValue(slices.Contains(policy.GroupsMayBeEmpty, name)))
		}
		return ids
	}

	for _, rule := range policy.Rules {
		if !rule.ReportOnly && coversApplication(rule, application) {
			rule.Name, rule.Applications = "", nil
			rule.Groups, rule.ExceptGroups = resolve(rule.Groups), resolve(rule.ExceptGroups)
			rules = append(rules, rule)
		}
	}
	return rules
}
