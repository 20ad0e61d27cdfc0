package machine

import (
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
)

// The tests in this file are about what happens to a state from before a feature level.

func TestUpgradeOnlyRaisesTheFeatureLevel(t *testing.T) {
	raise := func(to uint32) Command { return Command{Strict: true, Raise: &Level{Number: to, Release: "v9"}} }
	m := memory{}
	for _, x := range []struct {
		command Command
		want    account.Outcome
		level   Level
	}{
		{Command{Remark: &Remark{}}, account.Done, Level{}},
		{Command{Strict: true, Remark: &Remark{}}, account.Done, Level{Number: 1}},
		{raise(1), account.Exists, Level{Number: 1}},
		{raise(2), account.Done, Level{2, "v9"}},
		{raise(1), account.Exists, Level{2, "v9"}},
		{Command{Strict: true, Remark: &Remark{}}, account.Done, Level{2, "v9"}},
	} {
		got := m.apply(t, x.command)
		if level, err := (State{m}).Level(); got != x.want || level != x.level || err != nil {
			t.Errorf("%+v: %v, and the level is %+v, %v; want %v and %+v", x.command, got, level, err, x.want, x.level)
		}
	}
	old := memory{} // of a release without Command.Strict
	if got := old.apply(t, raise(2)); got != account.Done || string(old[levelRecord]) != string(m[levelRecord]) {
		t.Errorf("from level 0: %v, %x", got, old[levelRecord])
	}
}

// The oldest backups have level 1, and a restore runs at the level of its backup.
func TestUpgradeByRestoreCountersignsAtLevel1(t *testing.T) {
	newSplitClusterAtLevel(t, 1).expectOneCountersignature()
}

func TestUpgradeFromLevel5KeepsAnApprovedCloneOut(t *testing.T) {
	m, c := foundedAtLevel(t, 5)
	m.storeMember(Member{ID: "n1", Module: chipModule, Serial: "7", Joined: true})
	clone := Member{ID: "n2", Module: chipModule, Serial: "7"}
	m.approveMember(t, c, clone)
	m.storeDelivery("n2", nil)

	m.apply(t, Command{Raise: &Level{Number: account.NewestLevel}})
	if got := m.apply(t, Command{Admit: &Admit{Token: JoinHash(clone, nil), Member: clone}}); got != account.RefusedByPolicy {
		t.Error(got)
	}
}

func TestUpgradeFromLevel7RefusesARetentionThatWasSignedBefore(t *testing.T) {
	l := newKeptLogAtLevel(t, 7)
	open := l.decide(&sevenDays, "alice")
	if !strings.Contains(open.Text, "\nautomatic deletion: on -> off\n") {
		t.Fatalf("at level 7, operators sign:\n%s", open.Text)
	}

	l.apply(t, Command{Raise: &Level{Number: account.NewestLevel}})
	if got := l.approve(t, l.operators, "bob", open); got != account.Conflict || l.keepDays(t) != 90 {
		t.Errorf("the last approval is %v, and the log is kept for %d days", got, l.keepDays(t))
	}

	again := l.decide(&sevenDays, "alice", "bob")
	if !strings.Contains(again.Text, "\nautomatic deletion: stays on\n") || l.keepDays(t) != 7 {
		t.Errorf("the log is kept for %d days after:\n%s", l.keepDays(t), again.Text)
	}
}

func TestUpgradeFromLevel8BeginsTheRecordsOfKeyUses(t *testing.T) {
	for _, next := range []uint32{9, account.NewestLevel} {
		m, operators := foundedAtLevel(t, 8)
		m.report(t, ReportCommand{Time: 1000, Session: operators.newSession(t, "bob", halfDay)})
		m.approve(t, operators, "alice", m.propose(t, "one", sevenDays))
		if uses := must(State{m}.readKeyUses()); len(uses) > 0 {
			t.Fatalf("before the upgrade, the state has %+v", uses)
		}

		m.apply(t, Command{Time: 2000, Raise: &Level{Number: next}})
		if got := m.keyUseOf("bob"); got != (KeyUse{Since: 2000}) {
			t.Errorf("at level %d: %+v", next, got)
		}
	}
}
