package machine

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

const halfDay = dayLength / 2

// foundedWithKeyUses returns a cluster of alice, bob and carol that was created at the time 1000.
func foundedWithKeyUses(t *testing.T) (memory, council) {
	c, roster := newCouncil(t, "alice", "bob", "carol")
	m := newState()
	found := &Found{Cluster: Cluster{ID: "one"}, Roster: roster, Level: &Level{Number: account.NewestLevel}}
	m.apply(t, Command{Time: 1000, Found: found})
	return m, c
}

func (m memory) keyUseOf(name string) KeyUse {
	roster, _, _ := State{m}.Roster()
	return must(State{m}.KeyUse(*roster.Operator(name)))
}

func (m memory) report(t *testing.T, cmd ReportCommand) {
	t.Helper()
	if applied, err := new(Machine).Apply(m, cmd.Encode()); err != nil || len(applied.Entries) > 0 {
		t.Fatalf("reporting: %+v, %v", applied, err)
	}
}

func (c council) newSession(t *testing.T, name string, until account.Time) *OperatorSession {
	session := &OperatorSession{Operator: name, Key: [32]byte{1}, Until: until}
	session.Signature = c.sign(t, name, SessionNamespace, session.Text())
	return session
}

func TestSessionTextIsWhatClientsSign(t *testing.T) {
	want := "strongroom session v1\nkey: SHA-256 " + strings.Repeat("0", 64) + "\nuntil: 1970-01-02T00:00:00Z\n"
	if got := (&OperatorSession{Until: dayLength}).Text(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSessionCountsOnlyAsItsOperatorHasSignedIt(t *testing.T) {
	const now = 400 * dayLength
	for name, c := range map[string]struct {
		signer string
		until  account.Time
		change func(*OperatorSession)
		want   account.Time
	}{
		"a present session":         {"carol", now + halfDay, func(*OperatorSession) {}, now},
		"an old one, sent again":    {"carol", dayLength, func(*OperatorSession) {}, dayLength},
		"one from before the key":   {"carol", 1000, func(*OperatorSession) {}, 0},
		"one that ends too late":    {"carol", now + dayLength, func(*OperatorSession) {}, 0},
		"an old one with a new end": {"carol", dayLength, func(s *OperatorSession) { s.Until = now }, 0},
		"another operator's":        {"bob", now, func(s *OperatorSession) { s.Operator = "carol" }, 0},
		"one without a signature":   {"carol", now, func(s *OperatorSession) { s.Signature = nil }, 0},
		"one under an unknown name": {"carol", now, func(s *OperatorSession) { s.Operator = "dora" }, 0},
	} {
		m, operators := foundedWithKeyUses(t)
		session := operators.newSession(t, c.signer, c.until)
		c.change(session)

		m.report(t, ReportCommand{Time: now, Session: session})
		if got := m.keyUseOf("carol").Last; got != c.want {
			t.Errorf("%s: the last use is %d, want %d", name, got, c.want)
		}
	}
}

func TestKeyUseAdvancesOnceADayAndNeverBack(t *testing.T) {
	m, operators := foundedWithKeyUses(t)
	for _, step := range []struct{ at, want account.Time }{
		{5 * dayLength, 5 * dayLength},
		{5*dayLength + halfDay, 5 * dayLength},
		{2 * dayLength, 5 * dayLength},
		{6 * dayLength, 6 * dayLength},
	} {
		m.report(t, ReportCommand{Time: step.at, Session: operators.newSession(t, "bob", step.at+halfDay)})
		if got := m.keyUseOf("bob").Last; got != step.want {
			t.Errorf("after a use at %d, the last one is %d, want %d", step.at, got, step.want)
		}
	}
}

func TestCreationCountsAsAUseOfItsSignersKeys(t *testing.T) {
	found, m := orderedFound(t, "alice", "carol"), memory{}
	found.Order.Yes = []string{"bob"} // no signature covers it
	m.apply(t, Command{Time: 1000, Found: found})

	used, unused := KeyUse{Since: 1000, IsNew: true, Last: 1000}, KeyUse{Since: 1000, IsNew: true}
	got := []KeyUse{m.keyUseOf("alice"), m.keyUseOf("bob"), m.keyUseOf("carol")}
	if diff := cmp.Diff([]KeyUse{used, unused, used}, got); diff != "" {
		t.Error(diff)
	}
}

func TestVoteCountsAsAUseOnlyWithItsSignature(t *testing.T) {
	m, operators := foundedWithKeyUses(t)
	proposal := m.propose(t, "one", sevenDays)
	m.reject(t, operators, "bob", proposal)
	m.approve(t, council{"carol": operators["bob"]}, "carol", proposal)

	if bob, carol := m.keyUseOf("bob"), m.keyUseOf("carol"); bob.Last == 0 || carol.Last != 0 {
		t.Errorf("bob has %+v, and carol %+v", bob, carol)
	}
}

func TestReplacedKeyStartsAnew(t *testing.T) {
	m, operators := foundedWithKeyUses(t)
	m.report(t, ReportCommand{Time: 1000, Session: operators.newSession(t, "carol", halfDay)})
	next, _, _ := State{m}.Roster()
	_, fresh := newCouncil(t, "carol")
	*next.Operator("carol") = fresh.Operators[0]

	proposal := m.propose(t, "one", Command{SetRoster: NewSetRoster(&next)})
	m.approve(t, operators, "alice", proposal)
	m.approve(t, operators, "bob", proposal)
	m.report(t, ReportCommand{Time: 2000, Session: operators.newSession(t, "carol", halfDay)})

	if carol := m.keyUseOf("carol"); !carol.IsNew || carol.Last != 0 {
		t.Errorf("the new key has %+v", carol)
	}
	if bob := m.keyUseOf("bob"); bob.Last == 0 {
		t.Error("the vote that has changed the operators doesn't count")
	}
	if uses := must(State{m}.readKeyUses()); len(uses) != 3 {
		t.Errorf("the old key's record stays: %+v", uses)
	}
}

func TestRestoreKeepsKeyUsesAndCountsItsSigners(t *testing.T) {
	m, operators := foundedWithKeyUses(t)
	m.report(t, ReportCommand{Time: 2000, Session: operators.newSession(t, "carol", halfDay)})
	ofSafe, _, _ := State{m}.Roster()
	_, added := newCouncil(t, "dora")
	ofSafe.Operators = append(ofSafe.Operators, added.Operators...)
	m.Set([]byte(rosterRecord), Encode(ofSafe))

	last := lastNode{m, LogHead{Head: audit.Head{Tree: "2026", Size: 300}}}
	act := BeginEpoch{Number: 2, Tree: "2026", Size: 300, Member: Member{ID: "n4"}, Transport: []byte("key")}
	if outcome, _ := last.restore(t, last.order(t, operators, act, "alice", "bob"), 9000); outcome != account.Done {
		t.Fatal(outcome)
	}

	want := []KeyUse{{Since: 1000, IsNew: true, Last: 9000}, {Since: 1000, IsNew: true, Last: 2000}, {Since: 9000}}
	if diff := cmp.Diff(want, []KeyUse{m.keyUseOf("bob"), m.keyUseOf("carol"), m.keyUseOf("dora")}); diff != "" {
		t.Error(diff)
	}
}

func TestClockCorrectionMovesOnlyWrongKeyUsesBack(t *testing.T) {
	const wrong, right = 900 * dayLength, 10 * dayLength
	m, operators := foundedWithKeyUses(t)
	m.report(t, ReportCommand{Time: dayLength, Session: operators.newSession(t, "alice", dayLength)})
	m.report(t, ReportCommand{Time: wrong, Session: operators.newSession(t, "bob", wrong)})
	m.setClocksBack(t, wrong, right)

	got := []account.Time{m.keyUseOf("alice").Last, m.keyUseOf("bob").Last, m.keyUseOf("carol").Last}
	if diff := cmp.Diff([]account.Time{dayLength, right, 0}, got); diff != "" {
		t.Error(diff)
	}
}
