package machine

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/cluster/account"
)

func pairedNodes(ids ...string) (nodes []ApproveNode) {
	for _, id := range ids {
		nodes = append(nodes, ApproveNode{
			Member:    Member{ID: id, ClusterAddr: id + ":1", APIAddr: id + ":2", IdentityKey: []byte(id), Serial: id, Module: "tpm IFX"},
			Transport: []byte("to " + id), Labels: &ModuleLabels{Kind: KindHardware, Proof: ProofReported},
		})
	}
	return nodes
}

// orderedFound returns the first command of a cluster of three nodes.
func orderedFound(t *testing.T, signers ...string) *Found {
	c, roster := newCouncil(t, "alice", "bob", "carol")
	create := &CreateCluster{TrustDomain: "bank", Roster: *roster, Safe: []byte("safe"), SafeKind: KindSoftware, Nodes: pairedNodes("n1", "n2", "n3")}
	order := &Proposal{ID: idOf("create"), Act: Command{CreateCluster: create}, Signatures: map[string][]byte{}}
	text, err := roster.OrderText("one", order)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range signers {
		order.Signatures[name] = c.sign(t, name, ActNamespace, text)
	}
	return &Found{
		Cluster: Cluster{ID: "one", TrustDomain: "bank", Safe: create.Safe}, Member: create.Nodes[0].FirstMember(), Roster: roster,
		Level: &Level{Number: account.NewestLevel}, Order: order, SafeLabel: create.SafeLabel(),
	}
}

func TestFoundTakesOnlyWhatOperatorsHaveSigned(t *testing.T) {
	_, others := newCouncil(t, "alice", "bob", "mallory")
	for name, lie := range map[string]func(*Found){
		"one signature":         func(f *Found) { delete(f.Order.Signatures, "bob") },
		"other operators":       func(f *Found) { f.Roster = others },
		"no operators":          func(f *Found) { f.Roster = nil },
		"another cluster":       func(f *Found) { f.Cluster.ID = "two" },
		"another trust domain":  func(f *Found) { f.Cluster.TrustDomain = "other" },
		"another safe":          func(f *Found) { f.Cluster.Safe = []byte("own") },
		"a better kind of safe": func(f *Found) { f.SafeLabel = &SafeLabel{Kind: KindHardware} },
		"another first node":    func(f *Found) { f.Member.LogKey = []byte("own") },
		"another node's key":    func(f *Found) { f.Order.Act.CreateCluster.Nodes[1].Member.LogKey = []byte("own") },
		"one more node":         func(f *Found) { f.Order.Act.CreateCluster.Nodes = pairedNodes("n1", "n2", "n3", "n4") },
	} {
		f, m := orderedFound(t, "alice", "bob"), memory{}
		lie(f)
		if got := m.apply(t, Command{Found: f}); got != account.BadSignature || m[clusterRecord] != nil {
			t.Errorf("%s: %v", name, got)
		}
	}

	f, m := orderedFound(t, "alice", "carol"), memory{}
	f.Order.Yes = []string{"bob"} // no signature covers it
	command := Command{Found: f}
	if err := (&Machine{}).Check(command.Encode(), "", 0); err != nil {
		t.Fatal(err)
	}
	if got := m.apply(t, command); got != account.Done {
		t.Fatal(got)
	}
	members, err := State{m}.Members()
	if err != nil || len(members) != 3 || !members[0].Votes() || members[1].Votes() || members[2].Labels == nil {
		t.Errorf("the members are %+v, %v", members, err)
	}
	if p, _, err := (State{m}).Proposal(f.Order.ID); err != nil || !slices.Equal(p.Yes, []string{"alice", "carol"}) || p.Open(0) {
		t.Errorf("the proposal is %+v, %v", p, err)
	}
}

