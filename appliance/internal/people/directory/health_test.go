package directory

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const (
	fastTrip = 10 * time.Millisecond
	slowTrip = 550 * time.Millisecond
)

// timingOf is that of a server whose round trips all take the same time.
func timingOf(trip time.Duration) timing { return timing{connect: trip, bind: trip, search: trip} }

// simulation has a tracker with its probers, for two servers whose round trips take virtual time.
type simulation struct {
	*healthTracker
	t      *testing.T
	trip   atomic.Int64 // of the first server; the second one is always fast
	probes atomic.Int64 // of the first server
	isUp   atomic.Bool  // the first server's gauge
}

func startSimulation(t *testing.T) *simulation {
	s := &simulation{healthTracker: newHealthTracker(make([]server, 2)), t: t}
	s.trip.Store(int64(fastTrip))
	s.observer = func(status ServerStatus) {
		if status.Number == 1 {
			s.isUp.Store(status.Err == nil && status.Slowness == nil)
		}
	}

	for index := range 2 {
		go s.keepProbing(t.Context(), index, func() { s.probe(index) })
	}
	time.Sleep(time.Second)
	return s
}

// wait lets some round trips to a server pass, or the time limit.
func (s *simulation) wait(index, trips int) (result, timing) {
	trip := fastTrip
	if index == 0 {
		trip = time.Duration(s.trip.Load())
	}

	began, needed := time.Now(), time.Duration(trips)*trip
	select {
	case <-time.After(min(needed, serverTimeout)):
	case <-s.t.Context().Done():
	}
	if needed > serverTimeout {
		return newResult(began, context.DeadlineExceeded), timing{}
	}
	return newResult(began, nil), timingOf(trip)
}

func (s *simulation) probe(index int) {
	if index == 0 {
		s.probes.Add(1)
	}
	r, measured := s.wait(index, 3)
	s.recordProbe(s.t.Context(), index, r, measured)
}

func (s *simulation) firstChoice() int { return orderServers(s.snapshot(), time.Now())[0] }

// askUntil asks one question after the other, a second apart, and returns the time until a condition holds.
func (s *simulation) askUntil(trips int, condition func() bool) time.Duration {
	began := time.Now()
	for !condition() && time.Since(began) < time.Hour {
		index := s.firstChoice()
		r, _ := s.wait(index, trips)
		s.recordQuestion(s.t.Context(), index, r)
		time.Sleep(time.Second)
	}
	return time.Since(began)
}

func TestSlowServerIsLeftAndReturnedTo(t *testing.T) {
	for name, fault := range map[string]struct {
		trip  time.Duration
		trips int // of a question
	}{
		"lookups on a kept connection": {slowTrip, 1},
		"sign-ins that just fit":       {slowTrip, 5},
		"sign-ins that time out":       {slowTrip, 7},
		"probes that time out":         {8 * time.Second, 5},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startSimulation(t)

				s.trip.Store(int64(fault.trip))
				if took := s.askUntil(fault.trips, func() bool { return s.firstChoice() == 1 }); took > 12*time.Second {
					t.Errorf("the server is left after %v", took)
				}
				if took := s.askUntil(fault.trips, s.isUp.Load); took < time.Hour {
					t.Errorf("the server is up after %v of its fault", took)
				}

				s.trip.Store(int64(fastTrip))
				if took := s.askUntil(fault.trips, s.isUp.Load); took > 10*time.Second {
					t.Errorf("the server is up only %v after its fault", took)
				}
				took := s.askUntil(fault.trips, func() bool { return s.firstChoice() == 0 })
				if (took - time.Minute).Abs() > 2*time.Second {
					t.Errorf("the server is first again after %v of health", took)
				}
			})
		})
	}
}

func TestProbesAreRateLimited(t *testing.T) {
	for name, c := range map[string]struct {
		trips int   // of a question
		most  int64 // probes in an hour
	}{
		"fast answers":                       {1, 121},
		"slow answers from a healthy server": {100, 721},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startSimulation(t)

				s.askUntil(c.trips, func() bool { return !s.isUp.Load() })
				if probes := s.probes.Load(); probes < 119 || probes > c.most || !s.isUp.Load() {
					t.Errorf("%d probes in an hour, and the server is up: %t", probes, s.isUp.Load())
				}
			})
		})
	}
}

var noon = time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)

// between is an answer that begins and ends some seconds after noon.
func between(began, ended time.Duration) result {
	return result{began: noon.Add(began * time.Second), ended: noon.Add(ended * time.Second)}
}

