package machine

import (
	"bytes"
	"maps"
	"testing"

	"strongroom.internal/cluster/account"
)

func TestTrialLetsEachEffectiveActPassAndWritesNothing(t *testing.T) {
	for name, act := range actsOfSeveral(t) {
		m, _ := founded(t)
		m.stock(t)
		before := maps.Clone(m)

		if got := must(State{m}.TryAct(act, dayLength)); got != ActMayChangeState {
			t.Errorf("%s has the effect %d", name, got)
		}
		if !maps.EqualFunc(before, m, bytes.Equal) {
			t.Errorf("the trial of %s has changed the state", name)
		}
	}
}

func TestTrialFindsActsWithoutEffect(t *testing.T) {
	m, _ := founded(t)
	m.stock(t)
	roster, _, _ := State{m}.Roster()

	for name, c := range map[string]struct {
		act  Command
		want ActEffect
	}{
		"an unknown node":       {Command{Retire: &Retire{ID: "n9"}}, ActNamesNothing},
		"an unknown tenant":     {Command{SuspendTenant: &SuspendTenant{Tenant: "acmme", Reopen: true}}, ActNamesNothing},
		"an unknown client":     {Command{SuspendClient: &SuspendClient{Identity: "spiffe://test/auditor/x"}}, ActNamesNothing},
		"an open tenant":        {Command{SuspendTenant: &SuspendTenant{Tenant: "firm", Reopen: true}}, ActChangesNothing},
		"the same operators":    {Command{SetRoster: NewSetRoster(&roster)}, ActChangesNothing},
		"the same retention":    {Command{SetRetention: &SetRetention{Retention: Retention{KeepDays: 1}}}, ActChangesNothing},
		"a repeated suspension": {Command{SuspendTenant: &SuspendTenant{Tenant: "acme"}}, ActMayChangeState},
	} {
		if got := must(State{m}.TryAct(&c.act, dayLength)); got != c.want {
			t.Errorf("%s: the effect is %d, want %d", name, got, c.want)
		}
	}
}

func TestChangeOfOperatorsWaitsForThoseWhoStay(t *testing.T) {
	for level, wantAfterLeaver := range map[uint32]int{levelProvedKeys - 1: 2, levelProvedKeys: 3} {
		m, operators := foundedAtLevel(t, level)
		next, _, _ := State{m}.Roster()
		next.Operators = next.Operators[:2]
		countOperators := func() int {
			roster, _, _ := State{m}.Roster()
			return len(roster.Operators)
		}

		proposal := m.propose(t, "remove carol", Command{SetRoster: NewSetRoster(&next)})
		m.approve(t, operators, "alice", proposal)
		m.approve(t, operators, "carol", proposal)
		if got := countOperators(); got != wantAfterLeaver {
			t.Errorf("level %d: %d operators after the leaver's signature, want %d", level, got, wantAfterLeaver)
		}

		if got := m.approve(t, operators, "bob", proposal); level == levelProvedKeys && got != account.Done {
			t.Errorf("the signature of the second who stays: %v", got)
		}
		if got := countOperators(); got != 2 {
			t.Errorf("level %d: %d operators in the end", level, got)
		}
	}
}
