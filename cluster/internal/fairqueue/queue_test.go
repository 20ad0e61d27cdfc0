package fairqueue

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const (
	maxWait    = 2 * time.Second
	maxBacklog = time.Second
	codeTakes  = 100 * time.Millisecond
)

var (
	codes   = Class{Name: "codes", Cost: 1, IsUrgent: true}
	guesses = Class{Name: "guesses", Cost: 4}
	imports = Class{Name: "imports", Cost: 9}
)

// chip does one thing at a time, in the virtual time of a synctest bubble.
type chip struct {
	Queue
	busy chan struct{}
}

func runWithChip(t *testing.T, test func(*testing.T, *chip)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, &chip{busy: make(chan struct{}, 1)}) })
}

func newRequest(class Class, path ...string) Request {
	r := Request{Class: class, MaxBacklog: maxBacklog, Deadline: time.Now().Add(maxWait)}
	copy(r.Path[:], path)
	return r
}

func (c *chip) use(r Request, takes time.Duration) error {
	leave, err := c.Enter(context.Background(), r)
	if err != nil {
		return err
	}
	defer leave()
	c.busy <- struct{}{}
	<-time.After(takes)
	<-c.busy
	return nil
}

// traffic is a stream of callers that come at random times.
type traffic struct {
	request func(n int) Request
	takes   time.Duration
	load    float64 // the offered work, as a multiple of what the chip can do
}

func fromLane(class Class, path ...string) func(int) Request {
	return func(int) Request { return newRequest(class, path...) }
}

type outcome struct {
	share       float64 // of the chip's time
	served      float64 // of the callers
	longestWait time.Duration
}

// offer runs all streams together for two minutes.
func (c *chip) offer(streams ...traffic) []outcome {
	const lasting = 2 * time.Minute
	outcomes := make([]outcome, len(streams))
	var all sync.WaitGroup
	for i, s := range streams {
		all.Go(func() {
			random, end := rand.New(rand.NewPCG(1, uint64(i))), time.Now().Add(lasting)
			var callers sync.WaitGroup
			var mu sync.Mutex
			n, served := 0, 0
			for ; time.Now().Before(end); n++ {
				r, began := s.request(n), time.Now()
				callers.Go(func() {
					err := c.use(r, s.takes)
					mu.Lock()
					defer mu.Unlock()
					outcomes[i].longestWait = max(outcomes[i].longestWait, time.Since(began))
					if err == nil {
						served++
					}
				})
				<-time.After(time.Duration(random.ExpFloat64() * float64(s.takes) / s.load))
			}
			callers.Wait()
			outcomes[i].served = float64(served) / float64(n)
			outcomes[i].share = float64(served) * float64(s.takes) / float64(lasting)
		})
	}
	all.Wait()
	return outcomes
}

func TestQueueSharesTheChipsTime(t *testing.T) {
	flood := func(request func(int) Request, takes time.Duration) traffic { return traffic{request, takes, 5} }
	inventedSources := func(n int) Request { return newRequest(codes, "vpn", fmt.Sprint(n)) }
	for name, c := range map[string]struct {
		streams []traffic
		shares  []float64
	}{
		"a lane that is alone": {[]traffic{flood(fromLane(guesses), codeTakes)}, []float64{1}},
		"by cost, against short turns": {
			[]traffic{flood(fromLane(codes), codeTakes), flood(fromLane(guesses), 20*time.Millisecond)}, []float64{0.8, 0.2},
		},
		"by cost, against long turns": {
			[]traffic{flood(fromLane(codes), codeTakes), flood(fromLane(imports), 500*time.Millisecond)}, []float64{0.9, 0.1},
		},
		"a class gains nothing by having more clients": {
			[]traffic{flood(fromLane(codes), codeTakes), flood(fromLane(guesses, "a"), codeTakes), flood(fromLane(guesses, "b"), codeTakes)},
			[]float64{0.8, 0.1, 0.1},
		},
		"a client gains nothing by inventing sources": {
			[]traffic{flood(fromLane(codes, "web"), codeTakes), flood(inventedSources, codeTakes)}, []float64{0.5, 0.5},
		},
	} {
		t.Run(name, func(t *testing.T) {
			runWithChip(t, func(t *testing.T, chip *chip) {
				for i, got := range chip.offer(c.streams...) {
					if math.Abs(got.share-c.shares[i]) > 0.05 {
						t.Errorf("stream %d gets %.2f of the time, want %.2f", i, got.share, c.shares[i])
					}
				}
			})
		})
	}
}

func TestFloodCostsOnlyItsOwnSource(t *testing.T) {
	for name, flood := range map[string]func(int) Request{
		"another class":   fromLane(guesses, "radius", "office"),
		"another client":  fromLane(codes, "web"),
		"another gateway": fromLane(codes, "radius", "vpn"),
		"invented addresses of another network": func(n int) Request {
			return newRequest(codes, "radius", "vpn", fmt.Sprint(n))
		},
	} {
		t.Run(name, func(t *testing.T) {
			runWithChip(t, func(t *testing.T, c *chip) {
				users := c.offer(traffic{fromLane(codes, "radius", "office"), codeTakes, 0.2}, traffic{flood, codeTakes, 10})[0]
				if users.served < 1 {
					t.Errorf("%.3f of the users are served", users.served)
				}
			})
		})
	}
}

