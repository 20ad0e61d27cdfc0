package company

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/policyfile"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// unresolvedGroup stands for the id of a group that nobody has looked up yet. Only checks and plans have it.
const unresolvedGroup = "00000000-0000-0000-0000-000000000000"

const maxOtherApplications = 200

// decodeAccess checks [groups], and adds [[rules]] to the policy.
func (c *Company) decodeAccess(report config.Report) {
	if len(c.settings.OtherApplications) > maxOtherApplications {
		report.Addf("other_applications: can have at most %d items", maxOtherApplications)
	}

	groups := map[string]string{}
	for _, name := range sortedKeys(c.settings.Groups) {
		if text := c.settings.Groups[name]; !directory.IsGroupID(text) {
			report.Table("groups").Table(name).Add(checkDN(text))
		}
		groups[name] = unresolvedGroup
	}
	errGroups := checkPolicy(wire.Policy{Groups: groups})
	if report.Add(errGroups); errGroups == nil {
		ofGroups := wire.Policy{Groups: groups, GroupsMayBeEmpty: c.policy.GroupsMayBeEmpty}
		report.Table("policy").Add(checkPolicy(ofGroups))
	}
	for i, values := range c.settings.Rules {
		before, ofRule := report.Count(), report.Item("rules", i)
		var rule wire.Rule
		policyfile.Decode(ofRule, values, &rule)
		if c.policy.Rules = append(c.policy.Rules, rule); report.Count() == before && errGroups == nil {
			ofRule.Add(checkPolicy(wire.Policy{Groups: groups, Rules: []wire.Rule{rule}}, "rules: "+rule.Name+": ", "rules: number 1 "))
		}
	}
	for _, client := range listAt[table](tableAt(c.tableOf(portalPart), "oidc"), "clients") {
		if id := stringAt(client, "id"); slices.Contains(c.policy.EnrolApplications, id) && client["ask_password"] != true {
			report.Addf("policy: enrol_applications: %q lacks ask_password, "+
				"so it would treat any token as proof of a second factor", id)
		}
	}
}

// listApplications returns those of a connector, as rules name them.
func (in *instance) listApplications() (names []string) {
	if in.part == portalPart {
		names = append(names, wire.MyAccount)
	}
	for _, client := range listClients(in.settings) {
		names = append(names, applicationOf(client))
	}
	return names
}

// checkGroupsCanBeRead finds the rules that would have a connector refuse everybody.
func (c *Company) checkGroupsCanBeRead(report config.Report) {
	for i, rule := range c.policy.Rules {
		for _, in := range c.instances {
			isAboutGroups := func(fact access.MissingFact) bool { return !fact.IsAddress }
			if slices.ContainsFunc(in.listMissingFacts(rule), isAboutGroups) {
				report.Item("rules", i).Addf("names groups, so %s needs [ldap]", in)
			}
		}
	}
}

func accessRulesOf(policy wire.Policy) *wire.AccessRules {
	return &wire.AccessRules{Groups: policy.Groups, GroupsMayBeEmpty: policy.GroupsMayBeEmpty, Rules: policy.Rules}
}

const adviceForOtherConnectors = ". Keep the rule while a connector outside the file has that name. " +
	"This command doesn't check whether that connector can apply the rule: run its check, " +
	"such as `strongroom connect pam check --service NAME`. If you have renamed the application, rename it here too: " +
	"the rule doesn't hold for the new name"

// listUnknownApplications tells typos, for which a rule would hold for nobody, from names that a connector outside the file may have.
func (c *Company) listUnknownApplications() (typos, warnings []error) {
	var known []string
	for _, in := range c.instances {
		known = append(known, in.listApplications()...)
	}
	check := func(place string, names []string, advice string) {
		for _, name := range names {
			if slices.Contains(known, name) {
				continue
			}
			problem := fmt.Errorf("%s: no client or gateway of this file is %q", place, name)
			like := config.Similar(name, slices.Values(slices.Concat(known, c.settings.OtherApplications)))
			if i := slices.IndexFunc(known, func(other string) bool { return strings.EqualFold(other, name) }); i >= 0 {
				like = known[i]
			}
			if like != "" && !slices.Contains(c.settings.OtherApplications, name) {
				const text = "%w; did you mean %s? If not, add its connector to the file, " +
					"or list it in other_applications"
				typos = append(typos, fmt.Errorf(text, problem, like))
			} else {
				warnings = append(warnings, c.document.AddLine(fmt.Errorf("%w%s", problem, advice), ""))
			}
		}
	}
	check("policy: enrol_applications", c.policy.EnrolApplications, "")
	for i, rule := range c.policy.Rules {
		check(fmt.Sprintf("rules, number %d: applications", i+1), rule.Applications, adviceForOtherConnectors)
	}
	return typos, warnings
}

