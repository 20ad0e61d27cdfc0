package machine

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/cluster/account"
)

// splitCluster is the state of a former member, and a copy of it from which the new node n4 goes on.
type splitCluster struct {
	t                *testing.T
	former, restored lastNode
	operators        council
	key              *ecdsa.PrivateKey // of n4
	act              BeginEpoch
	signers          []string
}

func newSplitCluster(t *testing.T) *splitCluster {
	return newSplitClusterAtLevel(t, account.NewestLevel)
}

func newSplitClusterAtLevel(t *testing.T, level uint32) *splitCluster {
	x := &splitCluster{t: t, key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), signers: []string{"alice", "bob"}}
	x.former, x.operators = lostAtLevel(t, level)
	x.restored = lastNode{maps.Clone(x.former.memory), x.former.head}
	x.act = BeginEpoch{
		Number: 2, Tree: "2026", Size: 300, Root: [32]byte{7}, Off: 5, StopsFormer: true, Transport: []byte("key"),
		Member: Member{ID: "n4", IdentityKey: must(x509.MarshalPKIXPublicKey(x.key.Public()))},
	}
	return x
}

// makeNotice is what n4 can make of the act, whether it has committed it or not.
func (x *splitCluster) makeNotice() (*StopNotice, EpochID) {
	order := x.restored.order(x.t, x.operators, x.act, x.signers...)
	id := must(NewEpochID("one", &order))
	return &StopNotice{
		Order: Encode(order), Changes: must(State{x.restored}.RosterChanges()),
		Signature: must(crypto.SignMessage(x.key, rand.Reader, []byte(id.BegunText()), crypto.SHA256)),
	}, id
}

func (x *splitCluster) checkStop(notice *StopNotice) error {
	own := must(State{x.former}.Standing())
	return own.CheckStop("n2", notice)
}

// replaceOperators gives one of the states the operators dora, emil and fred.
func (x *splitCluster) replaceOperators(m lastNode) {
	successors, roster := newCouncil(x.t, "dora", "emil", "fred")
	m.approveAndListEntries(x.t, x.operators, m.propose(x.t, "roster", Command{SetRoster: &SetRoster{Roster: *roster}}))
	maps.Copy(x.operators, successors)
}

func TestNoticeStopsOnlyWithEveryProof(t *testing.T) {
	const unsigned = "nor their successors"
	setEpoch := func(e account.Epoch) func(*splitCluster) {
		return func(x *splitCluster) { x.act.Number, x.former.memory[epochRecord] = 3, Encode(e) }
	}
	for name, c := range map[string]struct {
		change  func(*splitCluster)
		refusal string
	}{
		"own operators": {func(*splitCluster) {}, "<nil>"},
		"their successors": {func(x *splitCluster) {
			x.replaceOperators(x.restored)
			x.signers = []string{"dora", "fred"}
		}, "<nil>"},
		"the next epoch":      {setEpoch(account.Epoch{Number: 2, Gap: 4}), "<nil>"},
		"the same epoch":      {setEpoch(account.Epoch{Number: 3, Gap: 4}), "isn't later"},
		"an older text":       {setEpoch(account.Epoch{Number: 2, Gap: 6}), "isn't later"},
		"no operator":         {func(x *splitCluster) { x.signers = nil }, unsigned},
		"one operator":        {func(x *splitCluster) { x.signers = x.signers[:1] }, unsigned},
		"former operators":    {func(x *splitCluster) { x.replaceOperators(x.former) }, unsigned},
		"a text of 1.8.0":     {func(x *splitCluster) { x.act.StopsFormer = false }, "doesn't say"},
		"another node's word": {func(x *splitCluster) { x.key = newSplitCluster(x.t).key }, "countersigned"},
		"another cluster": {func(x *splitCluster) {
			x.former.memory[clusterRecord] = Encode(Cluster{ID: "two"})
		}, "for this cluster"},
		"strangers' successors": {func(x *splitCluster) {
			x.restored, x.operators = lost(x.t)
			x.replaceOperators(x.restored)
			x.signers = []string{"dora", "fred"}
		}, "checking the change"},
		"a state without operators": {func(x *splitCluster) { delete(x.former.memory, rosterRecord) }, "no operators"},
		"a node that catches up":    {func(x *splitCluster) { delete(x.former.memory, memberPrefix+"n2") }, "as a member"},
		"the last node":             {func(x *splitCluster) { x.act.Member.ID, x.act.Transport = "n2", nil }, "with this node"},
	} {
		t.Run(name, func(t *testing.T) {
			x := newSplitCluster(t)
			c.change(x)
			notice, _ := x.makeNotice()

			if err := x.checkStop(notice); !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("the refusal is %v, want %q", err, c.refusal)
			}
		})
	}
}

