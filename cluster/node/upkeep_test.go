package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/cluster/engine"
	"strongroom.internal/hsm"
)

func TestUpkeepReportsOnlyLastingFailures(t *testing.T) {
	broken := errors.New("broken")
	thrice := func(err error) []error { return []error{err, err, err} }

	for name, c := range map[string]struct {
		results    []error
		interval   time.Duration
		isReported bool
	}{
		"lasting":              {thrice(broken), 5 * time.Second, true},
		"with changing errors": {[]error{errors.New("one"), errors.New("two"), broken}, time.Minute, true},
		"a full module":        {thrice(ModuleError("storing", hsm.ErrFull)), time.Minute, true},
		"brief":                {thrice(broken), time.Second, false},
		"twice, and slowly":    {[]error{broken, broken}, time.Hour, false},
		"now and then":         {[]error{broken, broken, nil, broken, broken}, time.Minute, false},
		"over":                 {append(thrice(broken), nil), time.Minute, false},
		"no quorum":            {thrice(translateEngineError(engine.ErrNoEffect)), time.Minute, false},
		"no module":            {thrice(ModuleError("storing", hsm.ErrGone)), time.Minute, false},
		"has its own message":  {thrice(errors.Join(reportedError{broken})), time.Minute, false},
	} {
		var upkeep upkeepState
		now := time.Now()
		for _, err := range c.results {
			upkeep.recordResult("the task", err, now)
			upkeep.recordResult("another task", nil, now)
			now = now.Add(c.interval)
		}

		var want []UpkeepFailure
		if c.isReported {
			want = []UpkeepFailure{{Task: "the task", Reason: c.results[len(c.results)-1].Error()}}
		}
		if got := upkeep.listFailures(); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestTaskThatHangsIsReportedAndDoesNotBlockTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Node{Config: Config{Log: hclog.NewNullLogger()}}
		ctx, stop := context.WithCancel(t.Context())
		release := make(chan struct{})
		defer close(release)

		var tasks sync.WaitGroup
		hang := func(context.Context) error { <-release; return nil }
		for _, task := range []Task{
			{Name: "hanging", Run: hang},
			{Name: "long", Run: hang, IsLong: true},
			{Name: "quick", Run: func(context.Context) error { return nil }},
		} {
			tasks.Go(func() { n.RunTask(ctx, task) })
		}

		for _, step := range []struct {
			wait time.Duration
			want int
		}{{stallLimit - time.Second, 0}, {time.Second, 1}, {longStallLimit, 2}} {
			<-time.After(step.wait)
			if got := n.upkeep.listFailures(); len(got) != step.want || step.want > 0 && got[0].Task != "hanging" {
				t.Errorf("after %v more: %v", step.wait, got)
			}
		}

		stop()
		began := time.Now()
		if n.AwaitTasks(&tasks); time.Since(began) != taskStopTimeout {
			t.Errorf("the end took %v", time.Since(began))
		}
	})
}
