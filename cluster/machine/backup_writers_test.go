package machine

import (
	"testing"

	"strongroom.internal/cluster/account"
)

// hasWriterAfterReport stores a member, and has node n1 report that it writes backups off the nodes.
func hasWriterAfterReport(t *testing.T, level uint32, member Member) bool {
	m, _ := foundedAtLevel(t, level)
	m.storeMember(member)
	m.report(t, ReportCommand{Node: "n1", BackupWriter: &BackupWriter{IsOffNodes: true}})
	return must(State{m}.HasWriterOffNodes())
}

func TestWriterOffNodesCountsOnlyForAMember(t *testing.T) {
	for name, c := range map[string]struct {
		member Member
		want   bool
	}{
		"a member":       {Member{ID: "n1"}, true},
		"a removed node": {Member{ID: "n1", Retired: true}, false},
		"a stranger":     {Member{ID: "n2"}, false},
	} {
		if got := hasWriterAfterReport(t, account.NewestLevel, c.member); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestDrillRemembersWhetherANodeWroteOffTheNodes(t *testing.T) {
	m, _ := founded(t)
	m.Set([]byte(memberPrefix+"n1"), Encode(Member{ID: "n1"}))
	safe, public := m.storeFirstSafe(t)
	backup := BackupReceipt{Basis: must(State{m}.RestoreBasis())}

	for i, isOffNodes := range []bool{true, false} {
		m.report(t, ReportCommand{Node: "n1", BackupWriter: &BackupWriter{IsOffNodes: isOffNodes}})
		drill := &Drill{Number: uint32(i + 1), Safe: public, Backup: backup}
		drill.Signature = signWith(t, safe, drill.Text("one"))
		m.apply(t, Command{Drill: drill})

		if got := must(State{m}.DrillRecord()).HadWriterOffNodes; got != isOffNodes {
			t.Errorf("drill %d remembers %t", drill.Number, got)
		}
	}
}
