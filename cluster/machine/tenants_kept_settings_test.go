package machine

import (
	"slices"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
)

func newManagedPolicy(secondFactor string) *account.Policy {
	return &account.Policy{SecondFactor: secondFactor, FoldNames: true, ManagedPolicy: account.ManagedPolicy{Managed: true}}
}

// newGracePolicy has a grace period that ends on this day, or none for 0.
func newGracePolicy(secondFactor string, day account.Time) *account.Policy {
	policy := newManagedPolicy(secondFactor)
	policy.EnrolUntil, policy.EnrolApplications = account.Deadline(day*dayLength), []string{"vpn"}
	policy.RulesVersion = policy.ComputeRulesVersion()
	return policy
}

// policyResult is what operators and auditors see of a new policy.
type policyResult struct {
	text, log string
	needed    int
	stored    account.Policy
}

func (m memory) setPolicyByProposal(t *testing.T, c council, policy *account.Policy) policyResult {
	t.Helper()
	proposal := m.propose(t, "policy", Command{SetPolicy: &SetPolicy{Tenant: "acme", Policy: *policy}})
	entries := m.approveAndListEntries(t, c, proposal)
	return policyResult{proposal.Text, strings.Join(entries[1:], "\n"), proposal.Needed, must(State{m}.Policy("acme"))}
}

func TestSecondFactorChangesOnlyIfNamedOrByAGracePeriod(t *testing.T) {
	const required, optional = account.SecondFactorRequired, account.SecondFactorOptional
	for name, c := range map[string]struct {
		old, next                   *account.Policy
		hasAccount                  bool
		want                        string
		isSigned, isLogged, isAlone bool // a line about it is in the text, or in the log; one operator decides
	}{
		"a new tenant":                {next: &account.Policy{}, want: optional},
		"a new managed tenant":        {next: newManagedPolicy(""), want: required, isLogged: true},
		"a new tenant that opts out":  {next: newManagedPolicy(optional), want: optional, isSigned: true},
		"a first policy for accounts": {hasAccount: true, next: newManagedPolicy(""), want: optional},
		"a tenant becomes managed":    {old: &account.Policy{}, next: newManagedPolicy(""), want: optional},
		"an upgraded managed tenant":  {old: newManagedPolicy(""), next: newManagedPolicy(""), want: optional},
		"its value is written out":    {old: newManagedPolicy(""), next: newManagedPolicy(optional), want: optional},
		"it is left out":              {old: newManagedPolicy(required), next: &account.Policy{}, want: required},
		"a grace period begins":       {old: newManagedPolicy(optional), next: newGracePolicy("", 9), want: required, isLogged: true},
		"an upgraded grace period ends": {
			old: newGracePolicy("", 9), next: newGracePolicy("", 0), want: required, isAlone: true,
		},
		"a grace period ends": {
			old: newGracePolicy(required, 9), next: newGracePolicy(required, 0), want: required, isAlone: true,
		},
		"a grace period ends as optional": {
			old: newGracePolicy("", 9), next: newGracePolicy(optional, 0), want: optional, isSigned: true, isLogged: true,
		},
		"it becomes optional": {
			old: newManagedPolicy(required), next: newManagedPolicy(optional), want: optional, isSigned: true, isLogged: true,
		},
		"it becomes required": {
			old: newManagedPolicy(""), next: newManagedPolicy(required), want: required, isSigned: true, isLogged: true,
		},
	} {
		m, operators := founded(t)
		if c.old != nil {
			m[policyPrefix+"acme"] = Encode(c.old)
		}
		if c.hasAccount {
			m.addAccountWithPasskey("ann")
		}

		got := m.setPolicyByProposal(t, operators, c.next)
		if got.stored.SecondFactor != c.want || (got.needed == 1) != c.isAlone {
			t.Errorf("%s: %d operators have made it %q", name, got.needed, got.stored.SecondFactor)
		}
		if strings.Contains(got.text, "second_factor") != c.isSigned {
			t.Errorf("%s: the text is\n%s", name, got.text)
		}
		if strings.Contains(got.log, "second_factor") != c.isLogged {
			t.Errorf("%s: the log has\n%s", name, got.log)
		}

		isNewlyRequired := c.isLogged && c.want == required
		if tightenings := must(State{m}.readTightenings("acme")); (tightenings.Passwords == 1) != isNewlyRequired {
			t.Errorf("%s: the tightenings are %+v", name, tightenings)
		}
	}
}