// resolveGroups returns the id of each of [groups]. One that was moved or renamed keeps the id that the policy has.
func (r *run) resolveGroups(ctx context.Context) (map[string]string, error) {
	if len(r.settings.Groups) == 0 {
		return nil, nil
	}
	var questions lookUp
	present := r.has.tenant.Policy.Groups
	for _, name := range sortedKeys(r.settings.Groups) {
		if questions.Groups = append(questions.Groups, r.settings.Groups[name]); present[name] != "" {
			questions.Groups = append(questions.Groups, present[name])
		}
	}
	groups, err := r.lookUpGroups(ctx, questions)
	if err != nil {
		return nil, err
	}
	ids, report := map[string]string{}, r.document.NewReport()
	for _, name := range sortedKeys(r.settings.Groups) {
		text := r.settings.Groups[name]
		group, former := groups[text], groups[present[name]]
		normal, _ := directory.NormalGroup(text) // decodeAccess has checked it
		isKnown := present[name] != "" && (!directory.IsGroupID(text) || normal == present[name])
		switch {
		case groups == nil && directory.IsGroupID(text):
			group.ID = text
		case groups == nil && r.isDryRun:
			r.Say("the group %s isn't looked up: no server can read the directory yet", name)
			group.ID = unresolvedGroup
		case groups == nil:
			report.Addf("groups: %s: no connector of the file can look it up; give its id", name)
		case group.ID == "" && former.ID != "" && !directory.IsGroupID(text):
			r.Say("warning: the directory has no %s, so %s stays the group that is now %s. Correct the file",
				term.Quote(text), name, term.Quote(former.DN))
			group = former
		case group.ID == "" && isKnown && slices.Contains(r.policy.GroupsMayBeEmpty, name):
			r.Say("warning: the directory has no %s, so %s counts as empty. Remove it from the file",
				term.Quote(text), name)
			group.ID = present[name]
		case group.ID == "" && isKnown:
			report.Addf("groups: %s: the directory has no group %s. If it was deleted, remove it from the file, "+
				"or add %[1]s to groups_may_be_empty", name, term.Quote(text))
		case group.ID == "":
			report.Addf("groups: %s: the directory has no group %s", name, term.Quote(text))
		}
		if ids[name] = group.ID; group.ID != present[name] && group.DN != "" {
			r.Say("the group %s is %s, with the id %s", name, term.Quote(group.DN), group.ID)
		}
		if group.IsList {
			r.Say("warning: the group %s is a distribution list, so it gives no rights", name)
		}
	}
	if err := r.document.ErrWithLines(report); err != nil {
		return nil, term.WithExit(term.ExitConfig, err)
	}
	return ids, nil
}

// listOwnRuleClients puts the file's connectors that sign users in into rule_clients, so that none of them stays exempt,
// or is named as one that the rules may shut out. A client stays listed when it leaves the file.
func (r *run) listOwnRuleClients(policy *wire.Policy) {
	if r.settings.Policy["rule_clients"] != nil {
		return
	}
	policy.RuleClients = r.has.tenant.Policy.RuleClients
	if len(policy.Rules) == 0 {
		return
	}

	existing := r.has.listSignInClients()
	policy.RuleClients = slices.DeleteFunc(slices.Clone(policy.RuleClients), func(name string) bool {
		return !slices.Contains(existing, name)
	})
	for _, key := range r.listKeys(slices.Concat(r.instances.listEntrances(), r.instances.of(deskPart))) {
		name := path.Base(r.has.identityOf(key))
		if key.Role != "helpdesk" && !slices.Contains(policy.RuleClients, name) {
			policy.RuleClients = append(policy.RuleClients, name)
		}
	}
}

// listSignInClients returns the names of the tenant's clients that can sign users in, also of suspended ones.
func (has present) listSignInClients() []string {
	var identities []string
	for _, c := range has.clients {
		identities = append(identities, c.Identity)
	}
	return machine.ListSignInClients(has.tenant.Name, identities)
}

// warnOfExemptions names the clients that skip a rule of the next policy, and those that it may shut out.
func (p *plan) warnOfExemptions(has present, before, after account.AccessPolicy) {
	if found := api.FindRuleExemption(has.tenant.Name, after, has.listOtherClients(nil), has.level); found != nil {
		p.warnings = append(p.warnings, policyfile.DescribeExemption(*found))
	}
	if has.level >= account.LevelRuleExemptions {
		p.warnings = append(p.warnings, policyfile.WarnOfShutOutClients(before, after, has.listSignInClients())...)
	}
}

const (
	waiverDoor  = "enrol_until"
	shownLogins = 10
)

// opensWaiver reports whether a waiver gets longer, or holds for more.
func opensWaiver(old, next wire.Policy) bool {
	return !next.EnrolUntil.IsZero() && (next.EnrolUntil.After(old.EnrolUntil) ||
		hasMoreThan(next.EnrolApplications, old.EnrolApplications) || hasMoreThan(next.EnrolAccounts, old.EnrolAccounts))
}

// chooseWaiver keeps the tenant's list of accounts unless the operator asks for a new one: one operator may have shortened it.
func (a *Apply) chooseWaiver(ctx context.Context, policy *wire.Policy) error {
	r, present, now := a.run, a.run.has.tenant.Policy, time.Now()
	if len(policy.EnrolApplications) > 0 {
		policy.EnrolAccounts = present.EnrolAccounts
	}
	switch {
	case policy.EnrolUntil.IsZero():
		return nil
	case policy.EnrolUntil.Before(now):
		r.Say("enrol_until has passed; remove it from the file, with enrol_applications")
		if present.EnrolUntil.Before(now) {
			policy.EnrolUntil, policy.EnrolApplications = present.EnrolUntil, present.EnrolApplications
		}
		return nil
	case slices.Contains(a.Open, waiverDoor):
		answers, err := r.lookUpAccounts(ctx, lookUp{ListsWaivable: true})
		if err != nil {
			return err
		}
		if hasMoreThan(answers.Waivable, present.EnrolAccounts) { // those who have enrolled are off the list without a proposal
			policy.EnrolAccounts, a.waivedLogins = answers.Waivable, answers.WaivableLogins
			r.Say("%d people will need no second factor unless a rule demands one, such as %+q. `strongroom connect plan --open %s --output json` lists all",
				len(a.waivedLogins), a.waivedLogins[:min(len(a.waivedLogins), shownLogins)], waiverDoor)
		}
	}
	if len(policy.EnrolAccounts) == 0 {
		r.Say("warning: enrol_until lets nobody in yet. Once the synchronisation has made the accounts, --open %s lists those without a factor", waiverDoor)
	}
	return nil
}
