package company

import (
	"context"
	"fmt"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/people/access"
)

// listRuleWarnings names the effects of rules that are easy to miss.
func (c *Company) listRuleWarnings() (warnings []error) {
	for i, rule := range c.policy.Rules {
		if rule.ReportOnly {
			continue
		}
		texts := c.describeLockouts(rule)
		if j := access.FindHidingRule(c.policy.Rules, i); j >= 0 {
			texts = append(texts, fmt.Sprintf("doesn't hold where the milder rule %q matches first; unless that is meant, move it up", c.policy.Rules[j].Name))
		}
		for _, text := range texts {
			warnings = append(warnings, c.document.AddLine(fmt.Errorf("rules, number %d: %q %s", i+1, rule.Name, text), ""))
		}
	}
	return warnings
}

func coversApplication(rule wire.Rule, name string) bool {
	return len(rule.Applications) == 0 || slices.Contains(rule.Applications, name)
}

func (c *Company) describeLockouts(rule wire.Rule) (texts []string) {
	needsPasskey := slices.Contains(rule.Methods, "passkey") && !hasMoreThan(rule.Methods, []string{"passkey", wire.MethodBrowser})
	if needsPasskey && coversApplication(rule, wire.MyAccount) {
		texts = append(texts, `closes "My account" to those without a passkey, so they can't add one there; list its applications`)
	}
	for _, in := range c.instances.of(radiusPart) {
		for _, gateway := range listAt[table](in.settings, "clients") {
			if service := applicationOf(gateway); needsPasskey && coversApplication(rule, service) {
				texts = append(texts, fmt.Sprintf("shuts its people out of %q, because RADIUS takes no passkey", service))
			}
		}
	}
	for _, in := range c.instances {
		for _, fact := range in.listMissingFacts(rule) {
			texts = append(texts, "lacks a fact: "+fact.Error())
		}
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}

// WarnOfIdleRules names the rules without an effect, for a reader who doesn't know the tenant's policy.
func (c *Company) WarnOfIdleRules(t *term.Terminal) {
	_ = c.checkRulesHaveEffects(t, c.policy.Rules) // it refuses none of the stored rules
}

// checkRulesHaveEffects refuses a new or changed rule without an effect, and warns of a stored one.
func (c *Company) checkRulesHaveEffects(t *term.Terminal, stored []wire.Rule) error {
	for _, warning := range access.WarnOfExemptions(c.policy.Rules) {
		t.Say("warning: %s", warning)
	}

	report := c.document.NewReport()
	for _, idle := range access.ListIdleRules(c.policy.Rules) {
		problem := fmt.Errorf("rules, number %d: %w", idle.Index+1, idle)
		if idle.IsAmong(stored) {
			t.Say("warning: %v", c.document.AddLine(problem, ""))
		} else {
			report.Add(problem)
		}
	}

	if err := c.document.ErrWithLines(report); err != nil {
		return term.WithExit(term.ExitConfig, err)
	}
	return nil
}

// listMissingFacts names the connector's applications at which a rule holds for more people than it is meant to.
func (in *instance) listMissingFacts(rule wire.Rule) (missing []access.MissingFact) {
	list := &wire.AccessRules{Rules: []wire.Rule{rule}}
	knowsGroups := tableAt(in.settings, "ldap") != nil
	for _, application := range in.describeApplications() {
		missing = append(missing, access.ListMissingFacts(list, application, knowsGroups)...)
	}
	return missing
}

// warnOfGroups has each portal and RADIUS server name the groups whose members it can't see. It asks unchanged ones
// too, because groups change without the file.
func (r *run) warnOfGroups(ctx context.Context) {
	questions := lookUp{JudgesGroupsOf: accessRulesOf(r.want.policy)}
	for _, in := range r.instances.listEntrances() {
		if in.isRefused || len(r.want.policy.Groups)+len(r.listNamedGroups(in.settings)) == 0 {
			continue
		}
		if _, err := r.send(ctx, in, request{Step: stepLookUp, LookUp: questions}); err != nil {
			r.Say("not checked: whether the members of groups are visible: %v", err)
		}
	}
}

func (x *installation) judgeGroups(ctx context.Context) error {
	settings, err := x.withoutModule()
	if err != nil {
		return err
	}
	return x.withTrialConfig(settings, func(path string) error {
		warnings, err := x.WarnOfGroups(ctx, path, x.request.LookUp.JudgesGroupsOf)
		for _, warning := range warnings {
			x.note("warning: %v", warning)
		}
		return err
	})
}
