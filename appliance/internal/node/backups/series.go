package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/node"
)

// Names of backups that a schedule has made. It deletes no others.
const (
	backupPrefix = "strongroom-"
	backupSuffix = ".backup"
)

func isScheduledName(name string) bool {
	return strings.HasPrefix(name, backupPrefix) && strings.HasSuffix(name, backupSuffix)
}

// scheduledName is the name that a schedule gives to a backup.
type scheduledName struct {
	made  time.Time
	maker string // the node's id
}

const nameTimeLayout = "20060102T150405Z"

func (n scheduledName) String() string {
	return backupPrefix + n.made.UTC().Format(nameTimeLayout) + "-" + n.maker + backupSuffix
}

// partName is the name of the maker's unfinished backup in a folder. Releases up to 1.10 use it in buckets too.
func (n scheduledName) partName() string { return "." + n.maker + ".part" }

// hasSameMaker reports whether another name is that of a backup by the same node.
func (n scheduledName) hasSameMaker(other string) bool {
	return isScheduledName(other) && readMaker(other) == n.maker
}

// readMaker returns the id of the node in a scheduled backup's name.
func readMaker(name string) string {
	_, rest, _ := strings.Cut(strings.TrimPrefix(name, backupPrefix), "-")
	return strings.TrimSuffix(rest, backupSuffix)
}

type storedBackup struct {
	name string
	backup.About
}

// unreadableFile has the name of a backup, and can't be read: it is damaged, forbidden, or in cold storage.
type unreadableFile struct {
	name string
	err  error
}

// listBackupNames returns the set of names that a schedule may have given. It is empty after an error.
func listBackupNames(ctx context.Context, in store) (map[string]bool, error) {
	all, err := in.list(ctx)
	names := map[string]bool{}
	for _, name := range all {
		if err == nil && isScheduledName(name) {
			names[name] = true
		}
	}
	return names, err
}

// scanStore reads the descriptions of the backups that schedules have made. Both lists have the newest one last.
func scanStore(ctx context.Context, in store) (all []storedBackup, unread []unreadableFile, err error) {
	names, err := listBackupNames(ctx, in)
	if err != nil {
		return nil, nil, err
	}
	return readDescriptions(ctx, in, names)
}

// readDescriptions is scanStore for the names that listBackupNames has returned.
func readDescriptions(
	ctx context.Context, in store, names map[string]bool,
) (all []storedBackup, unread []unreadableFile, err error) {
	for _, name := range slices.Sorted(maps.Keys(names)) {
		switch a, err := readDescription(ctx, in, name); {
		case err == nil:
			all = append(all, storedBackup{name, a})
		case ctx.Err() != nil:
			return nil, nil, ctx.Err()
		case errors.Is(err, ErrFolderStalled):
			return nil, nil, fmt.Errorf("reading %s: %w", name, err)
		case !isNotExist(err): // otherwise another node has just deleted it
			unread = append(unread, unreadableFile{name, err})
		}
	}
	return sortByAge(all), unread, nil
}

// sortByAge returns the backups with the newest one last.
func sortByAge(all []storedBackup) []storedBackup {
	made := map[string]time.Time{}
	for _, b := range all {
		made[b.name] = b.correctedDate(all)
	}
	return slices.SortedFunc(slices.Values(all), func(a, b storedBackup) int {
		return cmp.Or(made[a.name].Compare(made[b.name]), cmp.Compare(a.Entry, b.Entry))
	})
}

// correctedDate returns when a backup was made, at the latest. If the clocks were ahead then, its own date would make
// it seem newer than the backups after their correction.
func (b storedBackup) correctedDate(all []storedBackup) time.Time {
	made := b.Made
	for _, other := range all {
		isLater := other.ClockCorrections > b.ClockCorrections && other.Entry > b.Entry
		if isLater && other.Cluster == b.Cluster && other.Epoch == b.Epoch && other.Made.Before(made) {
			made = other.Made
		}
	}
	return made
}

// listBackupsForRestore is scanStore for a restore. It fails if a file can't be read that may be the newest backup, or a part
// of its series. Otherwise a passing fault would bring back an older state. A file that is damaged is no backup.
// damaged names such a file if it is the newest one.
func listBackupsForRestore(ctx context.Context, in store, cluster string) (_ []storedBackup, damaged string, _ error) {
	all, unread, err := scanStore(ctx, in)
	if slices.ContainsFunc(all, func(b storedBackup) bool { return b.Cluster == cluster }) {
		all = slices.DeleteFunc(all, func(b storedBackup) bool { return b.Cluster != cluster })
	}
	if len(unread) > 0 && (len(all) == 0 || unread[len(unread)-1].name > all[len(all)-1].name) {
		damaged = unread[len(unread)-1].name
	}

	unread = slices.DeleteFunc(unread, func(f unreadableFile) bool { return errors.Is(f.err, backup.ErrFormat) })
	if err != nil || len(unread) == 0 {
		return all, damaged, err
	}
	last := unread[len(unread)-1]
	if len(all) == 0 || last.name > all[len(all)-1].name || all[newestSeriesIndexes(all)[0]].From > 0 {
		return nil, "", fmt.Errorf("%w. The newest backup may need this file: make it readable, and run the command again. To use an "+
			"earlier backup, copy the files up to that one into a folder, and name the folder", last.err)
	}
	return all, damaged, nil
}

