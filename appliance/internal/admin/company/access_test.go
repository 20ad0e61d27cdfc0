package company

import (
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
)

func TestFileWithoutRulesKeepsTheBoundClients(t *testing.T) {
	bound := []string{"bastion"}
	r := &run{Company: &Company{}, has: present{tenant: &wire.Tenant{Policy: wire.Policy{RuleClients: bound}}}}

	var next wire.Policy
	if r.listOwnRuleClients(&next); !slices.Equal(next.RuleClients, bound) {
		t.Errorf("rule_clients is %q", next.RuleClients)
	}
}

func TestRuleMayNameADeclaredApplicationOutsideTheFile(t *testing.T) {
	const rule = "rules = [{ name = 'a', applications = ['vpnd'], deny = true }]\n[policy]"
	if _, err := parseExample(t, "[policy]", rule); err == nil || !strings.Contains(err.Error(), "other_applications") {
		t.Errorf("without the declaration: %v", err)
	}
	if _, err := parseExample(t, "[policy]", strings.Replace(rule, "vpnd", "VPN", 1)); err == nil {
		t.Error("a name in another case passes")
	}
	mustParseExample(t, "[policy]", "other_applications = ['vpnd']\n"+rule)
}

func TestBindingOpensWhereAGeneralRuleComesFirst(t *testing.T) {
	away, deny := wire.Rule{RememberDays: new(1)}, wire.Rule{Applications: []string{"sshd"}, Deny: true}
	for want, rules := range map[bool][]wire.Rule{true: {away, deny}, false: {deny, away}} {
		change := policyChange{next: wire.Policy{Rules: rules, RuleClients: []string{"bastion"}}}
		if change.mayOpenByBinding("bastion") != want || change.mayOpenByBinding("another") {
			t.Errorf("%+v: want %t", rules, want)
		}
	}
}
