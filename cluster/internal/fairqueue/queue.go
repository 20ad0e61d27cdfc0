// Package fairqueue shares the time of a device that does one slow thing at a time, such as a TPM. A call that has reached
// the device can't be taken back. So calls wait here, where they can be refused or give up.
//
// Callers wait in a tree of lanes: by class of work, then by client, and then by the source that the client names. At
// each level, the next turn goes to the lane that has used the least time (hierarchical fair queueing). So a flood
// starves no other lane, and a client that invents sources only divides its own share. A lane that is alone gets all
// the time.
package fairqueue

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// Class is one kind of work. Equal values are the same class.
type Class struct {
	Name string
	// Cost is at least 1. While two classes wait, the one with twice the cost gets half as much time.
	Cost int
	// IsUrgent lets a turn begin beside any other. Of all other classes together, one turn runs at a time. So urgent
	// work never finds two long turns ahead of it in the device.
	IsUrgent bool
}

// Request says in which lane a caller waits, and for how long.
type Request struct {
	Class Class
	// Path names the lanes below the class, the widest first. Names may be empty.
	Path [3]string
	// MaxBacklog refuses the caller at once if more work of its class is ahead; 0: no limit.
	MaxBacklog time.Duration
	// Deadline refuses a caller that is still waiting; zero: only the context ends the wait.
	Deadline time.Time
	// IsContinuation marks more work for a caller that has had a turn. It goes first, and is never refused. Its lane
	// pays for it afterwards.
	IsContinuation bool
}

// ErrBusy says that a caller was refused.
var ErrBusy = errors.New("the device has more to do than it can finish in time")

const (
	// turnsAtOnce is one turn in the device and one before it, so that the device never waits for the next caller.
	turnsAtOnce = 2
	// maxTypicalTurn bounds a sample of a class's average. Otherwise a device that has stalled once would seem slow for long.
	maxTypicalTurn = 3 * time.Second
	// averagedTurns is about how many turns make up that average.
	averagedTurns = 8
)

// Queue gives out turns at one device. The zero value is ready for use.
type Queue struct {
	mu            sync.Mutex // guards what follows
	root          lane
	continuations []*turn // waiting, the oldest first
	running       []*turn
	freedAt       time.Time               // when the last turn ended
	typical       map[Class]time.Duration // a moving average of a caller's time, with its continuations
}

// turn is the place of one caller.
type turn struct {
	Request
	lane    *lane
	granted chan struct{} // closed when the turn begins
	began   time.Time
	prepaid time.Duration // the estimate that its lanes were charged when it began
}

// Enter waits for a turn, which lasts until leave is called. The error is ErrBusy, or that of the context.
func (q *Queue) Enter(ctx context.Context, r Request) (leave func(), err error) {
	t := q.enqueue(r)
	if t == nil {
		return nil, ErrBusy
	}

	var expired <-chan time.Time
	if !r.Deadline.IsZero() && !r.IsContinuation {
		expired = time.After(time.Until(r.Deadline))
	}
	select {
	case <-t.granted:
	case <-expired:
		err = ErrBusy
	case <-ctx.Done():
		err = ctx.Err()
	}

	if err != nil && q.withdraw(t) {
		return nil, err
	}
	return func() { q.endTurn(t) }, nil
}

// ExpectedWait estimates how long a new caller would wait for the device.
func (q *Queue) ExpectedWait(r Request) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	own := q.root.findOrAddLane(r.Class, r.Path)
	defer q.forgetIdleLanes(own)

	wait := own.estimateBacklog(q.typical[r.Class])
	for _, t := range q.running {
		wait += q.typical[t.Class]
	}
	return wait
}

// WasUsedWithin reports whether a caller has waited or had a turn during the last period of this length.
func (q *Queue) WasUsedWithin(period time.Duration) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.root.users > 0 || time.Since(q.freedAt) < period
}

// enqueue returns nil if the backlog is too long.
func (q *Queue) enqueue(r Request) *turn {
	q.mu.Lock()
	defer q.mu.Unlock()
	t := &turn{Request: r, lane: q.root.findOrAddLane(r.Class, r.Path), granted: make(chan struct{})}

	switch {
	case r.IsContinuation:
		q.continuations = append(q.continuations, t)
	case r.MaxBacklog > 0 && t.lane.estimateBacklog(q.typical[r.Class]) > r.MaxBacklog:
		q.forgetIdleLanes(t.lane)
		return nil
	default:
		t.lane.addWaiter(t)
	}

	t.lane.countUsers(1)
	q.beginTurns()
	return t
}

// withdraw takes a caller out of the queue. It is false if the turn has begun meanwhile.
func (q *Queue) withdraw(t *turn) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if slices.Contains(q.running, t) {
		return false
	}

	q.dequeue(t)
	t.lane.countUsers(-1)
	q.forgetIdleLanes(t.lane)
	return true
}

func (q *Queue) dequeue(t *turn) {
	if t.IsContinuation {
		q.continuations = without(q.continuations, t)
	} else {
		t.lane.removeWaiter(t)
	}
}

// beginTurns fills the free places at the device.
func (q *Queue) beginTurns() {
	for len(q.running) < turnsAtOnce {
		t := q.chooseNextTurn()
		if t == nil {
			return
		}

		if !t.IsContinuation {
			t.prepaid = q.typical[t.Class] // otherwise one lane could take both places before it is charged
			t.lane.keepPace()
			t.lane.charge(t.prepaid)
		}
		q.dequeue(t)
		q.running = append(q.running, t)
		t.began = time.Now()
		close(t.granted)
	}
}

// chooseNextTurn returns nil if nobody may begin.
func (q *Queue) chooseNextTurn() *turn {
	takesAnyClass := !slices.ContainsFunc(q.running, func(t *turn) bool { return !t.Class.IsUrgent })
	mayBegin := func(c Class) bool { return takesAnyClass || c.IsUrgent }

	for _, t := range q.continuations {
		if mayBegin(t.Class) {
			return t
		}
	}
	return q.root.findNextWaiter(mayBegin)
}

func (q *Queue) endTurn(t *turn) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	took := min(now.Sub(t.began), now.Sub(q.freedAt)) // until freedAt, the device worked for another turn
	q.freedAt = now

	t.lane.charge(took - t.prepaid)
	t.lane.advancePace(took)
	q.recordTypicalTurn(t, min(took, maxTypicalTurn))

	q.running = without(q.running, t)
	t.lane.countUsers(-1)
	q.forgetIdleLanes(t.lane)
	q.beginTurns()
}

func (q *Queue) recordTypicalTurn(t *turn, took time.Duration) {
	if q.typical == nil {
		q.typical = map[Class]time.Duration{}
	}

	switch average := q.typical[t.Class]; {
	case average == 0:
		q.typical[t.Class] = took
	case t.IsContinuation: // it lengthens a sample that was counted
		q.typical[t.Class] = min(average+took/averagedTurns, maxTypicalTurn)
	default:
		q.typical[t.Class] = average + (took-average)/averagedTurns
	}
}

// forgetIdleLanes bounds the tree. While the device is idle, nobody is owed anything, so all charges are forgotten.
func (q *Queue) forgetIdleLanes(changed *lane) {
	if q.root.users == 0 {
		q.root = lane{}
		return
	}
	for l := changed.parent; l != nil; l = l.parent {
		l.dropSettledChildren()
	}
}

func without(turns []*turn, gone *turn) []*turn {
	return slices.DeleteFunc(turns, func(t *turn) bool { return t == gone })
}
