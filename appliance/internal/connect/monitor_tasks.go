package connect

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strongroom.internal/appliance/internal/base/logqueue"
	"strongroom.internal/appliance/internal/people/mail"
)

const (
	// watchInterval is the pause between two rounds of a task that looks at the cluster or the directory.
	watchInterval = 30 * time.Second

	// The stall limits of tasks.
	stallLimit     = time.Minute
	longStallLimit = 30 * time.Minute // for one that lists a whole directory
	mailStallLimit = 10 * time.Second // the leader gives a notice 15 seconds
)

// taskWatch exports which background tasks hang, or have failed. They are side channels, so the connector stays ready.
type taskWatch struct {
	mu    sync.Mutex
	tasks map[string]taskState // by name
}

type taskState struct {
	stallsAt  time.Time // zero: it isn't running
	hasFailed bool      // in its last run
}

// begin records that a task runs, until end is called. A task has one run at a time.
func (w *taskWatch) begin(name string, limit time.Duration) (end func(error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.tasks == nil {
		w.tasks = map[string]taskState{}
	}
	w.tasks[name] = taskState{stallsAt: time.Now().Add(limit), hasFailed: w.tasks[name].hasFailed}

	return func(err error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.tasks[name] = taskState{hasFailed: err != nil}
	}
}

// findFailing says for each task whether it hangs or has failed.
func (w *taskWatch) findFailing(now time.Time) map[string]bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	isFailing := map[string]bool{"writing its own log": logqueue.OfProcess().Check() != nil}
	for name, task := range w.tasks {
		hangs := !task.stallsAt.IsZero() && !now.Before(task.stallsAt)
		isFailing[name] = hangs || task.hasFailed
	}
	return isFailing
}

func (m *monitor) newTaskCollector() prometheus.Collector {
	failing := prometheus.NewDesc("strongroom_connector_task_failing",
		"1 while a background task hangs, or has failed.", []string{"task"}, m.labels)
	dropped := prometheus.NewDesc("strongroom_connector_journal_dropped_lines_total",
		"Lines of the connector's own log that a blocked journal has cost.", nil, m.labels)

	return collectorFunc(func(ch chan<- prometheus.Metric) {
		for name, isFailing := range m.tasks.findFailing(time.Now()) {
			ch <- prometheus.MustNewConstMetric(failing, prometheus.GaugeValue, oneIf(isFailing), name)
		}
		ch <- prometheus.MustNewConstMetric(dropped, prometheus.CounterValue, float64(logqueue.OfProcess().Dropped()))
	})
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

// repeatTask runs a task at each watchInterval, until ctx ends. The task reports its own failures.
func (m *monitor) repeatTask(ctx context.Context, name string, limit time.Duration, run func(context.Context)) {
	for {
		end := m.tasks.begin(name, limit)
		run(ctx)
		end(nil)

		select {
		case <-ctx.Done():
			return
		case <-time.After(watchInterval):
		}
	}
}

const (
	mailTask = "talking to the mail server"
	// maxMailRecheckPause keeps a wrong password from locking the sender's account.
	maxMailRecheckPause = 15 * time.Minute
)

// watchMail reports a mail server that is slow or fails. server may be nil.
func (m *monitor) watchMail(ctx context.Context, server *mail.Server) {
	if server != nil {
		server.Observe(func() func(error) { return m.tasks.begin(mailTask, mailStallLimit) })
		go m.tasks.recheckWhileFailed(ctx, mailTask, server.Ready)
	}
}

// recheckWhileFailed ends the report of a failed task that may not run again for days, as when another portal has sent
// the emails that were waiting. check must record its own run.
func (w *taskWatch) recheckWhileFailed(ctx context.Context, name string, check func(context.Context) error) {
	for pause := watchInterval; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}

		if w.hasFailed(name) && check(ctx) != nil {
			pause = min(2*pause, maxMailRecheckPause)
		} else {
			pause = watchInterval
		}
	}
}

func (w *taskWatch) hasFailed(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.tasks[name].hasFailed
}
