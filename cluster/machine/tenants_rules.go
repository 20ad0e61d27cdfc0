package machine

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// ListSignInClients returns the sorted names of those of a tenant's clients that can sign users in. It takes SPIFFE IDs.
func ListSignInClients(tenant string, identities []string) (names []string) {
	for _, identity := range identities {
		own, role := (&Client{Identity: identity}).tenantAndRole()
		if own == tenant && (role == "frontend" || role == "verifier") {
			names = append(names, path.Base(identity))
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// SignInClients is ListSignInClients for the state's clients. It includes suspended ones, which may be reopened.
func (s State) SignInClients(tenant string) ([]string, error) {
	clients, err := s.Clients()
	identities := make([]string, len(clients))
	for i, client := range clients {
		identities[i] = client.Identity
	}
	return ListSignInClients(tenant, identities), err
}

// BindsClient is account.AccessPolicy.BindsClient for a tenant's present policy.
func (s State) BindsClient(tenant, name string) (bool, error) {
	level, err := s.Level() // first: the command that raises it also writes the exemptions
	if err != nil {
		return false, err
	}

	policy, err := s.SharedPolicy(tenant)
	return policy.BindsClient(name, level.Number), err
}

// ListNewlyBoundClients returns those of some clients that may ignore the rules of the old policy, and are refused if
// they ignore those of the next. It leaves out the clients that are known to apply rules.
func ListNewlyBoundClients(old, next account.AccessPolicy, names []string) (bound []string) {
	isBound := func(policy account.AccessPolicy, name string) bool {
		return policy.HasEnforcedRules() && policy.BindsClient(name, account.LevelRuleExemptions)
	}

	for _, name := range names {
		if !isBound(old, name) && isBound(next, name) && !slices.Contains(next.RuleClients, name) {
			bound = append(bound, name)
		}
	}
	return bound
}

// ShutOutLinePrefix begins the line of a proposal that has the result of ListNewlyBoundClients. It is signed: never
// change it.
const ShutOutLinePrefix = "shut out unless they apply the rules: "

// maxShutOutNames keeps that line within the limit of a proposal's text.
const maxShutOutNames = 100

// describeShutOutClients returns that line, or nothing if the change binds no further client.
func (s State) describeShutOutClients(tenant string, old, next account.AccessPolicy) ([]string, error) {
	if isKnown, err := s.AtLeast(account.LevelRuleExemptions); err != nil || !isKnown {
		return nil, err
	}
	clients, err := s.SignInClients(tenant)
	if err != nil {
		return nil, err
	}
	bound := ListNewlyBoundClients(old, next, clients)
	if len(bound) == 0 {
		return nil, nil
	}

	var items []string
	for _, name := range bound[:min(len(bound), maxShutOutNames)] {
		items = append(items, quoteASCII(name))
	}
	if rest := len(bound) - len(items); rest > 0 {
		items = append(items, fmt.Sprintf("and %d more", rest))
	}
	return []string{ShutOutLinePrefix + strings.Join(items, ", ")}, nil
}

// addRuleExemptions has the decision to reach account.LevelRuleExemptions exempt the clients that may skip a tenant's
// rules until then. Otherwise, the upgrade would lock their users out. A tenant without rules needs no exemption.
func (d *decision) addRuleExemptions(tx Tx) error {
	state := State{tx}
	tenants, err := state.Tenants()
	if err != nil {
		return err
	}

	for _, tenant := range tenants {
		old, err := state.Policy(tenant)
		if err != nil {
			return err
		}
		if !old.HasEnforcedRules() {
			continue
		}
		clients, err := state.SignInClients(tenant)
		if err != nil {
			return err
		}

		next := old
		next.RuleExemptions = slices.DeleteFunc(clients, func(name string) bool {
			return slices.Contains(old.RuleClients, name)
		})
		for _, line := range Changes(old, next) {
			entry := entryDraft{operation: audit.OpChangePolicy, subject: tenant, detail: line}
			d.moreEntries = append(d.moreEntries, entry)
		}

		writeEarlier := d.write
		d.write = func() {
			writeEarlier()
			tx.Set([]byte(policyPrefix+tenant), Encode(next))
		}
	}
	return nil
}
