package machine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// TreeRetention has all facts that decide which entries of one of the log's Merkle trees may be deleted. A node asks
// its methods before it proposes, to give the reason for a refusal. Every node asks them again when it applies the
// command.
type TreeRetention struct {
	origin   string
	signed   audit.Head // the newest checkpoint
	pruned   int64
	keepDays int
	archived int64 // by an operator's word
	deletion Deletion
	state    DeletionState
	copies   []LogCopy // at most one of each present keeper
	reports  copyReports
}

// bundleSize is the number of entries in one of the log's files. Nodes delete only whole files.
const bundleSize = 256

func floorToBundle(position int64) int64 { return position &^ (bundleSize - 1) }

// TreeRetention returns the facts that decide which entries of one of the log's Merkle trees may be deleted. They allow
// nothing if there is no such tree.
func (s State) TreeRetention(tree string) (*TreeRetention, error) {
	info, _, errInfo := s.Cluster()
	checkpoint, errCheckpoint := s.Checkpoint(tree)
	pruned, errPruned := readOrZero[int64](s, prunedPrefix+tree)
	retention, errRetention := s.Retention()
	archive, errArchive := readOrZero[Archive](s, archivePrefix+tree)
	deletion, state, errDeletion := s.Deletion()
	copies, errCopies := readOrZero[[]LogCopy](s, copiesPrefix+tree)
	reports, errReports := s.readCopyReports(deletion)

	return &TreeRetention{
		origin:   audit.Origin(info.TrustDomain, tree),
		signed:   audit.Head{Size: checkpoint.Size, Root: checkpoint.Root},
		pruned:   pruned,
		keepDays: retention.KeepDays,
		archived: archive.Size,
		deletion: deletion,
		state:    state,
		reports:  reports,
		copies:   slices.DeleteFunc(copies, func(c LogCopy) bool { return deletion.NameOf(c.Keeper) == "" }),
	}, errors.Join(errInfo, errCheckpoint, errPruned, errRetention, errArchive, errDeletion, errCopies, errReports)
}

// SignedSize returns the size of the checkpoint against which proofs are checked.
func (t *TreeRetention) SignedSize() int64 { return t.signed.Size }

// isOldEnough reports whether the retention of an entry is over.
func (t *TreeRetention) isOldEnough(entry, now account.Time) bool {
	return t.keepDays > 0 && now-entry >= account.Time(t.keepDays)*dayLength
}

// listCoveringCopies returns the recently verified external copies of the log that contain all that a deletion below
// position would remove. Keepers that share a folder or database count as one, and a failed run withdraws a keeper's
// earlier signatures.
func (t *TreeRetention) listCoveringCopies(position int64, now account.Time) (covering []LogCopy) {
	for _, logCopy := range slices.Backward(t.copies) { // of a shared copy, the newest signature counts
		report := t.reports.findReport(logCopy.Keeper)
		isWithdrawn := report.Finding == CopyUnverified && report.Checked >= logCopy.Verified
		isCounted := slices.ContainsFunc(covering, func(other LogCopy) bool {
			return report.sharesStorageWith(t.reports.findReport(other.Keeper))
		})
		hasEntries := logCopy.From <= floorToBundle(t.pruned) && position <= logCopy.Size

		if hasEntries && isFreshStatement(logCopy.Verified, now) && !isWithdrawn && !isCounted {
			covering = append(covering, logCopy)
		}
	}

	slices.Reverse(covering)
	return covering
}

// ListKeepersOf names the machines whose recently verified copies of the log contain all that a deletion below position
// would remove.
func (t *TreeRetention) ListKeepersOf(position int64, now account.Time) (names []string) {
	for _, logCopy := range t.listCoveringCopies(position, now) {
		names = append(names, t.deletion.NameOf(logCopy.Keeper))
	}
	return names
}

// CheckPrune returns the reason why operators can't delete these entries, or nil if they can.
func (t *TreeRetention) CheckPrune(prune *Prune, now account.Time) error {
	hasCopy := prune.Position <= t.archived
	if prune.Keeper != "" {
		hasCopy = slices.Contains(t.ListKeepersOf(prune.Position, now), prune.Keeper)
	}

	switch {
	case t.keepDays == 0:
		return errors.New("the log has no retention, so it is kept for ever: run `strongroom log set-retention DAYS` first")
	case !t.isOldEnough(prune.Last, now):
		return fmt.Errorf("the last of these entries is from %s, and keep_days is %d: "+
			"only entries from before %s can be deleted",
			rfc3339(prune.Last), t.keepDays, rfc3339(now-account.Time(t.keepDays)*dayLength))
	case !hasCopy:
		return errors.New("log entries can only be deleted once they are copied elsewhere, but " +
			"no recorded copy has all of these entries, and no keeper has signed for them " +
			"in the last 24 hours: give `strongroom log prune` an export with --copy")
	}
	return nil
}

