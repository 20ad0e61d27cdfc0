package account

import (
	"slices"
	"testing"
)

// newStateWithEachFactor returns an unmanaged account with one factor of each kind, and a seed that isn't one yet.
func newStateWithEachFactor() *State {
	return &State{
		Version: 1, Salt: make([]byte, SaltSize), Created: 1, Time: 1,
		Credentials: []Credential{{ID: "fob", Kind: Authenticator}, {ID: "unused", Kind: Authenticator, Unused: true}},
		Passkeys:    Passkeys{List: []Passkey{{ID: "key"}}},
		Phones:      []Phone{{ID: "phone", Number: "+41445550100", Verified: 1}},
		BackupCodes: BackupCodes{Added: 1, Left: [][]byte{{1}}},
	}
}

func applyRemovalOfFactors(policy Policy, prev *State, ids ...string) Decision {
	cmd := &Command{Time: 2, Tenant: "acme", Account: "ann", Strict: true, RemoveFactors: &RemoveFactors{ids}}
	return Apply(policy, prev, cmd)
}

func TestRemoveFactorsTakesOnlyTheNamedFactorAndTellsTheOwner(t *testing.T) {
	for _, id := range []string{"fob", "key", "phone", BackupCodesID} {
		prev := newStateWithEachFactor()
		decision := applyRemovalOfFactors(Policy{Level: NewestLevel}, prev, id)
		if decision.Result.Outcome != Done {
			t.Fatalf("%s: the outcome is %v", id, decision.Result.Outcome)
		}

		if removed := decision.Next.listRemovedSince(prev); !slices.Equal(removed, []string{id}) {
			t.Errorf("%s: %q are removed", id, removed)
		}
		if len(decision.Notices) == 0 || decision.Entry.Subject != id {
			t.Errorf("%s: the notices are %v, and the entry is %+v", id, decision.Notices, decision.Entry)
		}
		if decision.Next.Removable != 0 {
			t.Errorf("%s: a wait has begun, although factors remain", id)
		}
	}
}

func TestRemoveFactorsAnnouncesTheWaitWhenNoneRemains(t *testing.T) {
	all := []string{"fob", "key", "phone", BackupCodesID}
	decision := applyRemovalOfFactors(Policy{Level: NewestLevel}, newStateWithEachFactor(), all...)

	isAboutWait := func(n Notice) bool { return n.Kind == NoticeRemovalStarted }
	if decision.Next.Removable == 0 || !slices.ContainsFunc(decision.Notices, isAboutWait) {
		t.Errorf("the wait ends at %d, and the notices are %v", decision.Next.Removable, decision.Notices)
	}
	for _, id := range all {
		isLogged := false
		for _, entry := range decision.Entries() {
			isLogged = isLogged || entry.Subject == id
		}
		if !isLogged {
			t.Errorf("no entry names %s", id)
		}
	}
}

func TestRemoveFactorsRefusals(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Policy, *State)
		ids    []string
		want   Outcome
	}{
		"an older level":   {func(p *Policy, _ *State) { p.Level-- }, []string{"fob"}, NotManaged},
		"not managed yet":  {func(p *Policy, _ *State) { p.Managed = true }, []string{"fob"}, NotManaged},
		"a full outbox":    {func(p *Policy, _ *State) { p.NoticesFull = true }, []string{"fob"}, Full},
		"passkeys only":    {func(_ *Policy, s *State) { s.Passkeys.Only = true }, []string{"key"}, KeysOnly},
		"two-step":         {func(_ *Policy, s *State) { s.Enrolment.Mode = TwoStep }, []string{"fob"}, TwoStepOn},
		"protection":       {func(_ *Policy, s *State) { s.Enrolment.Mode = TwoFactor }, []string{"phone"}, LastPhone},
		"a missing factor": {func(*Policy, *State) {}, []string{"fob", "gone"}, NotFound},
		"an unused seed":   {func(*Policy, *State) {}, []string{"unused"}, NotFound},
		"one factor twice": {func(*Policy, *State) {}, []string{"fob", "fob"}, NotFound},
	} {
		policy, prev := Policy{Level: LevelPermits}, newStateWithEachFactor()
		c.change(&policy, prev)

		decision := applyRemovalOfFactors(policy, prev, c.ids...)
		if decision.Result.Outcome != c.want || decision.Next != nil {
			t.Errorf("%s: the outcome is %v, want %v without a change", name, decision.Result.Outcome, c.want)
		}
	}
}