func TestFirstNodesAreNewAndDistinct(t *testing.T) {
	for name, change := range map[string]func(*CreateCluster){
		"no node":            func(q *CreateCluster) { q.Nodes = nil },
		"eight nodes":        func(q *CreateCluster) { q.Nodes = pairedNodes(strings.Split("abcdefgh", "")...) },
		"an id twice":        func(q *CreateCluster) { q.Nodes[1].Member.ID = "n1" },
		"a key twice":        func(q *CreateCluster) { q.Nodes[1].Member.IdentityKey = []byte("n1") },
		"a TPM twice":        func(q *CreateCluster) { q.Nodes[1].Member.Serial = "n1" },
		"the safe's key":     func(q *CreateCluster) { q.Safe = []byte("n2") },
		"the safe's TPM":     func(q *CreateCluster) { q.SafeSerial = "n2" },
		"a node that voted":  func(q *CreateCluster) { q.Nodes[1].Member.Joined = true },
		"a safe of no kind":  func(q *CreateCluster) { q.SafeKind = "" },
		"names that it adds": func(q *CreateCluster) { q.Nodes[1].Member.Names = []string{"n1"} },
	} {
		f := orderedFound(t)
		change(f.Order.Act.CreateCluster)
		if err := (&Machine{}).Check((&Command{Found: f}).Encode(), "", 0); err == nil {
			t.Errorf("%s is taken", name)
		}
	}
}

func TestRunningClusterIsNotCreatedAgain(t *testing.T) {
	m, c := founded(t)
	p := m.propose(t, "again", orderedFound(t).Order.Act)
	m.approve(t, c, "alice", p)
	if got := m.approve(t, c, "bob", p); got != account.Exists {
		t.Errorf("the outcome is %v", got)
	}
}

func TestEpochBeginsWithSeveralNewNodes(t *testing.T) {
	for ids, want := range map[string]account.Outcome{"m1 m2 m3": account.Done, "m1 n2": account.Conflict} {
		m, c := lost(t)
		nodes := pairedNodes(strings.Fields(ids)...)
		act := BeginEpoch{Number: 2, Tree: "2026", Size: 300, Root: [32]byte{7}, Member: nodes[0].Member, Transport: nodes[0].Transport, Nodes: nodes}
		if got, _ := m.restore(t, m.order(t, c, act, "alice", "bob"), 9); got != want {
			t.Errorf("%s: %v, want %v", ids, got, want)
		}
		if holders, err := (State{m}).KeyHolders(); err != nil || len(holders) != 3 || (holders[2].ID == "m3") != (want == account.Done) {
			t.Errorf("%s: the members are %+v, %v", ids, holders, err)
		}
		act.Member.LogKey = []byte("unsigned")
		if act.check("") == nil {
			t.Error("the epoch can begin with a node that the text doesn't show")
		}
	}
}

func TestTextsWithFirstNodesNeverChange(t *testing.T) {
	operator, err := ParseOperator("alice", "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA")
	if err != nil {
		t.Fatal(err)
	}
	roster, nodes := Roster{Operators: []Operator{operator}, Approvals: 1}, pairedNodes("n1", "n2")
	got := ""
	for _, act := range []Command{
		{CreateCluster: &CreateCluster{TrustDomain: "bank", Roster: roster, SafeModule: "tpm IBM SW", SafeKind: KindSoftware, SafeSerial: "7", Nodes: nodes}},
		{CreateCluster: &CreateCluster{TrustDomain: "bank", Roster: roster, SafeModule: "pkcs11 a\nb", SafeKind: KindHardware, Nodes: nodes[:1]}},
		{BeginEpoch: &BeginEpoch{Number: 2, State: [32]byte{1}, Member: nodes[0].Member, Transport: nodes[0].Transport, Nodes: nodes}},
	} {
		text, err := roster.OrderText("one", &Proposal{ID: "id", Until: dayLength, Act: act})
		if err != nil {
			t.Fatal(err)
		}
		got += text + "\n"
	}
	want, err := os.ReadFile("testdata/golden/first-nodes.txt")
	if diff := cmp.Diff(string(want), got); err != nil || diff != "" {
		t.Errorf("the texts changed: %v (-want +got):\n%s", err, diff)
	}
}
