package backchannel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/hanging"
)

const (
	signingTime = 20 * time.Millisecond
	leaseTime   = 5 * time.Second
	listLength  = 64
	atOnce      = pollInterval + 5*signingTime
)

// network is the cluster and one application in virtual time. The cluster follows the API's descriptions of its three
// operations on logouts. Its list is simpler than a node's, whose order has tests of its own.
type network struct {
	t *testing.T

	mu         sync.Mutex
	logouts    []*queued
	signatures int
	requests   int
	isDown     bool // the application
	losesReply bool // the cluster, once, to a portal that takes a logout
}

// queued is a logout in the cluster. The application fails at it if its id begins with "failing" or "hanging".
type queued struct {
	wire.Logout
	pausedUntil time.Time
	tokens      int
	requests    int
	isRepeat    bool
	isAccepted  bool
}

// rank puts new logouts first, then the others by their number of tries, and repeats last.
func (q *queued) rank() int {
	if q.isRepeat {
		return math.MaxInt
	}
	return q.tokens
}

func runInNetwork(t *testing.T, test func(*network)) {
	synctest.Test(t, func(t *testing.T) { test(&network{t: t}) })
}

func (n *network) startPortal() (stop func()) {
	ctx, cancel := context.WithCancel(n.t.Context())
	w := newWorker(n, hclog.NewNullLogger())

	var running sync.WaitGroup
	running.Go(func() { w.run(ctx) })
	running.Go(func() {
		for pauseUnlessDone(ctx, pollInterval) {
			w.replaceList(n.listDue())
		}
	})

	stop = func() {
		cancel()
		running.Wait()
	}
	n.t.Cleanup(stop)
	return stop
}

// pass lets virtual time go by.
func (n *network) pass(length time.Duration) {
	<-time.After(length)
	synctest.Wait()
}

func (n *network) change(edit func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	edit()
}

func (n *network) add(name, state string, count int) (added []*queued) {
	n.change(func() {
		for range count {
			logout := &queued{Logout: wire.Logout{ID: fmt.Sprint(name, len(n.logouts)), State: state}}
			logout.isRepeat = state == wire.LogoutScheduled
			n.logouts, added = append(n.logouts, logout), append(added, logout)
		}
	})
	return added
}

func (n *network) listDue() (list []wire.Logout) {
	n.mu.Lock()
	defer n.mu.Unlock()

	due := slices.DeleteFunc(slices.Clone(n.logouts), func(q *queued) bool {
		return q.isAccepted || time.Now().Before(q.pausedUntil)
	})
	slices.Reverse(due)
	slices.SortStableFunc(due, func(x, y *queued) int { return cmp.Compare(x.rank(), y.rank()) })

	for _, q := range due[:min(len(due), listLength)] {
		list = append(list, q.Logout)
	}
	return list
}

func (n *network) find(id string) *queued {
	return n.logouts[slices.IndexFunc(n.logouts, func(q *queued) bool { return q.ID == id })]
}

func (n *network) issueToken(ctx context.Context, logout wire.Logout) (string, error) {
	pauseUnlessDone(ctx, signingTime)
	n.mu.Lock()
	defer n.mu.Unlock()

	q := n.find(logout.ID)
	if q.isAccepted || time.Now().Before(q.pausedUntil) {
		return "", nil
	}
	q.State, q.pausedUntil = wire.LogoutUnreachable, time.Now().Add(leaseTime)
	if n.losesReply {
		n.losesReply = false
		return "", errors.New("the leader has changed")
	}

	q.tokens++
	n.signatures++
	return time.Now().Format(time.RFC3339Nano), nil
}

func (n *network) sendToken(ctx context.Context, logout wire.Logout, token string) (result outcome, err error) {
	signedAt, err := time.Parse(time.RFC3339Nano, token)
	if err != nil || time.Since(signedAt) >= tokenReuse {
		n.t.Errorf("at %v, the application gets the token of %s", time.Now(), token)
	}

	n.change(func() {
		q := n.find(logout.ID)
		q.requests++
		n.requests++

		result = unreachable
		if !n.isDown && strings.HasPrefix(q.ID, "good") {
			result, q.isAccepted = accepted, true
		}
	})
	if strings.HasPrefix(logout.ID, "hanging") {
		pauseUnlessDone(ctx, requestTimeout)
	}
	return result, nil
}

func (n *network) requireAcceptedWithin(limit time.Duration, logouts []*queued) {
	n.t.Helper()
	n.pass(limit)
	for _, q := range logouts {
		if !q.isAccepted {
			n.t.Fatalf("%s isn't accepted within %v, after %d requests", q.ID, limit, q.requests)
		}
	}
}

func TestNewLogoutIsDeliveredWhateverWaits(t *testing.T) {
	for name, test := range map[string]struct {
		others          string
		count           int
		earlier, within time.Duration
	}{
		"failing for an hour":        {others: "failing", count: 500, earlier: time.Hour, within: atOnce},
		"failing, and not yet tried": {others: "failing", count: 500, earlier: 2 * time.Second, within: atOnce},
		"a few that hang":            {others: "hanging", count: 10, earlier: 2 * time.Second, within: atOnce},
		"many that hang":             {others: "hanging", count: 500, earlier: 3 * time.Second, within: requestTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			runInNetwork(t, func(n *network) {
				n.add(test.others, wire.LogoutNew, test.count)
				n.startPortal()
				n.pass(test.earlier)

				n.requireAcceptedWithin(test.within, n.add("good", wire.LogoutNew, 1))
			})
		})
	}
}

