package backups

import (
	"testing"

	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/node"
)

func TestBackupsOfAnotherHistoryAreForeign(t *testing.T) {
	ours, theirs := [32]byte{1}, [32]byte{2}
	findRoot := func(tree string, size int64) ([32]byte, error) {
		switch {
		case tree != "2027-e2" || size > 1000:
			return [32]byte{}, node.ErrNotFound
		case size == 300:
			return [32]byte{}, node.ErrPruned
		case size == 700:
			return [32]byte{}, node.ErrUnavailable
		}
		return ours, nil
	}
	inEpoch := func(size int64, root [32]byte) backup.About {
		return backup.About{Epoch: 2, Tree: "2027-e2", Size: size, Root: root[:], ToRoot: root[:]}
	}

	var all []storedBackup
	for _, c := range []struct {
		name      string
		about     backup.About
		isForeign bool
	}{
		{"given up by the restore", backup.About{Tree: "2027"}, false},
		{"the same root", inEpoch(900, ours), false},
		{"another root", inEpoch(900, theirs), true},
		{"a longer log", inEpoch(1001, ours), true},
		{"pruned since", inEpoch(300, ours), false},
		{"pruned since, with another root", inEpoch(300, theirs), true},
		{"not fetched yet", inEpoch(700, ours), false},
		{"a later epoch", backup.About{Epoch: 3, Tree: "2027-e3"}, true},
		{"an earlier epoch that goes on", backup.About{Tree: "2027"}, true},
	} {
		all = append(all, storedBackup{c.name, c.about})
		_, foreign := splitByHistory(all, 2, findRoot)
		if got := len(foreign) > 0 && foreign[len(foreign)-1].name == c.name; got != c.isForeign {
			t.Errorf("%s: foreign is %t", c.name, got)
		}
	}
}
