package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/node"
)

// A foreign backup has this cluster's id, but another history. Either the nodes' disks were rolled back after it was
// made, or a rival has made it: a second cluster that was restored from this one. It may be the only copy of that
// history, so a schedule never deletes it, and never builds on it.

// errLogIsBehind says that a node can't tell yet whether backups are foreign.
var errLogIsBehind = errors.New("this node can't confirm that its log is up to date")

// separateForeign moves the foreign backups from s.known to s.foreign.
func (s *Schedule) separateForeign(ctx context.Context, present backup.About) error {
	// The files were listed before this. So the log then has all that another member has put into one.
	if err := s.Node.Sync(ctx); err != nil {
		s.keepKnownForeignApart()
		return fmt.Errorf("%w: %w", errLogIsBehind, err)
	}

	s.known, s.foreign = splitByHistory(s.known, present.Epoch, s.Node.LogRoot)
	s.hasCompared = true
	if len(s.foreign) == 0 {
		s.hasSupersededForeign = false
	} else {
		s.Log.Error(s.describeForeign())
	}
	return nil
}

// keepKnownForeignApart is separateForeign for a node that can't rely on its log. It goes by the last comparison.
func (s *Schedule) keepKnownForeignApart() {
	all, foreign := s.known, s.foreign
	s.known, s.foreign = nil, nil

	for _, b := range all {
		if slices.ContainsFunc(foreign, func(f storedBackup) bool { return f.name == b.name }) {
			s.foreign = append(s.foreign, b)
		} else {
			s.known = append(s.known, b)
		}
	}
}

// rootFinder is node.Node.LogRoot.
type rootFinder func(tree string, size int64) ([32]byte, error)

// splitByHistory sorts backups, the oldest first, into those of this node's history and the foreign ones.
func splitByHistory(all []storedBackup, epoch uint32, findRoot rootFinder) (own, foreign []storedBackup) {
	hasEpochBegun := false
	for _, b := range all {
		// A restore gives up what came after its backup. So an earlier epoch is a rival only if it has gone on since.
		isGivenUp := b.Epoch < epoch && !hasEpochBegun
		if !isGivenUp && hasOtherLog(b.About, findRoot) {
			foreign = append(foreign, b)
			continue
		}
		own, hasEpochBegun = append(own, b), hasEpochBegun || b.Epoch == epoch
	}
	return own, foreign
}

// hasOtherLog reports whether a backup's log is known not to be a beginning of this node's log.
func hasOtherLog(a backup.About, findRoot rootFinder) bool {
	want := a.Root
	root, err := findRoot(a.Tree, a.Size)
	if whole := a.Size &^ (tiles.BundleSize - 1); errors.Is(err, node.ErrPruned) && whole > 0 && a.ToRoot != nil {
		want = a.ToRoot // the roots of whole bundles outlive pruning
		root, err = findRoot(a.Tree, whole)
	}
	return errors.Is(err, node.ErrNotFound) || err == nil && !bytes.Equal(root[:], want)
}

// mustSupersedeForeign reports whether a backup is due because a restore would take a foreign one. That counts only
// once. Otherwise, two rivals would answer each other's backups for ever.
func (s *Schedule) mustSupersedeForeign(newest backup.About) bool {
	return len(s.foreign) > 0 && !s.hasSupersededForeign && !newest.Made.After(s.foreign[len(s.foreign)-1].Made)
}

// describeForeign returns a sentence that names the foreign backups.
func (s *Schedule) describeForeign() string {
	return fmt.Sprintf("%s has backups with changes that this cluster lacks. Its disks were rolled back, "+
		"or both old and restored nodes have run after a restore. The files: %s", s.To, joinNames(s.foreign))
}

// checkOneHistory names the backups that, by their descriptions alone, have log entries that a chain lacks. Without
// a running cluster, it can't find every foreign backup. all has the oldest one first.
func checkOneHistory(c *Chain, all []storedBackup) error {
	var others []storedBackup
	newest, hasEpochBegun := c.Newest(), false
	for _, b := range all {
		hasEpochBegun = hasEpochBegun || (b.Cluster == newest.Cluster && b.Epoch == newest.Epoch)
		isOfRivalEpoch := b.Epoch > newest.Epoch || (b.Epoch < newest.Epoch && hasEpochBegun)
		if b.Cluster == newest.Cluster && (isOfRivalEpoch || b.divergesFrom(c)) {
			others = append(others, b)
		}
	}

	if len(others) == 0 {
		return nil
	}
	return fmt.Errorf("the newest backup, %q, lacks changes that older files have: %s. "+
		"The nodes' disks were rolled back, or a rival copy of the cluster wrote here. "+
		`See "After a snapshot rollback" in backup.md`,
		c.Paths[len(c.Paths)-1], joinNames(others))
}

// divergesFrom reports whether an older backup of a chain's epoch has log entries that the chain lacks.
func (b storedBackup) divergesFrom(c *Chain) bool {
	newest := c.Newest()
	isLonger := b.To > newest.To || (b.Tree == newest.Tree && b.Size > newest.Size)
	return b.Epoch == newest.Epoch && (isLonger || slices.ContainsFunc(c.about, b.hasOtherRoot))
}

// hasOtherRoot reports whether two backups name different roots for one position of a tree.
func (b storedBackup) hasOtherRoot(a backup.About) bool {
	differ := func(x, y []byte) bool { return x != nil && y != nil && !bytes.Equal(x, y) }
	return a.Tree == b.Tree && (a.Size == b.Size && differ(a.Root, b.Root) ||
		a.To == b.To && differ(a.ToRoot, b.ToRoot) ||
		a.From == b.To && differ(a.FromRoot, b.ToRoot))
}

// joinNames lists the names of backups for a message, up to a limit.
func joinNames(all []storedBackup) string {
	const maxNames = 20

	var names []string
	for _, b := range all[:min(len(all), maxNames)] {
		names = append(names, fmt.Sprintf("%q", b.name))
	}
	if more := len(all) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}
