package machine

import (
	"bytes"
	"testing"

	"strongroom.internal/cluster/account"
)

func (m memory) createAndErase(t *testing.T, name string) {
	t.Helper()
	m.actOn(t, name, account.Command{Create: &account.Create{}})
	if got := m.actOn(t, name, account.Command{Delete: &account.Delete{}}); got != account.Done {
		t.Fatalf("the deletion of %s is %v", name, got)
	}
}

func TestScopeOfAPasswordPermitChangesWithWhatNoAccountShows(t *testing.T) {
	setPolicies := func(policies ...account.Policy) func(*testing.T, lastNode, council) {
		return func(t *testing.T, m lastNode, c council) {
			for _, policy := range policies {
				act := Command{SetPolicy: &SetPolicy{Tenant: "acme", Policy: policy}}
				if got := m.carryOut(t, c, "policy "+policy.SecondFactor, act); got != account.Done {
					t.Fatalf("setting the policy is %v", got)
				}
			}
		}
	}
	erase := func(name string) func(*testing.T, lastNode, council) {
		return func(t *testing.T, m lastNode, _ council) { m.createAndErase(t, name) }
	}
	required := account.Policy{SecondFactor: account.SecondFactorRequired}
	optional := account.Policy{SecondFactor: account.SecondFactorOptional, AllowImport: true}

	for name, test := range map[string]struct {
		event   func(*testing.T, lastNode, council)
		changes bool
	}{
		"its account's creation": {func(t *testing.T, m lastNode, _ council) {
			m.actOn(t, "ann", account.Command{Create: &account.Create{}})
		}, false},
		"another account's erasure":          {erase("bob"), false},
		"its account's erasure":              {erase("ann"), true},
		"a policy that demands no more":      {setPolicies(optional), false},
		"a factor that was required a while": {setPolicies(required, optional), true},
		"a restore": {func(t *testing.T, m lastNode, c council) {
			act := BeginEpoch{
				Number: 2, Tree: "2026", Size: 300, Root: [32]byte{7}, Off: 5,
				Member: Member{ID: "n4"}, Transport: []byte("key"),
			}
			m.restore(t, m.order(t, c, act, "alice", "bob"), 9)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			m, c := lost(t)
			before := must(State{m}.PasswordPermitScope("acme", "ann"))
			test.event(t, m, c)

			if after := must(State{m}.PasswordPermitScope("acme", "ann")); bytes.Equal(before, after) == test.changes {
				t.Errorf("the scope goes from %x to %x", before, after)
			}
		})
	}
}

func TestErasureIsCountedFromLevel10(t *testing.T) {
	for level, want := range map[uint32]int{9: 0, 10: 1} {
		m := newStateAtLevel(level)
		m.createAndErase(t, "ann")
		if got := m.count(erasuresPrefix); got != want {
			t.Errorf("at level %d, there are %d counters", level, got)
		}
	}
}

// Otherwise, a suspension would create a second account of the same user.
func TestCommandCreatesNoTwinWhereNamesAreFolded(t *testing.T) {
	m := newState()
	m.actOn(t, "ann", account.Command{Create: &account.Create{}})
	m[policyPrefix+"acme"] = Encode(account.Policy{FoldNames: true})
	suspension := account.Command{Suspend: &account.Suspend{}, CreateAccount: true}

	for name, want := range map[string]account.Outcome{"Ann": account.Conflict, "Bob": account.Done} {
		if got := m.actOn(t, name, suspension); got != want {
			t.Errorf("the suspension of %s is %v, want %v", name, got, want)
		}
	}
}
