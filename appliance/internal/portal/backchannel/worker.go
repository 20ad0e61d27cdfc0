package backchannel

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
)

// courier does a worker's network and signing. Tests of the schedule replace it, to run in virtual time.
type courier interface {
	// issueToken takes a logout in the cluster, and signs a token. It returns "" if another portal has the logout.
	issueToken(context.Context, wire.Logout) (string, error)
	// sendToken makes one request, and reports any answer to the cluster. It may be called concurrently.
	sendToken(ctx context.Context, logout wire.Logout, token string) (outcome, error)
}

// worker delivers the logouts of one application, as its schedule says.
type worker struct {
	courier  courier
	schedule *schedule
	warnings warner

	lists    chan []wire.Logout // holds the latest one
	answers  chan answer
	requests sync.WaitGroup
}

// answer is the end of one request.
type answer struct {
	delivery *delivery
	result   outcome
	err      error
}

func newWorker(courier courier, log hclog.Logger) *worker {
	return &worker{
		courier: courier, schedule: newSchedule(), warnings: warner{log: log},
		lists: make(chan []wire.Logout, 1), answers: make(chan answer, maxFirstTries+1),
	}
}

// replaceList gives the worker the logouts that are due now. It never blocks. Only one goroutine may call it.
func (w *worker) replaceList(due []wire.Logout) {
	select {
	case <-w.lists:
	default:
	}
	w.lists <- due
}

// run delivers logouts until ctx ends. It chooses again after each signature, so a new logout waits for at most one.
func (w *worker) run(ctx context.Context) {
	defer w.requests.Wait()

	for ctx.Err() == nil {
		pause := w.schedule.findPause(time.Now())
		hasNews := len(w.lists) > 0 || len(w.answers) > 0
		if !hasNews && w.startRequest(ctx) {
			continue
		}

		select {
		case <-ctx.Done():
		case <-time.After(pause):
		case due := <-w.lists:
			w.schedule.setDue(due, time.Now())
		case got := <-w.answers:
			w.schedule.recordOutcome(got.delivery, got.result, time.Now())
			if got.err != nil {
				w.warnings.warnSparingly(ctx,
					`an application doesn't take a logout. See "Back-channel logout" in sso.md`, got.err)
			}
		}
	}
}

// startRequest begins the request whose turn it is. It returns false if there is none.
func (w *worker) startRequest(ctx context.Context) bool {
	next := w.schedule.takeNext(time.Now())
	if next == nil {
		return false
	}
	if next.token == "" && !w.signToken(ctx, next) {
		return true
	}

	w.schedule.recordRequest(next)
	logout, token := next.logout, next.token
	w.requests.Go(func() {
		result, err := w.courier.sendToken(ctx, logout, token)
		w.answers <- answer{next, result, err}
	})
	return true
}

// signToken gives a delivery its token, and reports whether that has worked.
func (w *worker) signToken(ctx context.Context, next *delivery) bool {
	token, err := w.courier.issueToken(ctx, next.logout)

	switch {
	case err != nil:
		w.warnings.warnSparingly(ctx, "a logout has to wait", err)
		w.schedule.recordInterruption(next, time.Now())
	case token != "":
		w.schedule.recordToken(next, token, time.Now())
	}
	return next.token != ""
}
