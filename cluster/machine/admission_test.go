package machine

import (
	"testing"

	"strongroom.internal/cluster/account"
)

// A node that was away believes what operators have signed, also those who came after the operators that it knows.
func TestAnAdmissionIsSignedByOperators(t *testing.T) {
	m, c := founded(t)
	away := m.apart()
	machine := &Machine{}
	join := func(c council, id string) []byte {
		t.Helper()
		member := Member{ID: id, IdentityKey: []byte("key of " + id)}
		p := m.propose(t, id, Command{ApproveNode: &ApproveNode{Member: member, Until: dayLength}})
		for name := range c {
			m.approve(t, c, name, p)
		}
		member.Joined = true
		m.Set([]byte(memberPrefix+id), Encode(member))
		admission, err := machine.Admission(m, id)
		if err != nil || admission == nil {
			t.Fatalf("the admission of %s: %x, %v", id, admission, err)
		}
		return admission
	}
	admitted := func(node string, admission []byte) string {
		key, _ := machine.Admitted(away, node, admission)
		return string(key)
	}
	first := join(c, "n2")
	next, roster := newCouncil(t, "alice", "dora", "emil")
	change := m.propose(t, "change", Command{SetRoster: &SetRoster{Roster: *roster}})
	m.approve(t, c, "alice", change)
	if got := m.approve(t, c, "bob", change); got != account.Done {
		t.Fatal(got)
	}
	second := join(next, "n3")
	if got := admitted("n2", first); got != "key of n2" {
		t.Errorf("%q was let in", got)
	}
	if got := admitted("n3", second); got != "key of n3" {
		t.Errorf("after a change of the operators, %q was let in", got)
	}
	var orders []Proposal
	if err := Decode(second, &orders); err != nil {
		t.Fatal(err)
	}
	for name, bad := range map[string][]byte{"nothing": nil, "that of another node": first, "without the change": Encode(orders[1:])} {
		if admitted("n3", bad) != "" {
			t.Errorf("%s lets n3 in", name)
		}
	}
	away.Set([]byte(memberPrefix+"n2"), Encode(Member{ID: "n2", Retired: true}))
	if admitted("n2", first) != "" {
		t.Error("a node that was removed is let in")
	}
}
