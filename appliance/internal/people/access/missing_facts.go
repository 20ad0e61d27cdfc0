package access

import (
	"fmt"

	"strongroom.internal/api/wire"
)

// MissingFact is a rule that a connector can't apply as it is meant, so that it holds for more people.
type MissingFact struct {
	Rule, Application string
	IsAddress         bool // otherwise, the connector lacks people's groups
}

func (m MissingFact) Error() string {
	if m.IsAddress {
		return fmt.Sprintf("the rule %s holds for every address at %q: its connector lacks sends_address, "+
			"or proxies if it is a portal", m.Rule, m.Application)
	}
	return fmt.Sprintf("the rule %s holds for everybody at %q: it names groups, "+
		"which needs the table [ldap]", m.Rule, m.Application)
}

// ListMissingFacts names each rule for which an application's connector lacks a fact. knowsGroups says that it has
// [ldap].
func ListMissingFacts(list *wire.AccessRules, a Application, knowsGroups bool) (missing []MissingFact) {
	for _, rule := range list.Rules {
		if !a.obeysRule(list, &rule) {
			continue
		}

		if !knowsGroups && len(rule.Groups)+len(rule.ExceptGroups) > 0 {
			missing = append(missing, MissingFact{Rule: rule.Name, Application: a.Name})
		}
		if a.IgnoresAddress && len(rule.Networks)+len(rule.ExceptNetworks) > 0 {
			missing = append(missing, MissingFact{Rule: rule.Name, Application: a.Name, IsAddress: true})
		}
	}
	return missing
}
