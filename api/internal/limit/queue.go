package limit

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// Queue shares the time of a TPM, which does one slow thing at a time. A call that has reached the module can't be taken back. So
// calls wait here, where they can be refused or give up, and the chip computes nothing for callers that have left.
//
// Callers wait in lanes. The next turn goes to the lane that has used the least time (stride scheduling), so a flood in one lane
// starves no other one. A lane that is alone gets all the time. The zero value is ready for use.
type Queue struct {
	mu      sync.Mutex // guards what follows
	lanes   []*laneState
	running int           // turns that have begun and not ended
	pace    time.Duration // the charge of the lane that got the last turn
	freedAt time.Time     // when the last turn ended
}

// Lane is one kind of work. Equal values are the same lane.
type Lane struct {
	Name        string
	Cost        int           // at least 1. While two lanes wait, the one with twice the cost gets half as much time
	RefuseAbove time.Duration // a caller is refused at once if the backlog before it is longer
	MaxWait     time.Duration // a caller that has waited for so long is refused
}

type laneState struct {
	Lane
	waiting     []chan struct{} // the oldest first; each is closed when its turn begins
	charge      time.Duration   // the chip's time for its turns, times Cost
	typicalTurn time.Duration   // a moving average
}

const (
	// turnsAtOnce is one turn in the chip and one before it, so that the chip never waits for the node.
	turnsAtOnce = 2
	// maxCountedTurn bounds what a turn counts for. Otherwise a chip that has stalled once would seem slow for long.
	maxCountedTurn = time.Second
	// averagedTurns is about how many turns make up typicalTurn.
	averagedTurns = 8
)

// ErrBusy says that a caller didn't get a turn.
var ErrBusy = errors.New("the TPM has more to do than it can finish in time")

// Enter waits for a turn, which lasts until leave is called. Its only error is ErrBusy, also if the context ends.
func (q *Queue) Enter(ctx context.Context, lane Lane) (leave func(), err error) {
	l, turn := q.enqueue(lane)
	if turn == nil {
		return nil, ErrBusy
	}
	ctx, cancel := context.WithTimeout(ctx, lane.MaxWait)
	defer cancel()
	select {
	case <-turn:
	case <-ctx.Done():
		if q.withdraw(l, turn) {
			return nil, ErrBusy
		}
	}
	began := time.Now()
	return func() { q.endTurn(l, began) }, nil
}

// ExpectedWait estimates how long a new caller in a lane would wait for the chip.
func (q *Queue) ExpectedWait(lane Lane) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.findOrAddLane(lane)
	return time.Duration(q.running)*l.typicalTurn + backlog(l, q.lanes)
}

// enqueue returns no turn if the lane is full.
func (q *Queue) enqueue(lane Lane) (_ *laneState, turn chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.findOrAddLane(lane)
	if backlog(l, q.lanes) > l.RefuseAbove {
		return l, nil
	}
	l.charge = max(l.charge, q.pace) // a lane saves up no time while it is idle
	turn = make(chan struct{})
	l.waiting = append(l.waiting, turn)
	q.beginNextTurn()
	return l, turn
}

func (q *Queue) findOrAddLane(lane Lane) *laneState {
	if i := slices.IndexFunc(q.lanes, func(l *laneState) bool { return l.Lane == lane }); i >= 0 {
		return q.lanes[i]
	}
	l := &laneState{Lane: lane}
	q.lanes = append(q.lanes, l)
	return l
}

// withdraw takes a caller out of its lane. It is false if the turn has begun meanwhile.
func (q *Queue) withdraw(l *laneState, turn chan struct{}) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(l.waiting, turn)
	if i >= 0 {
		l.waiting = slices.Delete(l.waiting, i, i+1)
	}
	return i >= 0
}

func (q *Queue) endTurn(l *laneState, began time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	took := min(now.Sub(began), now.Sub(q.freedAt), maxCountedTurn) // until freedAt, the chip worked for another turn
	l.charge += took * time.Duration(l.Cost)
	l.typicalTurn = movingAverage(l.typicalTurn, took)
	q.freedAt = now
	q.running--
	q.beginNextTurn()
}

func (q *Queue) beginNextTurn() {
	l := leastChargedLane(q.lanes)
	if l == nil || q.running == turnsAtOnce {
		return
	}
	q.running++
	q.pace = max(q.pace, l.charge)
	close(l.waiting[0])
	l.waiting = l.waiting[1:]
}

// backlog estimates the time until all who wait in a lane have had their turn. Meanwhile, each lane of the same cost gets as many turns.
// An empty lane has none, so it takes a caller however slow the chip is.
func backlog(own *laneState, all []*laneState) (total time.Duration) {
	for _, l := range all {
		if l.Cost == own.Cost {
			total += time.Duration(min(len(l.waiting), len(own.waiting))) * l.typicalTurn
		}
	}
	return total
}

// leastChargedLane chooses among the lanes in which somebody waits. It returns nil if there is none.
func leastChargedLane(lanes []*laneState) (least *laneState) {
	for _, l := range lanes {
		if len(l.waiting) > 0 && (least == nil || l.charge < least.charge) {
			least = l
		}
	}
	return least
}

func movingAverage(average, sample time.Duration) time.Duration {
	if average == 0 {
		return sample
	}
	return average + (sample-average)/averagedTurns
}
