package machine

import (
	"fmt"
	"slices"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// lastNode is a state at the end of its log, with the node that is left of three.
type lastNode struct {
	memory
	head LogHead
}

func (m lastNode) LogHead() LogHead { return m.head }

func lost(t *testing.T) (lastNode, council) { return lostAtLevel(t, account.NewestLevel) }

func lostAtLevel(t *testing.T, level uint32) (lastNode, council) {
	m, c := foundedAtLevel(t, level)
	for _, id := range []string{"n1", "n2", "n3"} {
		m.Set([]byte(memberPrefix+id), Encode(Member{ID: id, Joined: true, IdentityKey: []byte(id), LogKey: []byte(id)}))
	}
	m.Delete([]byte(memberPrefix)) // without a name
	return lastNode{m, LogHead{Head: audit.Head{Tree: "2026", Size: 300, Root: [32]byte{7}}}}, c
}

// order is a new epoch with one node, signed by some operators.
func (m lastNode) order(t *testing.T, c council, act BeginEpoch, signed ...string) Proposal {
	t.Helper()
	roster, _, err := State{m}.Roster()
	if err != nil {
		t.Fatal(err)
	}
	p := Proposal{ID: idOf("epoch"), Until: dayLength, Act: Command{BeginEpoch: &act}, Roster: roster.Number, Signatures: map[string][]byte{}}
	text, err := roster.OrderText("one", &p)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range signed {
		p.Signatures[name] = c.sign(t, name, ActNamespace, text)
	}
	return p
}

func (m lastNode) restore(t *testing.T, p Proposal, now account.Time) (account.Outcome, Applied) {
	t.Helper()
	cmd := Command{Time: now, Node: p.Act.BeginEpoch.Member.ID, Restore: &Restore{Order: p}}
	applied, err := (&Machine{}).Apply(m, cmd.Encode())
	if err != nil {
		t.Fatal(err)
	}
	var r Result
	if err := Decode(applied.Finish(0), &r); err != nil {
		t.Fatal(err)
	}
	return r.Outcome, applied
}

func epochWith(node, known string) Proposal {
	return Proposal{Act: Command{BeginEpoch: &BeginEpoch{Member: Member{ID: node}, Known: known}}}
}

func TestAnEpochBeginsOnlyAtTheEndOfTheState(t *testing.T) {
	known := audit.CheckpointText("/log/2026", 320, [32]byte{9})
	right := func() BeginEpoch {
		return BeginEpoch{
			Number: 2, Tree: "2026", Size: 300, Root: [32]byte{7}, Off: 5, Known: known,
			Member: Member{ID: "n4", IdentityKey: []byte("new")}, Transport: []byte("key"),
		}
	}
	two := []string{"alice", "carol"}
	for name, x := range map[string]struct {
		change func(*BeginEpoch)
		signed []string
		now    account.Time
		want   account.Outcome
	}{
		"one operator":                           {func(*BeginEpoch) {}, two[:1], 9, account.BadSignature},
		"the log is longer":                      {func(a *BeginEpoch) { a.Size-- }, two, 9, account.Conflict},
		"another log":                            {func(a *BeginEpoch) { a.Root[0]++ }, two, 9, account.Conflict},
		"an old epoch":                           {func(a *BeginEpoch) { a.Number-- }, two, 9, account.Conflict},
		"an id of a member":                      {func(a *BeginEpoch) { a.Member.ID = "n3" }, two, 9, account.Conflict},
		"a stranger's disk":                      {func(a *BeginEpoch) { a.Transport = nil }, two, 9, account.Conflict},
		"too late":                               {func(*BeginEpoch) {}, two, dayLength, account.Ended},
		"from a backup":                          {func(*BeginEpoch) {}, two, 9, account.Done},
		"from a backup that was restored before": {func(a *BeginEpoch) { a.Number++ }, two, 9, account.Done},
		"from the last node": {func(a *BeginEpoch) {
			a.Transport, a.Member = nil, Member{ID: "n2", IdentityKey: []byte("n2"), LogKey: []byte("n2")}
		}, two, 9, account.Done},
	} {
		t.Run(name, func(t *testing.T) {
			m, c := lost(t)
			act := right()
			x.change(&act)
			p := m.order(t, c, act, x.signed...)
			got, applied := m.restore(t, p, x.now)
			if got != x.want {
				t.Fatalf("the outcome is %v, want %v", got, x.want)
			}
			if first := applied.Entries[0]; first.Begins() != (got == account.Done) || (applied.NewTree != nil) != (got == account.Done) {
				t.Errorf("the first entry is %+v", first)
			}
			members, err := State{m}.Members()
			if err != nil {
				t.Fatal(err)
			}
			for _, n := range members {
				if n.Votes() != (got != account.Done || n.ID == act.Member.ID) {
					t.Errorf("%v, and %s votes: %t", got, n.ID, n.Votes())
				}
			}
			if got != account.Done {
				return
			}
			if b, err := applied.Entries[0].Before(); err != nil || b.Size != 300 || b.Known != known || applied.NewTree.Name != fmt.Sprintf("1970-e%d", act.Number) {
				t.Errorf("%s begins after %+v, %v", applied.NewTree.Name, b, err)
			}
			if again, _ := m.restore(t, p, 9); again != account.Conflict {
				t.Errorf("the same signatures begin another epoch: %v", again)
			}
		})
	}
}

func TestANewEpochSaysHowManyEntriesAreLost(t *testing.T) {
	for known, want := range map[string]string{
		"": "not known",
		audit.CheckpointText("a.example/log/2026", 320, [32]byte{9}):  "20 or more",
		audit.CheckpointText("a.example/log/2026", 280, [32]byte{9}):  "0 or more",
		audit.CheckpointText("a.example/log/2025", 9000, [32]byte{9}): "0 or more",
		audit.CheckpointText("a.example/log/2027", 5, [32]byte{9}):    "5 or more",
	} {
		lines, err := (&BeginEpoch{Number: 2, Tree: "2026", Size: 300, Known: known}).textLines(State{})
		if err != nil || !slices.Contains(lines, "lost entries: "+want) {
			t.Errorf("with the checkpoint %q: %q, %v; want %s", known, lines, err, want)
		}
	}
}

func TestAccountsAreReadAsTheyAreInTheEpoch(t *testing.T) {
	m := newState()
	m.enrol(t, "ann", 1)
	m.Set([]byte(epochRecord), Encode(account.Epoch{Number: 2, Gap: dayLength}))
	read := func() *account.State {
		s, err := State{m}.Account("acme", "ann")
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	burnt := read().Credentials[0].Watermark
	if burnt < 2880 { // steps of 30 s in a day
		t.Errorf("codes of the gap work: up to step %d they are spent", burnt)
	}
	cmd := &account.Command{Time: 2 * dayLength, Tenant: "acme", Account: "ann", Salt: make([]byte, account.SaltSize), Node: "n1", Classify: &account.Classify{Class: "child"}}
	applied, err := (&Machine{}).Apply(m, EncodeAccount(cmd))
	if err != nil {
		t.Fatal(err)
	}
	applied.Finish(0)
	if raw, err := account.DecodeState(m[string(accountKey("acme", "ann"))]); err != nil || raw.Epoch != 2 || raw.Credentials[0].Watermark != burnt {
		t.Errorf("the next write keeps %+v, %v", raw, err)
	}
	m.enrol(t, "bob", 1)
	if s, err := (State{m}).Account("acme", "bob"); err != nil || s.Credentials[0].Watermark != -1 {
		t.Errorf("an account of this epoch has lost codes: %+v, %v", s, err)
	}
}

func TestABackupIsRevisedByTheSafe(t *testing.T) {
	m, _ := founded(t)
	m.Set([]byte(wrappingRecord), Encode(Wrapping{Active: 2, Old: []uint32{1}}))
	_, r := newCouncil(t, "alice", "bob", "dora")
	if _, err := (State{m}).Revised(r, []uint32{2, 3}); err == nil {
		t.Error("version 1 is gone, and nobody says so")
	}
	records, err := State{m}.Revised(r, []uint32{1, 2, 3})
	if err != nil {
		t.Fatal(err)
	}
	for key, value := range records {
		m.Set([]byte(key), value)
	}
	if got, _, err := (State{m}).Roster(); err != nil || got.Operator("dora") == nil || got.Operator("carol") != nil {
		t.Errorf("the operators are %v, %v", got, err)
	}
	if w := m.wrapping(t); w.Active != 3 || len(w.Old) != 2 || w.Cursor == nil {
		t.Errorf("the wrapping key is %+v", w)
	}
}

// A member can propose any act. One whose text nobody can write must not stop the nodes.
func TestAnEpochThatHasNoTextIsRefused(t *testing.T) {
	m, _ := founded(t)
	now := account.Time(1000)
	cmd := Command{Time: now, Node: "n2", Propose: &Propose{
		ID: idOf("x"), Until: now + dayLength, By: "alice", Node: "n2",
		Act: Command{BeginEpoch: &BeginEpoch{Number: 2, Known: "no checkpoint"}},
	}}
	if _, err := (&Machine{}).Apply(m, cmd.Encode()); err != nil {
		t.Errorf("it stops the nodes: %v", err)
	}
}

// Operators have replaced the safe of the founding: it may have been stolen. A version from after the backup must not bring it back.
func TestARestoreBringsNoFormerSafeBack(t *testing.T) {
	m, c := founded(t)
	m.Set([]byte(clusterRecord), Encode(Cluster{ID: "one", Safe: []byte("stolen")}))
	safe := m.rotate(t, c, 2)
	records, err := State{m}.Revised(&Roster{}, []uint32{1, 2, 3})
	if err != nil {
		t.Fatal(err)
	}
	m.Set([]byte(wrappingRecord), records[wrappingRecord])
	if got, err := (State{m}).Safe(); err != nil || !Signed(got, "text", signWith(t, safe, "text")) {
		t.Errorf("the safe has the key %q, %v", got, err)
	}
}

// deleteAfterRestore begins the wait for an account's deletion, and restores the cluster. It returns the outcome of the
// deletion when that wait would be over.
func deleteAfterRestore(t *testing.T, level uint32) string {
	m, c := lostAtLevel(t, level)
	m.enrol(t, "ann", 1)
	remove := &account.Command{Time: 2, Tenant: "acme", Account: "ann", Strict: true, Delete: deletionBySupport(level)}
	must(new(Machine).Apply(m, EncodeAccount(remove))).Finish(0)

	act := BeginEpoch{
		Number: 2, Tree: "2026", Size: 300, Root: [32]byte{7}, Off: 5, Member: Member{ID: "n4"}, Transport: []byte("key"),
	}
	m.restore(t, m.order(t, c, act, "alice", "bob"), 9)

	remove.Time = 8 * dayLength
	return must(State{m}.Decide(remove)).Result.Outcome.String()
}

// The owner may have stopped the removal since the backup, and isn't told of a wait that begins again by itself.
func TestARestoreEndsTheRemovalOfAnAccount(t *testing.T) {
	if got := deleteAfterRestore(t, account.NewestLevel); got != account.NotYet.String() {
		t.Error(got)
	}
}
