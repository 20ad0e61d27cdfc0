package export

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/audit"
)

// planSince returns what an export must include to be compared with an earlier checkpoint. If the source no longer has
// that, since is nil, and caveat says what the export can't prove.
func planSince(earlier *audit.SignedHead, trees []Tree) (since *Since, caveat string) {
	if earlier == nil {
		return nil, ""
	}
	since = &Since{Tree: earlier.Tree(), Size: earlier.Size}
	beginning := LogBeginning(trees)

	k := slices.IndexFunc(trees, func(t Tree) bool { return t.Name == since.Tree })
	switch {
	case k < 0 && beginning > 0 && CompareTreeNames(since.Tree, trees[0].Name) < 0:
		return nil, describeDeletedSince(earlier, beginning)
	case k < 0 && IsRestoredAfter(trees, since.Tree):
		return nil, fmt.Sprintf("the export can't be compared with the earlier checkpoint, because a restore has lost "+
			"all of its tree %s. Use a checkpoint from before the backup", since.Tree)
	case k < 0:
		return since, "" // checkLogReachesSince refuses it
	}

	t := trees[k]
	if IsRestoredAfter(trees, t.Name) { // the verifier checks that the restore admits the loss
		since.Size = min(since.Size, t.Size)
	}
	// At the end of a bundle, the tiles above it are enough.
	hasUpperTiles := since.Size%tileWidth == 0 && since.Size >= t.Minimum/pruneUnit*pruneUnit && beginning < t.First+t.Size
	if t.First+since.Size < beginning && !hasUpperTiles {
		return nil, describeDeletedSince(earlier, beginning)
	}
	return since, ""
}

// checkLogReachesSince refuses to export a log that ends before the earlier checkpoint, and says what that means.
func (m *Manifest) checkLogReachesSince() error {
	if m.Since == nil {
		return nil
	}

	var size int64
	if k := slices.IndexFunc(m.Trees, func(t ManifestTree) bool { return t.Name == m.Since.Tree }); k >= 0 {
		size = m.Trees[k].Size
	}
	if m.Since.Size <= size {
		return nil
	}
	return fmt.Errorf("the cluster's log is shorter than the earlier checkpoint: tree %s has %d signed entries, "+
		"and the checkpoint has %d. Unless you are reading from an archive or a node that is behind, entries are lost: "+
		"the nodes' disks were rolled back, or a rival copy of the cluster signed the checkpoint. "+
		"Keep the earlier export as evidence, export again without --since, and tell the operators: "+
		`see "After a snapshot rollback" in backup.md`, m.Since.Tree, size, m.Since.Size)
}

func describeDeletedSince(earlier *audit.SignedHead, beginning int64) string {
	return fmt.Sprintf("this export alone can't prove that the log continues the earlier checkpoint (tree %s, size %d): "+
		"the entries before %d are deleted, with the hashes for that proof. "+
		"Give `report --since` the exports in between too, or export from an archive (--db)",
		earlier.Tree(), earlier.Size, beginning)
}

// adviseOnSince says what to do about an export that lacks the files for a comparison with the earlier checkpoint.
func (c *checker) adviseOnSince() string {
	oldest := c.manifest.Trees[0]
	endIsDeleted := c.since.Origin == oldest.Origin && oldest.First+c.since.Size < c.deletedBefore
	linkIsDeleted := CompareTreeNames(c.since.Tree(), oldest.Name) < 0 && oldest.First < c.deletedBefore
	if endIsDeleted || linkIsDeleted {
		return "if the exporter's unsigned note is true, then " + describeDeletedSince(c.since, c.deletedBefore)
	}
	return "export again with --since"
}

// isLossAdmitted reports whether a restore's entry names a checkpoint that has at least the entries of an earlier one.
func isLossAdmitted(before audit.Before, earlier *audit.SignedHead) bool {
	origin, size, root, err := audit.ParseCheckpointText(before.Known)
	return err == nil && origin == earlier.Origin && (earlier.Size < size || earlier.Size == size && earlier.Root == root)
}

// epochSeparator divides the year and the epoch in the name of a tree that a restore has begun, such as 2026-e2.
const epochSeparator = "-e"

// IsRestoredAfter reports whether a restore has begun one of the trees that are newer than the named one.
func IsRestoredAfter(trees []Tree, name string) bool {
	return slices.ContainsFunc(trees, func(t Tree) bool {
		return strings.Contains(t.Name, epochSeparator) && CompareTreeNames(t.Name, name) > 0
	})
}

// CompareTreeNames orders trees by age. Their indices can't do that, because a restore uses indices again.
func CompareTreeNames(a, b string) int {
	yearA, epochA, _ := strings.Cut(a, epochSeparator)
	yearB, epochB, _ := strings.Cut(b, epochSeparator)
	return cmp.Or(cmp.Compare(yearA, yearB), cmp.Compare(len(epochA), len(epochB)), cmp.Compare(epochA, epochB))
}
