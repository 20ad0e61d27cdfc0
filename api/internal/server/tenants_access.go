package server

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

func parseAccessPolicy(w *wire.Policy) (p account.AccessPolicy, err error) {
	p.Groups, p.RuleClients, p.EnrolApplications = maps.Clone(w.Groups), w.RuleClients, w.EnrolApplications
	p.GroupsMayBeEmpty, p.RuleExemptions = w.GroupsMayBeEmpty, w.RuleExemptions
	for name, id := range p.Groups {
		p.Groups[name] = strings.ToLower(strings.Trim(id, "{}")) // as Windows shows it
	}

	isEmptied := func(list []string) bool { return list != nil && len(list) == 0 }
	for i, rule := range w.Rules {
		if slices.ContainsFunc([][]string{rule.Groups, rule.Applications, rule.Networks, rule.Methods}, isEmptied) {
			return p, fmt.Errorf("rules: number %d has an empty list, which would match everything: "+
				"omit that list to match everything, or remove the rule", i+1)
		}
		p.Rules = append(p.Rules, account.Rule(rule))
	}
	if !w.EnrolUntil.IsZero() {
		p.EnrolUntil = account.Deadline(w.EnrolUntil.Unix() * 1000)
	}
	p.EnrolAccounts, err = account.JoinWaiverIDs(w.EnrolAccounts)
	p.RulesVersion = p.ComputeRulesVersion()
	return p, err
}

func copyAccessPolicy(w *wire.Policy, p account.AccessPolicy) {
	w.Groups, w.Rules, w.RuleClients = p.Groups, wireRules(p.Rules), p.RuleClients
	w.GroupsMayBeEmpty, w.RuleExemptions = p.GroupsMayBeEmpty, p.RuleExemptions
	w.EnrolUntil, w.EnrolApplications, w.EnrolAccounts = node.Moment(account.Time(p.EnrolUntil)), p.EnrolApplications, p.EnrolAccounts.Split()
}

// keepRuleExemptions gives a policy the stored exemptions if it doesn't name any, so that a program or a file that
// doesn't know them locks nobody out. It refuses a new exemption that would have no effect.
func keepRuleExemptions(stored account.AccessPolicy, next *account.AccessPolicy) error {
	if next.RuleExemptions == nil {
		next.RuleExemptions = stored.RuleExemptions
	}

	for _, name := range next.RuleClients {
		if slices.Contains(next.RuleExemptions, name) && !slices.Contains(stored.RuleExemptions, name) {
			return invalidField("rule_exemptions", fmt.Sprintf("has %q, so remove that name from rule_clients", name))
		}
	}
	return nil
}

// listRuleExemptions names the admitted clients that may skip a rule.
func listRuleExemptions(state machine.State) (all []wire.RuleExemption, _ error) {
	level, err := state.Level()
	if err != nil {
		return nil, err
	}
	clients, err := state.Clients()
	if err != nil {
		return nil, err
	}
	tenants, err := state.Tenants()
	if err != nil {
		return nil, err
	}

	var admitted []string
	for _, client := range clients {
		if !client.Suspended {
			admitted = append(admitted, client.Identity)
		}
	}
	for _, tenant := range tenants {
		policy, err := state.SharedPolicy(tenant)
		if err != nil {
			return nil, err
		}
		if found := FindRuleExemption(tenant, policy.AccessPolicy, admitted, level.Number); found != nil {
			all = append(all, *found)
		}
	}
	return all, nil
}

// FindRuleExemption names those of some clients that may skip a rule of a tenant. It takes SPIFFE IDs, and returns nil
// if there is no such client.
func FindRuleExemption(tenant string, policy account.AccessPolicy, clients []string, level uint32) *wire.RuleExemption {
	exempt := slices.DeleteFunc(machine.ListSignInClients(tenant, clients), func(name string) bool {
		return policy.BindsClient(name, level)
	})
	if len(exempt) == 0 || !policy.HasEnforcedRules() {
		return nil
	}

	found := &wire.RuleExemption{Tenant: tenant, Clients: exempt}
	for _, rule := range policy.Rules {
		if len(rule.Applications) == 0 && !rule.ReportOnly {
			found.GeneralRules = append(found.GeneralRules, rule.Name)
		}
	}
	return found
}

func wireRules(rules account.Rules) (list []wire.Rule) {
	for _, rule := range rules {
		list = append(list, wire.Rule(rule))
	}
	return list
}

// wireWaiver describes an account's temporary exemption from the second factor, or returns nil if it has none.
func wireWaiver(p account.Policy, state *account.State, now account.Time) *wire.Waiver {
	if !state.IsWaived(p, now) {
		return nil
	}
	return &wire.Waiver{Until: node.Moment(account.Time(p.EnrolUntil)), UsedAt: node.Moment(state.Management.LastWaived)}
}

// wireInheritance describes the sign-in methods that a credential also counts as in access rules, because they
// authorised its addition. It returns nil if there are none, or if the tenant has no access rules.
func wireInheritance(p account.Policy, state *account.State, credential string, now account.Time) *wire.Inheritance {
	methods, waitsUntil := state.ListInheritedMethods(p, credential, now)
	if len(methods) == 0 || len(p.Rules) == 0 {
		return nil
	}
	return &wire.Inheritance{Methods: methods, WaitsUntil: node.Moment(waitsUntil)}
}
