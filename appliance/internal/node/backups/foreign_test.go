package backups

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/node"
	"strongroom.internal/tests/rig"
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
	newest := backup.About{Epoch: 2, Size: 600, Root: ours, From: 256, FromRoot: ours, To: 512, ToRoot: ours}
	chain := &Chain{Paths: []string{"newest"}, about: []backup.About{newest}}

	for name, c := range map[string]struct {
		about   backup.About
		isNamed bool
	}{
		"a twin":             {newest, false},
		"a beginning":        {backup.About{Epoch: 2, Size: 300, Root: theirs, To: 256, ToRoot: ours}, false},
		"made by 1.9":        {backup.About{Epoch: 2, Size: 520, Root: theirs, To: 512}, false},
		"an earlier epoch":   {backup.About{Size: 601}, false},
		"a rival's epoch":    {backup.About{Epoch: 3, Size: 10}, true},
		"a longer log":       {backup.About{Epoch: 2, Size: 601}, true},
		"a later tree":       {backup.About{Epoch: 2, Tree: "2028", Size: 1, To: 700}, true},
		"another root":       {backup.About{Epoch: 2, Size: 600, Root: theirs}, true},
		"another last tile":  {backup.About{Epoch: 2, Size: 520, To: 512, ToRoot: theirs}, true},
		"another first tile": {backup.About{Epoch: 2, Size: 300, To: 256, ToRoot: theirs}, true},
	} {
		err := checkOneHistory(chain, []storedBackup{{name, c.about}})
		if got := err != nil && strings.Contains(err.Error(), name); got != c.isNamed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRestoreAsksWhichOfTwoHistories(t *testing.T) {
	c := &config.Backup{To: t.TempDir()}
	in, err := openStore(c, c.To)
	rig.Check(t, err)
	for day, size := range []int64{200, 100} { // the disks were rolled back after the first day
		var file bytes.Buffer
		about := backup.About{Size: size, Entry: uint64(day), State: make([]byte, 32), Root: make([]byte, 32)}
		w, err := backup.Create(&file, about, func([]byte) ([]byte, error) { return make([]byte, 32), nil })
		rig.Check(t, err)
		rig.Check(t, w.Close())
		_, err = in.put(t.Context(), nameOfDay(day), &file)
		rig.Check(t, err)
	}

	newest, err := Find(t.Context(), c, []string{c.To})
	rig.Check(t, err)
	if err := newest.CheckHistoryIsChosen(); err == nil || !strings.Contains(err.Error(), nameOfDay(0).String()) {
		t.Errorf("with the folder alone: %v", err)
	}

	for day, size := range []int64{200, 100} {
		chosen, err := Find(t.Context(), c, []string{c.To, nameOfDay(day).String()})
		rig.Check(t, err)
		if err := chosen.CheckHistoryIsChosen(); err != nil || chosen.Newest().Size != size {
			t.Errorf("naming the backup of day %d gives one of %d entries: %v", day, chosen.Newest().Size, err)
		}
	}
}

func TestRestoreTakesTheLatestOfBackupsThatNodesHaveMadeTogether(t *testing.T) {
	made := time.Date(2028, 2, 9, 4, 1, 56, 0, time.UTC)
	first := storedBackup{scheduledName{made: made, maker: "n1"}.String(), backup.About{Made: made, Entry: 540, Size: 267}}

	for name, c := range map[string]struct {
		maker      string
		later      time.Duration
		isTogether bool
	}{
		"another node that has waited": {"n2", 15 * time.Second, true},
		"the same node":                {"n1", 15 * time.Second, false},
		"another node, an hour later":  {"n2", time.Hour, false},
	} {
		about := backup.About{Made: made.Add(c.later), Entry: 536, Size: 265}
		all := moveLatestStateLast([]storedBackup{first, {scheduledName{made: about.Made, maker: c.maker}.String(), about}})

		err := checkOneHistory(&Chain{Paths: []string{all[1].name}, about: []backup.About{all[1].About}}, all)
		if (all[1].name == first.name) != c.isTogether || (err == nil) != c.isTogether {
			t.Errorf("%s: the newest is %s: %v", name, all[1].name, err)
		}
	}
}