func TestStreamOfNewSourcesStarvesNoBusyOne(t *testing.T) {
	runWithChip(t, func(t *testing.T, c *chip) {
		homes := func(n int) Request { return newRequest(codes, "portal", fmt.Sprint(n)) }
		office := c.offer(traffic{fromLane(codes, "portal", "office"), codeTakes, 1}, traffic{homes, codeTakes, 3})[0]
		if office.share < 0.02 {
			t.Errorf("the office gets %.3f of the time", office.share)
		}
	})
}

func TestOverloadKeepsTheChipBusyForCallersThatStillWait(t *testing.T) {
	for _, load := range []float64{0.5, 3, 10} {
		for _, sources := range []int{1, 1000} {
			runWithChip(t, func(t *testing.T, c *chip) {
				request := func(n int) Request { return newRequest(codes, "web", fmt.Sprint(n%sources)) }
				got := c.offer(traffic{request, codeTakes, load})[0]

				if load < 1 && got.served < 1 || load > 1 && got.share < 0.99 || got.longestWait > maxWait+turnsAtOnce*codeTakes {
					t.Errorf("at %v times the capacity, from %d sources: %+v", load, sources, got)
				}
				if len(c.root.children) > 0 {
					t.Error("an idle queue keeps lanes")
				}
			})
		}
	}
}

func TestQueueForgetsSourcesWhileItIsBusy(t *testing.T) {
	runWithChip(t, func(t *testing.T, c *chip) {
		var most atomic.Int64
		request := func(n int) Request {
			c.mu.Lock()
			defer c.mu.Unlock()
			most.Store(max(most.Load(), int64(countLanes(&c.root))))
			return newRequest(guesses, "portal", fmt.Sprint(n))
		}
		c.offer(traffic{fromLane(codes), codeTakes / 5, 3}, traffic{request, codeTakes / 5, 1})
		if most.Load() > 1200 {
			t.Errorf("the queue had %d lanes; all 6,000 sources would have 12,000", most.Load())
		}
	})
}

func countLanes(l *lane) int {
	count := 1
	for _, child := range l.children {
		count += countLanes(child)
	}
	return count
}

func TestQueueRefusesAtOnceWhatWouldWaitTooLong(t *testing.T) {
	runWithChip(t, func(t *testing.T, c *chip) {
		if err := c.use(newRequest(codes), codeTakes); err != nil {
			t.Fatal(err)
		}
		const admitted = turnsAtOnce + 11 // the last one has a second of work before it in the lane
		var callers sync.WaitGroup
		for range admitted {
			callers.Go(func() {
				if err := c.use(newRequest(codes), codeTakes); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		if got := c.ExpectedWait(newRequest(codes)); got != admitted*codeTakes {
			t.Errorf("the expected wait is %v, want %v", got, admitted*codeTakes)
		}

		began := time.Now()
		if err := c.use(newRequest(codes), codeTakes); !errors.Is(err, ErrBusy) || time.Since(began) != 0 {
			t.Errorf("one more gets %v after %v, want ErrBusy at once", err, time.Since(began))
		}
		if err := c.use(newRequest(codes, "other"), codeTakes); err != nil || time.Since(began) > (turnsAtOnce+1)*codeTakes {
			t.Errorf("another lane gets %v after %v, want the next turn", err, time.Since(began))
		}
		callers.Wait()
	})
}

func TestUrgentWorkFindsOneLongTurnAheadAtMost(t *testing.T) {
	runWithChip(t, func(t *testing.T, c *chip) {
		const importTakes = time.Second
		users := c.offer(traffic{fromLane(codes), codeTakes, 0.01}, traffic{fromLane(imports), importTakes, 5})[0]
		if users.served < 1 || users.longestWait > importTakes+3*codeTakes {
			t.Errorf("%+v", users)
		}
	})
}

func TestContinuationGoesFirstAndIsNeverRefused(t *testing.T) {
	runWithChip(t, func(t *testing.T, c *chip) {
		var others sync.WaitGroup
		defer others.Wait()
		others.Go(func() { c.offer(traffic{fromLane(codes), codeTakes, 10}) })
		<-time.After(time.Minute)

		late := newRequest(guesses)
		late.IsContinuation, late.Deadline = true, time.Now().Add(-time.Hour)
		for range 3 {
			began := time.Now()
			if err := c.use(late, codeTakes); err != nil || time.Since(began) > (turnsAtOnce+1)*codeTakes {
				t.Errorf("%v after %v", err, time.Since(began))
			}
		}
	})
}

func TestQueueRecoversFromAStalledChip(t *testing.T) {
	runWithChip(t, func(t *testing.T, c *chip) {
		var stalled sync.WaitGroup
		for range turnsAtOnce {
			stalled.Go(func() { _ = c.use(newRequest(codes), time.Minute) })
		}
		synctest.Wait()

		began := time.Now()
		if _, err := c.Enter(t.Context(), newRequest(codes)); !errors.Is(err, ErrBusy) || time.Since(began) != maxWait {
			t.Errorf("got %v after %v, want ErrBusy after %v", err, time.Since(began), maxWait)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := c.Enter(ended, newRequest(codes)); !errors.Is(err, context.Canceled) {
			t.Errorf("a caller that has left gets %v", err)
		}
		stalled.Wait()

		if got := c.ExpectedWait(newRequest(codes)); got != 0 {
			t.Errorf("those who were refused still have a place: the expected wait is %v", got)
		}
		if got := c.offer(traffic{fromLane(codes), codeTakes, 5})[0]; got.share < 0.99 {
			t.Errorf("afterwards, codes get %.2f of the time", got.share)
		}
	})
}
