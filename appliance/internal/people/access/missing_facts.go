package access

import (
	"fmt"
	"slices"

	"strongroom.internal/api/wire"
)

// MissingFact is a rule that a connector can't apply as it is meant, so that it holds for more people.
type MissingFact struct {
	Rule, Application string
	IsAddress         bool // otherwise, the connector lacks people's groups
	// IsHarmless says that neither this rule nor a later one refuses anything that the application takes.
	IsHarmless bool
}

func (m MissingFact) Error() string {
	if m.IsAddress {
		return fmt.Sprintf("the rule %s holds for every address at %q, which doesn't learn the user's address. "+
			"Leave it out of the rule, or set sends_address for a gateway, or proxies for a portal", m.Rule, m.Application)
	}
	return fmt.Sprintf("the rule %s holds for everybody at %q: it names groups, "+
		"which needs the table [ldap]", m.Rule, m.Application)
}

// ListMissingFacts names each rule for which an application's connector lacks a fact. knowsGroups says that it has
// [ldap].
func ListMissingFacts(list *wire.AccessRules, a Application, knowsGroups bool) (missing []MissingFact) {
	for i, rule := range list.Rules {
		if !a.obeysRule(list, &rule) {
			continue
		}

		if !knowsGroups && len(rule.Groups)+len(rule.ExceptGroups) > 0 {
			missing = append(missing, MissingFact{Rule: rule.Name, Application: a.Name})
		}
		if a.IgnoresAddress && len(rule.Networks)+len(rule.ExceptNetworks) > 0 {
			matters := !rule.ReportOnly && slices.ContainsFunc(list.Rules[i:], func(r wire.Rule) bool {
				return a.obeysRule(list, &r) && a.isRestrictedBy(&r)
			})
			fact := MissingFact{Rule: rule.Name, Application: a.Name, IsAddress: true, IsHarmless: !matters}
			missing = append(missing, fact)
		}
	}
	return missing
}

// isRestrictedBy reports whether a rule that matches refuses a sign-in that the application would take.
func (a Application) isRestrictedBy(rule *wire.Rule) bool {
	refusesMethod := func(method string) bool { return len(rule.Methods) > 0 && !slices.Contains(rule.Methods, method) }
	limitsBrowsers := rule.RememberDays != nil && slices.Contains(a.Methods, wire.MethodPasskey) // it is on the web
	return !rule.ReportOnly && (rule.Deny || limitsBrowsers || slices.ContainsFunc(a.Methods, refusesMethod))
}