func TestRestoredNodeCountersignsOnceAfterTheCommit(t *testing.T) {
	newSplitCluster(t).expectOneCountersignature()
}

// expectOneCountersignature restores the cluster, and checks that its node countersigns then, and only once.
func (x *splitCluster) expectOneCountersignature() {
	t := x.t
	x.replaceOperators(x.restored)
	x.signers = []string{"dora", "emil"}
	notice, _ := x.makeNotice()
	countersign := func(signature []byte, now account.Time, want account.Outcome) {
		t.Helper()
		if got := x.restored.apply(t, Command{Time: now, StopFormer: &StopFormer{signature}}); got != want {
			t.Fatalf("the outcome is %v, want %v", got, want)
		}
	}

	countersign(notice.Signature, 8, account.NotFound)
	x.restored.restore(t, x.restored.order(t, x.operators, x.act, x.signers...), 9)
	countersign([]byte("another"), 10, account.BadSignature)
	if x.checkStop(must(State{x.restored}.Standing()).Notice) == nil {
		t.Error("a restore whose node has never started stops a former member")
	}

	countersign(notice.Signature, 11, account.Done)
	countersign(notice.Signature, 12, account.Exists)
	own := must(State{x.restored}.Standing())
	if err := x.checkStop(own.Notice); err != nil || len(own.Former) != 3 || own.Epoch.Gap != 11 {
		t.Errorf("the former members are %v, the gap ends at %d, and the notice gets: %v", own.Former, own.Epoch.Gap, err)
	}
}

func TestResumeNeedsEnoughOperatorsAndUndoesOneRestore(t *testing.T) {
	x := newSplitCluster(t)
	notice, id := x.makeNotice()
	resume := func(want account.Outcome, names ...string) {
		t.Helper()
		q := &ResumeFormer{Epoch: id}
		for _, name := range names {
			q.Signatures = append(q.Signatures, x.operators.sign(t, name, ActNamespace, id.ResumeText()))
		}
		got := x.former.apply(t, Command{ResumeFormer: q})
		if isUndone := x.checkStop(notice) != nil; got != want || isUndone != (want == account.Done) {
			t.Fatalf("by %v: the outcome is %v, want %v; undone: %t", names, got, want, isUndone)
		}
	}

	resume(account.BadSignature, "alice", "alice")
	resume(account.Done, "alice", "carol")

	x.act.Off += 1000
	if next, _ := x.makeNotice(); x.checkStop(next) != nil {
		t.Error("the next restore doesn't stop the node either")
	}
}

func TestStopHasGoldenTexts(t *testing.T) {
	order := Proposal{ID: "id", Until: dayLength, Act: Command{BeginEpoch: &BeginEpoch{
		Number: 2, Tree: "2026", State: [32]byte{1}, Member: Member{ID: "n4"}, Off: 2000,
		Made: 1000, StopsFormer: true, Overrides: true,
	}}}
	id := must(NewEpochID("one", &order))
	got := strings.Join([]string{must(new(Roster).OrderText("one", &order)), id.BegunText(), id.ResumeText()}, "\n")

	if diff := cmp.Diff(string(must(os.ReadFile("testdata/golden/stop.txt"))), got); diff != "" {
		t.Errorf("the texts changed (-want +got):\n%s", diff)
	}
}
