package policyfile

import (
	"fmt"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// maxNamedClients is the number of clients that a message names.
const maxNamedClients = 20

func joinClientNames(names []string) string {
	if rest := len(names) - maxNamedClients; rest > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamedClients], ", "), rest)
	}
	return strings.Join(names, ", ")
}

// DescribeExemption says which clients skip which rules, and how to end that.
func DescribeExemption(e wire.RuleExemption) string {
	skipped := "Your own front-end and the agent skip all rules"
	if len(e.GeneralRules) > 0 {
		skipped = "PAM, privacyIDEA and LemonLDAP::NG skip " + strings.Join(e.GeneralRules, ", ") + ". " + skipped
	}

	return fmt.Sprintf("these clients are exempt from the access rules of %s: %s. %s. "+
		"To end that for a connector, fix what its check warns of, and then remove it from rule_exemptions in the policy",
		e.Tenant, joinClientNames(e.Clients), skipped)
}

// WarnOfShutOutClients names the clients that a new policy refuses unless they apply its rules. It takes the names of
// the tenant's clients that sign users in.
func WarnOfShutOutClients(present, wanted account.AccessPolicy, clients []string) []string {
	bound := machine.ListNewlyBoundClients(present, wanted, clients)
	if len(bound) == 0 {
		return nil
	}

	return []string{"this SHUTS OUT each of these clients that doesn't apply access rules: " + joinClientNames(bound) +
		". Your own front-end and the agent don't, so add them to rule_exemptions. The portal, RADIUS, PAM, " +
		"privacyIDEA and LemonLDAP::NG do: test them with `strongroom connect explain --file`"}
}

// HasRuleExemptions reports whether the cluster of a tenant's present policy has reached account.LevelRuleExemptions.
// It is false for a new tenant, which has no clients to exempt.
func HasRuleExemptions(present wire.Policy) bool { return keepsSettings(present) }
