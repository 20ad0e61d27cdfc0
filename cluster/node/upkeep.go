package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"strongroom.internal/cluster"
	"strongroom.internal/hsm"
)

// UpkeepFailure is a background task of a node that keeps failing.
type UpkeepFailure struct {
	Task   string // such as "updating the wrapping keys"
	Reason string // the latest error, in one line
}

const (
	// A task is reported once it has failed minUpkeepFailures times in a row, over at least upkeepPatience.
	minUpkeepFailures = 3
	upkeepPatience    = 10 * time.Second
	// maxUpkeepReason is the longest reason that is reported, in characters.
	maxUpkeepReason = 500
)

// upkeepState remembers which tasks have failed since their last success. It is only in memory.
type upkeepState struct {
	mu      sync.Mutex
	streaks map[string]failureStreak // by task
}

type failureStreak struct {
	first, last time.Time
	count       int
	err         error
}

// runPeriodically runs a task every reconcileEvery until ctx ends. What fails is tried again the next time.
func (n *Node) runPeriodically(ctx context.Context, task string, run func(context.Context) error) error {
	tick := time.Tick(reconcileEvery)
	var trouble errorLogger
	for {
		err := run(ctx)
		trouble.warnOnce(ctx, n.Log, "upkeep", err)
		n.upkeep.recordResult(task, err, time.Now())

		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
	}
}

func (u *upkeepState) recordResult(task string, err error, now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if err == nil || isReportedElsewhere(err) {
		delete(u.streaks, task)
		return
	}

	if u.streaks == nil {
		u.streaks = make(map[string]failureStreak)
	}
	streak := u.streaks[task]
	if streak.count == 0 {
		streak.first = now
	}
	u.streaks[task] = failureStreak{first: streak.first, last: now, count: streak.count + 1, err: err}
}

// listFailures returns the tasks that keep failing, sorted by name.
func (u *upkeepState) listFailures() (failures []UpkeepFailure) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for task, streak := range u.streaks {
		if streak.count >= minUpkeepFailures && streak.last.Sub(streak.first) >= upkeepPatience {
			reason := strings.ReplaceAll(streak.err.Error(), "\n", "; ")
			failures = append(failures, UpkeepFailure{Task: task, Reason: fmt.Sprintf("%.*s", maxUpkeepReason, reason)})
		}
	}

	slices.SortFunc(failures, func(a, b UpkeepFailure) int { return strings.Compare(a.Task, b.Task) })
	return failures
}

// reportedError marks a task's error for which the cluster's status has a message of its own.
type reportedError struct{ error }

func (e reportedError) Unwrap() error { return e.error }

// isReportedElsewhere reports whether the status already shows an error's cause. That includes a lost quorum, a wrong
// clock and a missing module, which fail many tasks at once. But a node whose module is full or busy stays ready.
func isReportedElsewhere(err error) bool {
	if errors.As(err, new(reportedError)) {
		return true
	}
	isCause := func(target error) bool { return errors.Is(err, target) }
	if slices.ContainsFunc([]error{hsm.ErrFull, hsm.ErrBusy, hsm.ErrSession}, isCause) {
		return false
	}
	return slices.ContainsFunc([]error{ErrUnavailable, cluster.ErrNoEffect, cluster.ErrUnknown, hsm.ErrGone}, isCause)
}
