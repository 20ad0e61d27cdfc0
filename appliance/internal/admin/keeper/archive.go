package keeper

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/archive"
	"strongroom.internal/cluster/machine"
)

// InspectArchive verifies all rows of an SQL archive, and returns what it has.
func (k *Keeper) InspectArchive(ctx context.Context, db *pgx.Conn, policy *audit.Policy) (*Holdings, error) {
	log, err := k.Cluster.GetLog(ctx) // first, so that it has no deletion that is newer than the rows
	if err != nil {
		return nil, err
	}
	found, err := archive.Inspect(ctx, db, policy)
	if _, isFault := errors.AsType[*archive.Fault](err); isFault {
		k.Say("checking the archive again, because rows can seem to be missing while the archiver runs")
		found, err = archive.Inspect(ctx, db, policy)
	}
	if err != nil {
		return nil, err
	}

	oldest, end := found.Trees[0], found.Coverage.LastEntry().Index+1
	h := &Holdings{spans: []span{{oldest.First + oldest.Start, end}}, unbroken: found.Coverage.UnbrokenFrom()}
	for _, live := range log.Trees {
		if beginning := live.First + live.Minimum; live.Minimum > 0 && end < beginning {
			return nil, fmt.Errorf("the archive lacks the entries %d to %d, and the nodes have deleted them: "+
				"restore the database from a newer backup, or begin a new archive", end, beginning-1)
		}
	}

	for _, t := range found.Trees {
		for _, live := range log.Trees {
			if isCutByRestore := live.Origin == t.Origin && live.Closed && live.Signed < t.Size; !isCutByRestore {
				continue
			}
			if t.Extent, err = archive.ArchivedUpTo(ctx, db, t.Origin, ProvableSize(live)); err != nil {
				return nil, err
			}
		}
		h.Copies = append(h.Copies, machine.LogCopy{Tree: t.Tree, From: t.Start, Size: t.Size, Root: t.Root})
	}

	h.storage, err = archive.Identify(ctx, db)
	return h, err
}
