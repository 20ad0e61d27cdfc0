package limit

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var (
	codes   = Lane{Name: "codes", Cost: 1, RefuseAbove: time.Second, MaxWait: 2 * time.Second}
	guesses = Lane{Name: "guesses", Cost: 4, RefuseAbove: time.Second, MaxWait: 2 * time.Second}
)

// chip does one thing at a time, in the time of a synctest bubble.
type chip struct {
	Queue
	busy chan struct{}
}

func newChip() *chip { return &chip{busy: make(chan struct{}, 1)} }

func (c *chip) use(ctx context.Context, lane Lane, takes time.Duration) error {
	leave, err := c.Enter(ctx, lane)
	if err != nil {
		return err
	}
	defer leave()
	c.busy <- struct{}{}
	time.Sleep(takes)
	<-c.busy
	return nil
}

// flood offers five times the work that the chip can do. It returns the share of that time which the lane got.
func (c *chip) flood(lane Lane, takes, lasting time.Duration) float64 {
	var callers sync.WaitGroup
	var done atomic.Int64
	for range 5 * lasting / takes {
		callers.Go(func() {
			if c.use(context.Background(), lane, takes) == nil {
				done.Add(1)
			}
		})
		time.Sleep(takes / 5)
	}
	share := float64(done.Load()) * float64(takes) / float64(lasting)
	callers.Wait()
	return share
}

func TestQueueSharesTheChipsTimeByCost(t *testing.T) {
	for _, guessTakes := range []time.Duration{10 * time.Millisecond, 200 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			c := newChip()
			want := func(lane Lane, takes time.Duration, share float64) {
				if got := c.flood(lane, takes, time.Minute); math.Abs(got-share) > 0.03 {
					t.Errorf("with guesses of %v, %s get %.2f of the time, want %.2f", guessTakes, lane.Name, got, share)
				}
			}
			want(guesses, guessTakes, 1) // alone; this time is neither their debt nor the credit of codes
			var both sync.WaitGroup
			both.Go(func() { want(codes, 50*time.Millisecond, 0.8) })
			both.Go(func() { want(guesses, guessTakes, 0.2) })
			both.Wait()
		})
	}
}

func TestQueueRefusesAtOnceWhatWouldWaitTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const takes = 100 * time.Millisecond
		c, ctx := newChip(), t.Context()
		if err := c.use(ctx, codes, takes); err != nil {
			t.Fatal(err)
		}
		const admitted = turnsAtOnce + 11 // the last one has a second of work before it in the lane
		var callers sync.WaitGroup
		for range admitted {
			callers.Go(func() {
				if err := c.use(ctx, codes, takes); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		if got := c.ExpectedWait(codes); got != admitted*takes {
			t.Errorf("the expected wait is %v, want %v", got, admitted*takes)
		}
		began := time.Now()
		if err := c.use(ctx, codes, takes); !errors.Is(err, ErrBusy) || time.Since(began) != 0 {
			t.Errorf("one more gets %v after %v, want ErrBusy at once", err, time.Since(began))
		}
		otherClient := codes
		otherClient.Name = "other"
		if err := c.use(ctx, otherClient, takes); err != nil || time.Since(began) > (turnsAtOnce+1)*takes {
			t.Errorf("another lane gets %v after %v, want the next turn", err, time.Since(began))
		}
		callers.Wait()
		if got := c.ExpectedWait(codes); got != 0 {
			t.Errorf("the expected wait for an idle chip is %v", got)
		}
	})
}

func TestQueueRecoversFromAStalledChip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := newChip(), t.Context()
		var stalled sync.WaitGroup
		for range turnsAtOnce {
			stalled.Go(func() { _ = c.use(ctx, codes, time.Minute) })
		}
		synctest.Wait()
		began := time.Now()
		if _, err := c.Enter(ctx, codes); !errors.Is(err, ErrBusy) || time.Since(began) != codes.MaxWait {
			t.Errorf("got %v after %v, want ErrBusy after %v", err, time.Since(began), codes.MaxWait)
		}
		ended, cancel := context.WithCancel(ctx)
		cancel()
		if _, err := c.Enter(ended, codes); !errors.Is(err, ErrBusy) {
			t.Errorf("a caller that has left gets %v, want ErrBusy", err)
		}
		stalled.Wait()
		if got := c.ExpectedWait(codes); got != 0 {
			t.Errorf("those who were refused still have a place: the expected wait is %v", got)
		}
		if share := c.flood(codes, 50*time.Millisecond, 5*time.Second); share < 0.95 {
			t.Errorf("afterwards, codes get %.2f of the time", share)
		}
	})
}

func TestBacklogCountsLanesOfTheSameCost(t *testing.T) {
	lane := func(cost, waiting int) *laneState {
		return &laneState{Lane: Lane{Cost: cost}, waiting: make([]chan struct{}, waiting), typicalTurn: time.Second}
	}
	all := []*laneState{lane(1, 0), lane(1, 2), lane(1, 5), lane(4, 9)}
	for i, want := range []time.Duration{0, 4 * time.Second, 7 * time.Second, 9 * time.Second} {
		if got := backlog(all[i], all); got != want {
			t.Errorf("lane %d has a backlog of %v, want %v", i, got, want)
		}
	}
}