func TestOneOperatorSwitchesCaseSensitiveNamesNeitherWay(t *testing.T) {
	for _, isOn := range []bool{false, true} {
		m, operators := founded(t)
		m[policyPrefix+"acme"] = Encode(account.Policy{CaseSensitiveNames: !isOn})
		got := m.setPolicyByProposal(t, operators, &account.Policy{CaseSensitiveNames: isOn})
		if got.needed != 2 || got.stored.CaseSensitiveNames != isOn {
			t.Errorf("switching it to %t: %+v", isOn, got)
		}
	}
}

func TestPolicyWithoutTheStepUpSettingsTurnsNeitherOff(t *testing.T) {
	m, operators := founded(t)
	m[policyPrefix+"acme"] = Encode(account.Policy{AllowImport: true, EnforceStepUps: true, SignedStepUps: true})

	got := m.setPolicyByProposal(t, operators, &account.Policy{})
	if strings.Contains(got.text+got.log, "step_ups") || got.needed != 1 {
		t.Errorf("%d operators sign\n%s\nand the log has\n%s", got.needed, got.text, got.log)
	}
	if !got.stored.EnforceStepUps || !got.stored.SignedStepUps || got.stored.AllowImport {
		t.Errorf("the policy is %+v", got.stored)
	}
}

// Release 1.11's `connect apply` knows no second_factor, and signs only a text with exactly the lines that it expects.
func TestLastReleaseForeseesTheTextOfItsExamplePolicy(t *testing.T) {
	for name, old := range map[string]*account.Policy{
		"a new tenant": nil, "an upgraded one": {}, "one with both": {EnforceStepUps: true, SignedStepUps: true},
	} {
		m, operators := founded(t)
		if old != nil {
			m[policyPrefix+"acme"] = Encode(old)
		}
		read := must(State{m}.EffectivePolicy("acme"))
		read.SecondFactor = ""
		wanted := newGracePolicy("", 9)
		wanted.EnforceStepUps, wanted.SignedStepUps = true, true

		_, text, _ := strings.Cut(m.setPolicyByProposal(t, operators, wanted).text, "tenant: \"acme\"\n")
		if lines := strings.Split(strings.TrimSpace(text), "\n"); !slices.Equal(lines, Changes(read, wanted)) {
			t.Errorf("%s: the lines are %q, want %q", name, lines, Changes(read, wanted))
		}
	}
}

func TestEarlierLevelStoresNoNewSetting(t *testing.T) {
	for _, policy := range []*account.Policy{{SecondFactor: account.SecondFactorRequired}, {CaseSensitiveNames: true}} {
		m, operators := foundedAtLevel(t, account.LevelPermits-1)
		m.setPolicyByProposal(t, operators, policy)
		if stored := m[policyPrefix+"acme"]; stored != nil {
			t.Errorf("%+v is stored", policy)
		}
	}

	m, operators := foundedAtLevel(t, account.LevelPermits-1)
	m[policyPrefix+"acme"] = Encode(account.Policy{EnforceStepUps: true})
	wanted := newGracePolicy("", 9)
	if got := m.setPolicyByProposal(t, operators, wanted).stored; !slices.Equal(Encode(got), Encode(wanted)) {
		t.Errorf("the policy isn't stored as release 1.11 would: %+v", got)
	}
}
