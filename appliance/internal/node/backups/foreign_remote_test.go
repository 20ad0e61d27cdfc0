package backups

import (
	"context"
	"testing"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/backup"
)

// uniformLog is an endless log in which all entries have the same hash.
type uniformLog tlog.Hash

func (l uniformLog) ReadHashes(indexes []int64) (hashes []tlog.Hash, _ error) {
	for _, index := range indexes {
		hash := tlog.Hash(l)
		level, _ := tlog.SplitStoredHashIndex(index)
		for range level {
			hash = tlog.NodeHash(hash, hash)
		}
		hashes = append(hashes, hash)
	}
	return hashes, nil
}

// serveTile answers as a node that has 1,000 entries, has pruned the first 512, and can't read the next 256.
func (l uniformLog) serveTile(_ context.Context, _, path string) ([]byte, error) {
	switch tile, err := torchwood.ParseTilePath(path); {
	case err != nil:
		return nil, err
	case (tile.N<<tile.H+int64(tile.W))<<(tile.H*tile.L) > 1000:
		return nil, &wire.Problem{Type: "not-found"}
	case tile.L == 0 && tile.N < 2:
		return nil, &wire.Problem{Type: "pruned"}
	case tile.L == 0 && tile.N == 2:
		return nil, &wire.Problem{Type: "unavailable"}
	default:
		return tlog.ReadTileData(tile, l)
	}
}

func TestIsForeignComparesRootsFromTiles(t *testing.T) {
	ours, theirs := uniformLog{1}, uniformLog{2}
	cluster := &wire.Cluster{ID: "one", Recovery: &wire.DisasterRecovery{}}
	backUp := func(log uniformLog, size int64) backup.About {
		root, _ := tlog.TreeHash(size, log)
		toRoot, _ := tlog.TreeHash(size/256*256, log)
		return backup.About{Cluster: "one", Size: size, Root: root[:], ToRoot: toRoot[:]}
	}

	for name, c := range map[string]struct {
		about                backup.About
		isForeign, isUnknown bool
	}{
		"the whole log":             {about: backUp(ours, 1000)},
		"a beginning":               {about: backUp(ours, 901)},
		"a longer log":              {about: backUp(ours, 1001), isForeign: true},
		"another root":              {about: backUp(theirs, 901), isForeign: true},
		"pruned":                    {about: backUp(ours, 300)},
		"pruned, with another root": {about: backUp(theirs, 300), isForeign: true},
		"pruned, made by 1.9":       {about: backup.About{Cluster: "one", Size: 300}},
		"unreadable":                {about: backUp(ours, 600), isUnknown: true},
		"another epoch":             {about: backup.About{Cluster: "one", Epoch: 2, Size: 1001}},
		"another cluster":           {about: backup.About{Cluster: "two", Size: 1001}},
	} {
		got, err := IsForeign(t.Context(), c.about, cluster, ours.serveTile)
		if got != c.isForeign || (err != nil) != c.isUnknown {
			t.Errorf("%s: foreign is %t: %v", name, got, err)
		}
	}
}