func TestRetriesCostEachPortalOneSignatureIn90Seconds(t *testing.T) {
	const count, length = 50, 3 * time.Hour
	for name, portals := range map[string]int{"one portal": 1, "three portals": 3} {
		t.Run(name, func(t *testing.T) {
			runInNetwork(t, func(n *network) {
				failing := n.add("failing", wire.LogoutNew, count)
				for range portals {
					n.startPortal()
				}
				n.pass(length)

				turns := int(length/tokenReuse) + 1
				if retries := n.signatures - count; retries > portals*turns {
					t.Errorf("%d signatures for retries", retries)
				}
				if retries := n.requests - n.signatures; retries > portals*int(length/retryPause) {
					t.Errorf("%d requests with a used token", retries)
				}
				if i := slices.IndexFunc(failing, func(q *queued) bool { return q.tokens < 2 }); i >= 0 {
					t.Errorf("%s is never retried", failing[i].ID)
				}
			})
		})
	}
}

// Such an application answers 404 for a session that it has already ended.
func TestFailingRepeatsStayWithinTheBudgetAndLeaveTurnsToOthers(t *testing.T) {
	runInNetwork(t, func(n *network) {
		const signOuts, interval = 200, 20 * time.Second
		undelivered := n.add("failing", wire.LogoutNew, 1)[0]
		n.startPortal()
		for range signOuts {
			n.requireAcceptedWithin(interval, n.add("good", wire.LogoutNew, 1))
			n.add("failing", wire.LogoutScheduled, 1)
		}

		turns := int(signOuts*interval/tokenReuse) + 1
		if retries := n.signatures - signOuts - 1; retries > turns+1 {
			t.Errorf("%d signatures for retries in %d turns", retries, turns)
		}
		if undelivered.tokens < turns/3 {
			t.Errorf("the undelivered logout has got %d of %d turns", undelivered.tokens, turns)
		}
	})
}

func TestApplicationThatReturnsGetsItsBacklogWithinSeconds(t *testing.T) {
	for _, outage := range []time.Duration{10 * time.Second, 100 * time.Second, 290 * time.Second, 71 * time.Hour} {
		t.Run(outage.String(), func(t *testing.T) {
			runInNetwork(t, func(n *network) {
				n.isDown = true
				backlog := append(n.add("good", wire.LogoutNew, 5), n.add("good", wire.LogoutScheduled, 5)...)
				n.startPortal()
				n.pass(outage)

				n.change(func() { n.isDown = false })
				n.requireAcceptedWithin(requestTimeout+retryPause, backlog)
			})
		})
	}
}

func TestLogoutThatMeetsABriefOutageDoesNotWaitForFailingOnes(t *testing.T) {
	runInNetwork(t, func(n *network) {
		n.add("failing", wire.LogoutNew, 100)
		n.startPortal()
		n.pass(time.Hour)

		n.change(func() { n.isDown = true })
		unlucky := n.add("good", wire.LogoutNew, 1)
		n.pass(5 * time.Second)
		n.change(func() { n.isDown = false })
		n.requireAcceptedWithin(2*retryPause, unlucky)
	})
}

func TestRepeatDoesNotWaitForFailingLogouts(t *testing.T) {
	runInNetwork(t, func(n *network) {
		n.add("failing", wire.LogoutNew, 10)
		n.startPortal()
		n.pass(time.Hour)

		n.requireAcceptedWithin(atOnce, n.add("good", wire.LogoutScheduled, 3))
	})
}

func TestRepeatNeverGoesBeforeAFirstTry(t *testing.T) {
	runInNetwork(t, func(n *network) {
		repeat := n.add("good", wire.LogoutScheduled, 1)[0]
		n.add("hanging", wire.LogoutNew, maxFirstTries+1)
		n.startPortal()

		n.pass(requestTimeout)
		if n.requests != maxFirstTries || repeat.requests != 0 {
			t.Errorf("%d requests, of which %d are for the repeat", n.requests, repeat.requests)
		}
	})
}

func TestRestartedPortalSignsNoFirstTryAgain(t *testing.T) {
	runInNetwork(t, func(n *network) {
		n.add("failing", wire.LogoutNew, 100)
		stop := n.startPortal()
		n.pass(time.Minute)
		stop()

		n.startPortal()
		n.pass(time.Minute)
		if n.signatures != 101 {
			t.Errorf("%d signatures, want one for each logout and one retry", n.signatures)
		}
	})
}

func TestFirstTrySurvivesALostReplyOfTheCluster(t *testing.T) {
	runInNetwork(t, func(n *network) {
		n.add("failing", wire.LogoutNew, 10)
		n.startPortal()
		n.pass(2 * time.Minute)

		n.change(func() { n.losesReply = true })
		n.requireAcceptedWithin(leaseTime+2*atOnce, n.add("good", wire.LogoutNew, 1))
	})
}

func TestLogoutsThatHangHoldUpNoOthers(t *testing.T) {
	runInNetwork(t, func(n *network) {
		n.startPortal()
		hanging.CheckOthersArrive(n.t, func(item hanging.Item) {
			if hanging.Hangs(item.Name) {
				n.add("hanging", wire.LogoutNew, 1)
				return
			}
			logout := n.add("good", wire.LogoutNew, 1)[0]
			for isAccepted := false; !isAccepted; <-time.After(signingTime) {
				n.change(func() { isAccepted = logout.isAccepted })
			}
			item.Arrive()
		})
	})
}
