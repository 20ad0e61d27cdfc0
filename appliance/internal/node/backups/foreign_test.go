package backups

import (
	"strings"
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

func TestChainNamesOlderFilesOfAnotherHistory(t *testing.T) {
	ours, theirs := []byte{1}, []byte{2}
	newest := backup.About{Size: 600, Root: ours, From: 256, FromRoot: ours, To: 512, ToRoot: ours}
	chain := &Chain{Paths: []string{"newest"}, about: []backup.About{newest}}

	for name, c := range map[string]struct {
		about   backup.About
		isNamed bool
	}{
		"a twin":             {newest, false},
		"a beginning":        {backup.About{Size: 300, Root: theirs, To: 256, ToRoot: ours}, false},
		"made by 1.9":        {backup.About{Size: 520, Root: theirs, To: 512}, false},
		"another epoch":      {backup.About{Epoch: 2, Size: 601}, false},
		"a longer log":       {backup.About{Size: 601}, true},
		"a later tree":       {backup.About{Tree: "2028", Size: 1, To: 700}, true},
		"another root":       {backup.About{Size: 600, Root: theirs}, true},
		"another last tile":  {backup.About{Size: 520, To: 512, ToRoot: theirs}, true},
		"another first tile": {backup.About{Size: 300, To: 256, ToRoot: theirs}, true},
	} {
		err := checkOneHistory(chain, []storedBackup{{name, c.about}})
		if got := err != nil && strings.Contains(err.Error(), name); got != c.isNamed {
			t.Errorf("%s: %v", name, err)
		}
	}
}
