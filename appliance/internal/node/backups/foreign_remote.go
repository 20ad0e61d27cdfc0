package backups

import (
	"context"
	"errors"
	"fmt"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/node"
)

// LogReader is client.Client.LogResource.
type LogReader func(ctx context.Context, tree, path string) ([]byte, error)

// IsForeign reports whether a backup has log entries that a running cluster lacks. It judges only backups of that
// cluster's present epoch, because a restore gives up entries on purpose.
func IsForeign(ctx context.Context, a backup.About, cluster *wire.Cluster, read LogReader) (bool, error) {
	if a.Cluster != cluster.ID || cluster.Recovery == nil || a.Epoch != cluster.Recovery.Epoch {
		return false, nil
	}

	var unanswered error
	isForeign := hasOtherLog(a, func(tree string, size int64) ([32]byte, error) {
		root, err := read.fetchRoot(ctx, tree, size)
		switch problem, isProblem := errors.AsType[*wire.Problem](err); {
		case isProblem && problem.Named("not-found"):
			err = node.ErrNotFound
		case isProblem && problem.Named("pruned"):
			err = node.ErrPruned
		case err != nil:
			unanswered = fmt.Errorf("comparing the backup's audit log with the cluster's: %w", err)
		}
		return root, err
	})
	return isForeign, unanswered
}

// fetchRoot computes the root that a tree had at a size. Nodes serve tiles before a checkpoint signs them, and catch up
// with the leader before they say that one doesn't exist.
func (read LogReader) fetchRoot(ctx context.Context, tree string, size int64) (tlog.Hash, error) {
	return tlog.TreeHash(size, tlog.HashReaderFunc(func(indexes []int64) ([]tlog.Hash, error) {
		hashes := make([]tlog.Hash, len(indexes))
		for i, index := range indexes {
			tile := tlog.TileForIndex(torchwood.TileHeight, index)
			data, err := read(ctx, tree, torchwood.TilePath(tile))
			if err != nil {
				return nil, err
			}
			if hashes[i], err = tlog.HashFromTile(tile, data, index); err != nil {
				return nil, err
			}
		}
		return hashes, nil
	}))
}
