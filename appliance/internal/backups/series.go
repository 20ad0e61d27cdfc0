package backups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"strongroom.internal/cluster/backup"
)

// Names of backups that a schedule has made. It deletes no others.
const (
	backupPrefix = "strongroom-"
	backupSuffix = ".backup"
)

type storedBackup struct {
	name string
	backup.About
}

// storedBackups are those that schedules have made, the newest one last. A file that is damaged is none.
func storedBackups(ctx context.Context, in store) (all []storedBackup, err error) {
	names, err := in.list(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if !strings.HasPrefix(name, backupPrefix) || !strings.HasSuffix(name, backupSuffix) {
			continue
		}
		a, err := describe(ctx, in, name)
		if errors.Is(err, backup.ErrFormat) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, storedBackup{name, a})
	}
	slices.SortFunc(all, func(a, b storedBackup) int {
		return cmp.Or(a.Made.Compare(b.Made), cmp.Compare(a.Entry, b.Entry))
	})
	return all, nil
}

// series are the indexes of the newest backup and of the earlier ones that have the older part of its log.
func series(all []storedBackup) (indexes []int) {
	var from int64 // where the log of those that were found begins
	for i, b := range slices.Backward(all) {
		switch {
		case indexes == nil:
		case from == 0:
			return indexes
		case b.To != from || b.From == b.To || follows(&all[len(all)-1].About, &b.About) != nil:
			continue
		}
		indexes, from = slices.Insert(indexes, 0, i), b.From
	}
	return indexes
}

// logFrom is the index of the first log entry of the next backup. It is 0, for a whole log, when as many others as are kept need the last
// whole one. So old ones can be deleted at some time.
func logFrom(all []storedBackup, epoch uint32, keep int) int64 {
	needed := series(all)
	if needed == nil || all[needed[0]].From > 0 || len(all)-needed[0] >= keep || all[len(all)-1].Epoch != epoch {
		return 0
	}
	return all[len(all)-1].To
}

// surplus are the backups that the newest ones don't need.
func surplus(all []storedBackup, keep int) (names []string) {
	needed := map[int]bool{}
	for end := len(all); end > max(len(all)-keep, 0); end-- {
		for _, i := range series(all[:end]) {
			needed[i] = true
		}
	}
	for i, b := range all {
		if !needed[i] {
			names = append(names, b.name)
		}
	}
	return names
}