func failedAt(second time.Duration) serverHealth {
	r := between(second, second)
	r.failure = errors.New("refused")
	return serverHealth{}.afterProbe(r, timing{})
}

func TestSlownessNeedsTwoProbes(t *testing.T) {
	slow, fast := timingOf(slowTrip), timingOf(fastTrip)
	once := serverHealth{}.afterProbe(between(0, 2), slow)
	twice := once.afterProbe(between(2, 4), slow)
	overlapping := once.afterProbe(between(1, 3), slow)

	for name, c := range map[string]struct {
		health serverHealth
		want   rank
	}{
		"one slow probe":            {once, rankHealthy},
		"two":                       {twice, rankSlow},
		"two at once":               {overlapping, rankHealthy},
		"two at once, and a third":  {overlapping.afterProbe(between(2, 4), slow), rankSlow},
		"a fast one between them":   {once.afterProbe(between(2, 2), fast).afterProbe(between(3, 5), slow), rankHealthy},
		"one after a failure":       {failedAt(0).afterProbe(between(1, 3), slow), rankSlow},
		"two, and a cheap question": {twice.afterQuestion(between(5, 5)), rankSlow},
		"two, and a fast probe":     {twice.afterProbe(between(5, 5), fast), rankRecovering},
	} {
		if got := c.health.rankAt(noon.Add(10 * time.Second)); got != c.want {
			t.Errorf("%s: rank %d, want %d", name, got, c.want)
		}
	}
}

func TestServerThatRejectsTheConnectorIsNotProbedMoreOften(t *testing.T) {
	if got := failedAt(0).nextProbeAt().Sub(noon); got != probeInterval {
		t.Errorf("the next probe is after %v", got)
	}
}

func TestOrderOfServers(t *testing.T) {
	healthy, recovering := serverHealth{}, serverHealth{recoveredAt: noon}
	slow, tooSlow := serverHealth{speed: timingOf(slowTrip)}, serverHealth{speed: timingOf(900 * time.Millisecond)}

	for name, c := range map[string]struct {
		servers           []serverHealth
		want, wantForSync []int
	}{
		"all healthy": {[]serverHealth{healthy, healthy}, []int{0, 1}, []int{0, 1}},
		"all slow":    {[]serverHealth{{speed: timingOf(slowTrip + fastTrip)}, slow}, []int{0, 1}, []int{0, 1}},
		"all slow, and the first has timed out": {
			[]serverHealth{{speed: slow.speed, failedAt: noon}, slow}, []int{1, 0}, []int{0, 1},
		},
		"all failed":     {[]serverHealth{failedAt(2), failedAt(1)}, []int{1, 0}, []int{1, 0}},
		"first is slow":  {[]serverHealth{slow, healthy}, []int{1, 0}, []int{0, 1}},
		"first is back":  {[]serverHealth{recovering, healthy}, []int{1, 0}, []int{0, 1}},
		"an old failure": {[]serverHealth{failedAt(-60), healthy}, []int{1, 0}, []int{0, 1}},
		"every rank": {
			[]serverHealth{failedAt(0), tooSlow, slow, recovering, healthy}, []int{4, 3, 2, 1, 0}, []int{4, 3, 2, 1, 0},
		},
	} {
		now := noon.Add(10 * time.Second)
		got, gotForSync := orderServers(c.servers, now), orderServersForSync(c.servers, now)
		if !slices.Equal(got, c.want) || !slices.Equal(gotForSync, c.wantForSync) {
			t.Errorf("%s: %v, and %v for a sync; want %v and %v", name, got, gotForSync, c.want, c.wantForSync)
		}
	}
}

func TestTimingThresholds(t *testing.T) {
	oneSecond := timing{bind: time.Second, search: time.Second}
	for name, c := range map[string]struct {
		timing                           timing
		isSlow, fitsPassword, fitsLookup bool
	}{
		"another continent":          {timingOf(300 * time.Millisecond), false, true, true},
		"0.55 s for each operation":  {timing{bind: slowTrip, search: slowTrip}, true, true, true},
		"0.55 s for each round trip": {timingOf(slowTrip), true, true, true},
		"1 s for each operation":     {oneSecond, true, false, true},
		"2 s for each search":        {timing{search: 2 * time.Second}, true, true, true},
	} {
		password, lookup := c.timing.checkFits(cheapestPasswordSignIn), c.timing.checkFits(cheapestLookup)
		if c.timing.isSlow() != c.isSlow || (password == nil) != c.fitsPassword || (lookup == nil) != c.fitsLookup {
			t.Errorf("%s: slow: %t; password: %v; lookup: %v", name, c.timing.isSlow(), password, lookup)
		}
	}
}
