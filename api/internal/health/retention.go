package health

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// retentionPatience is how late a keeper or a deletion may be before status warns: a weekend.
const retentionPatience = 3 * oneDay

// retentionFacts say how the automatic deletion of old entries is going.
type retentionFacts struct {
	state    machine.DeletionState
	keepDays int
	keepers  []machine.KeeperStatus
	oldest   time.Time // of the entry after the next bundle to delete; zero: there is none
}

func (r *retentionFacts) read(s machine.State) error {
	_, state, errDeletion := s.Deletion()
	retention, errRetention := s.Retention()
	keepers, errKeepers := s.KeeperStatuses()

	r.state, r.keepDays, r.keepers = state, retention.KeepDays, keepers
	return errors.Join(errDeletion, errRetention, errKeepers)
}

// findOldestBundleTime returns retentionFacts.oldest.
func (m *Monitor) findOldestBundleTime(ctx context.Context, trees []node.LogTree) time.Time {
	tree, _ := m.node.FindTreeToExpire(ctx) // the check "log" reports its errors
	if tree == nil {
		return time.Time{}
	}
	return m.entryTime(trees, tree.First+tree.Minimum+tiles.BundleSize)
}

func findLateKeepers(f *facts) (all []wire.Trouble) {
	for _, k := range f.retention.keepers {
		t := wire.Trouble{
			Subject: k.Name,
			Text:    "the keeper " + k.Name + " has never signed for a copy of the log",
			Fix:     "On its machine, run `systemctl start strongroom-keeper`, and read `journalctl -u strongroom-keeper`.",
		}
		signed := node.Moment(k.Signed)
		if !signed.IsZero() {
			t.Text = "the keeper " + k.Name + " last signed for its copy of the log at " + formatTime(signed)
		}
		all = append(all, warnIf(f.now.Sub(signed) > retentionPatience, t)...)
	}
	return all
}

func findBrokenCopies(f *facts) (all []wire.Trouble) {
	for _, k := range f.retention.keepers {
		problem := DescribeCopyProblem(k)
		all = append(all, warnIf(problem.Text != "", problem)...)
	}
	return all
}

// DescribeCopyProblem says what is wrong with a keeper's copy of the audit log. The text is empty if nothing is.
func DescribeCopyProblem(k machine.KeeperStatus) wire.Trouble {
	t := wire.Trouble{Subject: k.Name}
	switch k.Copy {
	case machine.CopyUnverified:
		t.Text = "the keeper " + k.Name + " couldn't verify its copy of the audit log"
		t.Fix = "On its machine, fix what `journalctl -u strongroom-keeper` names, and run the keeper again."
	case machine.CopyIncomplete:
		day := node.Moment(k.UnbrokenFrom).UTC().Format(time.DateOnly)
		t.Text = "the keeper " + k.Name + " is missing audit log entries from before " + day
		t.Fix = "Restore them from another keeper or a backup, and run the keeper again. If that is impossible, " +
			"accept the loss with `strongroom log keep-copies-from " + day + " --keeper " + k.Name + "`."
	case machine.CopyDamaged:
		t.Text = "the keeper " + k.Name + " has a damaged file in its copy of the audit log"
		t.Fix = "Replace the file that its journal names with another keeper's files, and run the keeper again."
	case machine.CopyShared:
		t.Text = "the keepers " + k.Name + " and " + k.SharesWith + " use the same folder or database, so they count as one"
		t.Fix = "Give each its own copy, on separate disks, and run both again."
	}

	t.Fix += ` See "Repair a copy" in retention.md.`
	return t
}

func checkDeletionRuns(f *facts) []wire.Trouble {
	r := f.retention
	const restart = "Approve it again with `strongroom log start-deleting`, " +
		"or turn it off with `strongroom log set-retention 0`."

	switch r.state {
	case machine.DeletionStopped:
		return warnIf(true, wire.Trouble{Text: "an operator has stopped the deletion of old log entries", Fix: restart})
	case machine.DeletionRestored:
		return warnIf(true, wire.Trouble{Text: "the restore has stopped the deletion of old log entries", Fix: restart})
	}

	isOverdue := !r.oldest.IsZero() && f.now.Sub(r.oldest) > time.Duration(r.keepDays)*oneDay+retentionPatience
	return warnIf(isOverdue, wire.Trouble{
		Text: fmt.Sprintf("log entries of %s are still on the nodes, although keep_days is %d",
			formatTime(r.oldest), r.keepDays),
		Fix: "Two keepers must sign for complete copies within 24 hours. `strongroom log get` shows when each last signed.",
	})
}
