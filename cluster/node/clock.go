package node

import (
	"context"
	"sort"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// maxClockErrorSearches bounds how often findStartOfClockError searches the log.
const maxClockErrorSearches = 100

// voteForClockCorrection signs that the state's time is ahead, if this node trusts its own clock and that is so.
func (n *Node) voteForClockCorrection(ctx context.Context) error {
	info := n.cluster.Load()
	if info == nil || n.OnTime() != nil {
		return nil
	}
	logTime := account.Time(n.Members.Status().LogTime)
	vote, err := View(n, func(s machine.State) (*machine.CorrectClock, error) {
		return s.FindClockError(n.NodeID, n.Time(), logTime)
	})
	if err != nil || vote == nil {
		return err
	}
	vote.Correction.Since = n.findStartOfClockError(ctx, vote.Correction)

	ctx, cancel := context.WithTimeout(ctx, signTimeout)
	defer cancel()
	key, err := n.Pool.Signer(ctx, hsm.KeyLog)
	if err == nil {
		vote.Signature, err = n.signWithLogKey(key, vote.Text(info.TrustDomain))
	}
	if err != nil {
		return ModuleError("signing a clock correction", err)
	}

	n.Log.Warn("the cluster's time is ahead of this node's clock: voting to set it back", "correction", vote.Correction)
	return n.proposeLogCommand(ctx, machine.LogCommand{CorrectClock: vote})
}

// findStartOfClockError returns the latest time at which the clocks can have jumped ahead. The jump has left a pause in
// the log that is at least as long as the correction, so this looks for the last such pause.
func (n *Node) findStartOfClockError(ctx context.Context, correction audit.ClockCorrection) int64 {
	trees, err := n.LogTrees(ctx)
	if err != nil || len(trees) == 0 {
		return correction.To
	}
	timeOf := func(index int) int64 {
		if entry, err := n.FindLogEntry(trees, int64(index)); err == nil && entry != nil {
			return entry.Time
		}
		return 0 // it is deleted, or this node doesn't have it yet
	}

	newest := trees[len(trees)-1]
	index, since := int(newest.First+newest.Size), correction.From
	pause := correction.From - correction.To
	for range maxClockErrorSearches {
		earlier := sort.Search(index, func(i int) bool { return timeOf(i) > since-pause })
		if earlier == index {
			break
		}
		index, since = earlier, timeOf(earlier)
	}

	if beforePause := timeOf(index - 1); beforePause != 0 {
		return min(beforePause, correction.To)
	}
	return min(since, correction.To)
}

// EntryTime returns the time that a new log entry states: see machine.State.EntryTime.
func (n *Node) EntryTime() account.Time {
	now, _ := n.newestState().EntryTime(n.Time()) // the state machine reads the record too, and decides
	return now
}
