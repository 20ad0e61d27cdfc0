package machine

import (
	"crypto/sha256"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
)

func (m memory) addClients(paths ...string) {
	for _, path := range paths {
		client := Client{Identity: "spiffe://example/tenant/" + path, Key: sha256.Sum256([]byte(path))}
		m[string(clientKey(client.Key))] = Encode(client)
	}
}

func policyWithRule(rule account.Rule, ruleClients ...string) account.Policy {
	var policy account.Policy
	policy.Rules, policy.RuleClients = account.Rules{rule}, ruleClients
	policy.RulesVersion = policy.ComputeRulesVersion()
	return policy
}

var denyAll = account.Rule{Name: "nobody", Deny: true}

func TestUpgradeExemptsOnlyTheClientsThatCouldSkipARule(t *testing.T) {
	m := newStateAtLevel(9)
	m.addClients("acme/frontend/web", "acme/verifier/bastion", "acme/verifier/radius", "acme/enroller/sync",
		"trial/verifier/bastion", "plain/frontend/web")
	before := policyWithRule(denyAll, "radius")
	m[policyPrefix+"acme"] = Encode(before)
	m[policyPrefix+"trial"] = Encode(policyWithRule(account.Rule{Name: "nobody", Deny: true, ReportOnly: true}))
	if must(State{m}.BindsClient("acme", "later")) {
		t.Error("at level 9, a client outside rule_clients is bound")
	}

	m.apply(t, Command{Raise: &Level{Number: account.LevelRuleExemptions}})

	for tenant, want := range map[string][]string{"acme": {"bastion", "web"}, "trial": nil, "plain": nil} {
		if got := must(State{m}.Policy(tenant)).RuleExemptions; !slices.Equal(got, want) {
			t.Errorf("%s exempts %q, want %q", tenant, got, want)
		}
	}
	for name, want := range map[string]bool{"web": false, "radius": true, "later": true} {
		if got := must(State{m}.BindsClient("acme", name)); got != want {
			t.Errorf("%s is bound: %t", name, got)
		}
	}
	if after := must(State{m}.Policy("acme")); after.Validate() != nil || after.RulesVersion != before.RulesVersion {
		t.Errorf("the rules have another version, which ends the sign-ins under way: %v", after.Validate())
	}
}

func TestProposalFromBeforeTheUpgradeRemovesNoExemption(t *testing.T) {
	m, c := foundedAtLevel(t, 9)
	m.addClients("acme/frontend/web")
	next := policyWithRule(denyAll)
	m[policyPrefix+"acme"] = Encode(next)
	next.BrowserDays = 3
	open := m.propose(t, "earlier", Command{SetPolicy: &SetPolicy{"acme", next}})
	m.approve(t, c, "alice", open)

	m.apply(t, Command{Raise: &Level{Number: account.LevelRuleExemptions}})

	if got := m.approve(t, c, "bob", open); got != account.Conflict || must(State{m}.BindsClient("acme", "web")) {
		t.Errorf("the last approval is %v", got)
	}
}

func TestProposalNamesTheClientsThatItMayShutOut(t *testing.T) {
	exempting := policyWithRule(denyAll, "radius")
	exempting.RuleExemptions = []string{"web"}
	for name, c := range map[string]struct {
		old, next account.Policy
		want      string
	}{
		"a first rule":           {account.Policy{}, policyWithRule(denyAll, "radius"), `"bastion", "web"`},
		"one with an exemption":  {account.Policy{}, exempting, `"bastion"`},
		"one that only reports":  {account.Policy{}, policyWithRule(account.Rule{Name: "try", Deny: true, ReportOnly: true}), ""},
		"another rule":           {policyWithRule(denyAll), policyWithRule(account.Rule{Name: "other", Deny: true}), ""},
		"an exemption that ends": {exempting, policyWithRule(denyAll, "radius"), `"web"`},
	} {
		m := newState()
		m.addClients("acme/frontend/web", "acme/verifier/bastion", "acme/verifier/radius", "other/frontend/shop")
		m[policyPrefix+"acme"] = Encode(c.old)

		text := strings.Join(must((&SetPolicy{"acme", c.next}).textLines(State{m})), "\n")
		if _, got, _ := strings.Cut(text, ShutOutLinePrefix); got != c.want {
			t.Errorf("%s names %s, want %s", name, got, c.want)
		}
	}
}