// CanExpire reports whether log entries may be deleted automatically. They must also be old enough by the clocks of the
// machines that keep copies. Otherwise a false time on all nodes would delete young entries.
func (t *TreeRetention) CanExpire(prune *Prune, now account.Time) bool {
	agreeing := slices.DeleteFunc(t.listCoveringCopies(prune.Position, now), func(logCopy LogCopy) bool {
		return !t.isOldEnough(prune.Last, logCopy.Verified)
	})
	return t.state == DeletionOn && t.isOldEnough(prune.Last, now) && len(agreeing) >= neededCopies
}

// EntryProof is a log entry with the Merkle proof of its inclusion in its tree's newest checkpoint.
type EntryProof struct {
	Entry []byte          `cbor:"1,keyasint"`
	Path  audit.TreeProof `cbor:"2,keyasint,omitempty"`
}

// isAgeProved reports whether prune proves that prune.Last is the time of the last log entry that it would delete.
// Times never run backwards, so no other one is younger.
func (t *TreeRetention) isAgeProved(prune *Prune) bool {
	if prune.Proof == nil || !prune.Proof.Path.ShowsEntry(t.signed, prune.Position-1, prune.Proof.Entry) {
		return false
	}
	last, err := audit.ParseEntry(prune.Proof.Entry)
	return err == nil && account.Time(last.Time) == prune.Last
}

// TreeToExpire returns the oldest of the log's Merkle trees that still has a whole file of entries to delete, or "" if
// there is none. Trees are deleted oldest first, because nobody can export a tree once the beginning of a later one is
// gone. For the same reason, it skips all trees that are older than one whose beginning is already deleted.
func (s State) TreeToExpire() (string, error) {
	var trees []Checkpoint
	errTrees := scanRecords(s, checkpointPrefix, func(_ string, c Checkpoint) { trees = append(trees, c) })
	pruned, errPruned := s.Pruned()
	slices.SortFunc(trees, func(a, b Checkpoint) int { return compareTreeNames(a.Tree, b.Tree) })

	oldest := ""
	for _, checkpoint := range slices.Backward(trees) {
		if pruned[checkpoint.Tree] < floorToBundle(checkpoint.Size) {
			oldest = checkpoint.Tree
		}
		if pruned[checkpoint.Tree] >= bundleSize {
			break
		}
	}
	return oldest, errors.Join(errTrees, errPruned)
}

// compareTreeNames orders trees by age: 2026, 2026-e2, 2026-e10, 2027.
func compareTreeNames(a, b string) int {
	yearA, _, _ := strings.Cut(a, "-")
	yearB, _, _ := strings.Cut(b, "-")
	return cmp.Or(cmp.Compare(yearA, yearB), cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}

// Expire is the automatic deletion of old log entries. Nobody signs it, so nothing in it is believed without a proof.
type Expire struct {
	Entries Prune `cbor:"1,keyasint"`
}

func (q *Expire) decide(tx Tx, now account.Time) (decision, error) {
	prune := &q.Entries
	result := decision{entryDraft: prune.draftEntry(), outcome: account.RefusedByPolicy}
	retention, errTree := State{tx}.TreeRetention(prune.Tree)
	oldest, errOldest := State{tx}.TreeToExpire()
	if err := errors.Join(errTree, errOldest); err != nil {
		return result, err
	}

	isNext := prune.Tree == oldest && prune.Position > retention.pruned && prune.Position%bundleSize == 0
	if !isNext || !retention.isAgeProved(prune) || !retention.CanExpire(prune, now) {
		return result, nil
	}

	result.outcome = account.Done
	result.detail += fmt.Sprintf(", automatically; last entry %s; copies kept by %s",
		rfc3339(prune.Last), strings.Join(retention.ListKeepersOf(prune.Position, now), ", "))
	result.write = func() { tx.Set([]byte(prunedPrefix+prune.Tree), Encode(prune.Position)) }
	return result, nil
}