// simultaneousWithin is how far apart the dates of backups can be that nodes have begun together. A backup is dated when
// its state has been signed, and one node can wait longer for that than the others.
const simultaneousWithin = time.Minute

// moveLatestStateLast makes the backup with the latest state the newest one, among those that different nodes have
// made together with the last file. Otherwise, they would look like the history before a rollback.
func moveLatestStateLast(all []storedBackup) []storedBackup {
	last, latest := all[len(all)-1], len(all)-1
	for i, b := range all {
		isOfSameLog := b.Cluster == last.Cluster && b.Epoch == last.Epoch && !b.hasOtherRoot(last.About)
		isSimultaneous := last.Made.Sub(b.Made).Abs() < simultaneousWithin && readMaker(b.name) != readMaker(last.name)
		if isOfSameLog && isSimultaneous && b.Entry > all[latest].Entry {
			latest = i
		}
	}
	return slices.Concat(all[:latest], all[latest+1:], all[latest:latest+1])
}

// newestSeriesIndexes returns the indexes of the newest backup and of the earlier ones that have the older part of its log.
func newestSeriesIndexes(all []storedBackup) (indexes []int) {
	var from int64 // where the log of those that were found begins
	for i, b := range slices.Backward(all) {
		switch {
		case indexes == nil:
		case from == 0:
			return indexes
		case b.To != from || b.From == b.To || checkFollows(&all[indexes[0]].About, &b.About) != nil:
			continue
		}
		indexes, from = slices.Insert(indexes, 0, i), b.From
	}
	return indexes
}

// hasSameBasis says whether two backups have the same epoch, keys, operators and root.
func hasSameBasis(a, b backup.About) bool {
	return a.Cluster == b.Cluster && node.BasisOfBackup(a).NameChange(node.BasisOfBackup(b)) == ""
}

// hasOtherVoters reports whether nodes have joined or left since a backup. A node can verify only what it has signed.
func hasOtherVoters(b, present backup.About) bool {
	return b.Voters != nil && !slices.Equal(b.Voters, present.Voters)
}

// findNewestRestorable returns the newest backup of the present epoch that can be restored without a retired version of
// the wrapping key. A new one is due if its series has a gap, or if it is older than the period, or than the present
// keys, operators, root or voters.
func findNewestRestorable(all []storedBackup, present backup.About, period time.Time) (newest backup.About, due bool) {
	for i, b := range slices.Backward(all) {
		if b.Epoch != present.Epoch || !b.Lasts(present.Keys) {
			continue
		}
		if first := all[newestSeriesIndexes(all[:i+1])[0]]; first.From == 0 && first.Lasts(present.Keys) {
			isOutdated := !hasSameBasis(first.About, present) || hasOtherVoters(b.About, present)
			return b.About, b.Made.Before(period) || isOutdated
		}
		if b.From > 0 && b.IsSelfContained() {
			return b.About, true
		}
	}
	return newest, true
}

// nextLogStart is the index of the first log entry of the next backup. It is 0, for a whole log, when as many others as are kept need
// the last whole one. So old ones can be deleted at some time. A new epoch and new keys begin with a whole log too.
func nextLogStart(all []storedBackup, present backup.About, keep int) int64 {
	needed := newestSeriesIndexes(all)
	if needed == nil || all[needed[0]].From > 0 || len(all)-needed[0] >= keep || !hasSameBasis(all[needed[0]].About, present) {
		return 0
	}
	return all[len(all)-1].To
}

// listRetainedIndexes returns the indexes of the newest backups, and of the last one in each of the newest periods.
// So extra backups, after a change of keys or by several nodes at once, don't displace those of earlier days.
func listRetainedIndexes(all []storedBackup, keep int, every time.Duration) (indexes []int) {
	periods := map[time.Time]bool{}
	for i, b := range slices.Backward(all) {
		period := b.Made.UTC().Truncate(every)
		if len(indexes) < keep || len(periods) < keep && !periods[period] {
			indexes, periods[period] = append(indexes, i), true
		}
	}
	return indexes
}

// namesToDelete returns the backups that the retained ones don't need. If a series has a gap, a file may be unreadable
// only for now. Then all before the gap stay.
func namesToDelete(all []storedBackup, keep int, every time.Duration) (names []string) {
	needed, gap := map[int]bool{}, 0
	for _, retained := range listRetainedIndexes(all, keep, every) {
		indexes := newestSeriesIndexes(all[:retained+1])
		for _, i := range indexes {
			needed[i] = true
		}
		if all[indexes[0]].From > 0 {
			gap = max(gap, indexes[0])
		}
	}
	for i, b := range all {
		if !needed[i] && i >= gap {
			names = append(names, b.name)
		}
	}
	return names
}
