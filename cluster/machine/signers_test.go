package machine

import (
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

func TestHandoverWaitsForTheOldMajority(t *testing.T) {
	all := replicas(t, 100)
	state := all[0]
	for _, r := range all {
		r.memory = state.memory
	}
	changeAll(all, "n3", func(m *Member) { m.Joined = false })
	change := func(c Command) {
		applied, err := (&Machine{}).Apply(state, c.Encode())
		if err != nil {
			t.Fatal(err)
		}
		applied.Finish(0)
	}
	sign := func(size int64, signers ...*replica) {
		state.grow(size)
		applyAll(t, all[:1], LogCommand{Time: account.Time(size) * intentTimeout, Intend: &Intend{}})
		for _, r := range signers {
			applyAll(t, all[:1], r.sign(t))
		}
	}
	expectSizes := func(why, want string) {
		t.Helper()
		handovers, err := State{state}.Handovers()
		sizes := make([]int64, len(handovers))
		for i, h := range handovers {
			if h.Checkpoint != nil {
				sizes[i] = h.Checkpoint.Size
			}
		}
		if err != nil || fmt.Sprint(sizes) != want {
			t.Errorf("%s: the checkpoints have the sizes %v, want %s; %v", why, sizes, want, err)
		}
	}
	change(Command{Join: &Join{ID: "n3"}})
	change(Command{Join: &Join{ID: "n3"}})
	sign(100, all...)
	expectSizes("a checkpoint from before the change", "[0]")
	sign(110, all[0], all[2])
	expectSizes("a majority of only the new nodes", "[0]")
	sign(120, all[2], all[0], all[1])
	sign(130, all...)
	expectSizes("a late signature", "[120]")
	change(Command{Retire: &Retire{ID: "n1"}})
	sign(140, all[0], all[1])
	expectSizes("the removed node signs", "[120 0]")
	sign(150, all[1], all[2])
	expectSizes("the others sign", "[120 150]")
	change(Command{Retire: &Retire{ID: "n2"}})
	sign(160, all[2])
	expectSizes("one of two is no majority", "[]")
}

// removeSigner removes a node that signs the log, and says whether the log and the state record the change of signers.
func removeSigner(t *testing.T, level uint32) string {
	m := replicas(t, 100)[0].memory
	m.setLevel(level)
	detail := m.applyAndListDetails(t, Command{Retire: &Retire{ID: "n3"}})[audit.OpChangeSigners]
	isLogged := strings.HasPrefix(detail, "removed d.test/node/n3+")
	return fmt.Sprintf("logged %t, stored %t", isLogged, m[handoversRecord] != nil)
}

func TestSignerChangeIsLogged(t *testing.T) {
	if got := removeSigner(t, account.NewestLevel); got != "logged true, stored true" {
		t.Error(got)
	}
}

func TestSignerChangeOfAFirstNodeNamesWhoCreatedTheCluster(t *testing.T) {
	all := replicas(t, 100)
	changeAll(all, "n3", func(m *Member) { m.Joined = false })
	m, creation := all[0].memory, &CreateCluster{Nodes: []ApproveNode{{Member: Member{ID: "n3"}}}}
	m.Set([]byte(orderPrefix+creation.orderName(0)), Encode(Proposal{Act: Command{CreateCluster: creation}, Yes: []string{"alice", "bob"}}))
	if detail := m.applyAndListDetails(t, Command{Join: &Join{ID: "n3"}})[audit.OpChangeSigners]; !strings.HasSuffix(detail, "approved by alice bob") {
		t.Errorf("the detail is %q", detail)
	}
}

func TestSignerChangeGolden(t *testing.T) {
	got := audit.SignerChange{Key: "c", Before: audit.HashSigners([]string{"b", "a"})}.Detail()
	// printf 'a\nb\n' | sha256sum
	if want := "added c, signers before sha256 911169ddaaf146aff539f58c26c489af3b892dff0fe283c1c264c65ae5aa59a2"; got != want {
		t.Errorf("\n got %q\nwant %q", got, want)
	}
}
