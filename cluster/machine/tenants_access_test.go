package machine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/cluster/account"
)

func newLargestAccessPolicy() account.Policy {
	p := *newManagedPolicy(account.SecondFactorRequired)
	p.Groups, p.EnrolUntil, p.EnrolApplications = map[string]string{}, account.Deadline(30*dayLength), []string{"vpn", "wiki"}
	for i := range 100 {
		group := fmt.Sprint("Group ", i)
		p.Groups[group] = fmt.Sprintf("%08d-0000-0000-0000-000000000000", i)
		p.Rules = append(p.Rules, account.Rule{Name: fmt.Sprint("rule-", i), Groups: []string{group}, Applications: []string{"vpn"}, RememberDays: new(0)})
	}
	var ids []string
	for i := range 4000 {
		ids = append(ids, fmt.Sprintf("%08d", i))
	}
	p.EnrolAccounts, p.RulesVersion = must(account.JoinWaiverIDs(ids)), p.ComputeRulesVersion()
	return p
}

func TestLargestAccessPolicyFitsIntoOneSetup(t *testing.T) {
	m, c := founded(t)
	setup := exampleSetup()
	setup.Policy = new(newLargestAccessPolicy())
	p := m.propose(t, "one", Command{SetUpTenant: setup})
	for _, line := range []string{
		`enrol_accounts: none -> "4000 accounts, SHA-256 `, `enrol_until: none -> "1970-01-31T00:00:00Z"`,
		`rules.rule-7.after: none -> "rule-6"`, `rules.rule-7.groups: none -> ["Group 7"]`, `rules.rule-7.remember_days: none -> 0`,
	} {
		if !strings.Contains(p.Text, "\n"+line) {
			t.Errorf("the text lacks %s", line)
		}
	}
	m.approveAndListEntries(t, c, p)
	if diff := cmp.Diff(*setup.Policy, must(State{m}.Policy("acme"))); diff != "" {
		t.Errorf("the stored policy (-want +got):\n%s", diff)
	}
}

func TestOneOperatorOnlyNarrowsAWaiver(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*account.Policy)
		isAlone bool
	}{
		"its end":             {func(p *account.Policy) { p.EnrolUntil = 0 }, true},
		"fewer applications":  {func(p *account.Policy) { p.EnrolApplications = []string{"wiki"} }, true},
		"fewer accounts":      {func(p *account.Policy) { p.EnrolAccounts = "00000007" }, true},
		"a later end":         {func(p *account.Policy) { p.EnrolUntil += 1000 }, false},
		"another application": {func(p *account.Policy) { p.EnrolApplications = []string{"mail"} }, false},
		"another account":     {func(p *account.Policy) { p.EnrolAccounts = "abcdefgh" }, false},
		"a stricter rule":     {func(p *account.Policy) { p.Rules[0].Methods = []string{"passkey"} }, false},
		"fewer rules":         {func(p *account.Policy) { p.Rules = p.Rules[1:] }, false},
	} {
		next := newLargestAccessPolicy()
		c.change(&next)
		next.RulesVersion = next.ComputeRulesVersion()
		if got := OnlyRestrictsPolicy(newLargestAccessPolicy(), next); got != c.isAlone {
			t.Errorf("one operator decides %s: %t", name, got)
		}
	}
}

// Turning it on could stop a front-end that sends no step-ups.
func TestOneOperatorSwitchesEnforcedStepUpsNeitherWay(t *testing.T) {
	off, on := account.Policy{}, account.Policy{EnforceStepUps: true}
	if OnlyRestrictsPolicy(on, off) || OnlyRestrictsPolicy(off, on) {
		t.Error("one operator decides")
	}
}
