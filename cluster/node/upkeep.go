package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"strongroom.internal/cluster/engine"
	"strongroom.internal/hsm"
)

// Task is background work that a node repeats every second.
type Task struct {
	Name     string // such as "updating the wrapping keys"
	Run      func(context.Context) error
	IsLong   bool // one run may read all accounts, generate a key, or wait for another machine
	IsSilent bool // its errors go only to the status, and not to the log
}

// UpkeepFailure is a background task of a node that keeps failing, or hangs.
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

	// A task is also reported while one run takes longer than its stall limit.
	stallLimit     = time.Minute
	longStallLimit = 30 * time.Minute
	// taskStopTimeout is how long a node that ends waits for its tasks. One that hangs in the kernel ignores its context.
	taskStopTimeout = 5 * time.Second
)

// upkeepState remembers which tasks are running, and which have failed since their last success. It is only in memory.
type upkeepState struct {
	mu      sync.Mutex
	streaks map[string]failureStreak // by task
	running map[string]taskRun       // by task
}

type taskRun struct {
	began time.Time
	limit time.Duration
}

type failureStreak struct {
	first, last time.Time
	count       int
	err         error
}

// RunTask runs a task every reconcileEvery until ctx ends. What fails is tried again the next time. The status reports a
// task that keeps failing, or hangs.
func (n *Node) RunTask(ctx context.Context, task Task) {
	limit := stallLimit
	if task.IsLong {
		limit = longStallLimit
	}

	var trouble errorLogger
	for tick := time.Tick(reconcileEvery); ; {
		end := n.WatchTask(task.Name, limit)
		err := task.Run(ctx)
		end()

		n.upkeep.recordResult(task.Name, err, time.Now())
		if !task.IsSilent {
			trouble.warnOnce(ctx, n.Log, "upkeep", err)
		}

		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
	}
}

// WatchTask has the status report a task from the time limit on, until end is called. It is for tasks with a loop of
// their own.
func (n *Node) WatchTask(name string, limit time.Duration) (end func()) {
	u := &n.upkeep
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.running == nil {
		u.running = make(map[string]taskRun)
	}
	u.running[name] = taskRun{began: time.Now(), limit: limit}

	return func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		delete(u.running, name)
	}
}

// AwaitTasks waits for tasks whose context has ended. After taskStopTimeout, it logs those that still run, and returns.
func (n *Node) AwaitTasks(tasks *sync.WaitGroup) {
	ended := make(chan struct{})
	go func() {
		tasks.Wait()
		close(ended)
	}()

	select {
	case <-ended:
	case <-time.After(taskStopTimeout):
		n.Log.Warn("ending without waiting for background tasks", "tasks", n.upkeep.listRunning())
	}
}

func (u *upkeepState) listRunning() []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Sorted(maps.Keys(u.running))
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

// listFailures returns the tasks that keep failing or hang, sorted by name.
func (u *upkeepState) listFailures() (failures []UpkeepFailure) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for task, streak := range u.streaks {
		if streak.count >= minUpkeepFailures && streak.last.Sub(streak.first) >= upkeepPatience {
			reason := strings.ReplaceAll(streak.err.Error(), "\n", "; ")
			failures = append(failures, UpkeepFailure{Task: task, Reason: fmt.Sprintf("%.*s", maxUpkeepReason, reason)})
		}
	}
	for task, run := range u.running {
		if took := time.Since(run.began); took >= run.limit {
			failures = append(failures, UpkeepFailure{Task: task, Reason: fmt.Sprint("it has hung for ", took.Round(time.Second))})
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
	return slices.ContainsFunc([]error{ErrUnavailable, engine.ErrNoEffect, engine.ErrUnknown, hsm.ErrGone}, isCause)
}
