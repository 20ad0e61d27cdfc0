package engine

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// steppedNodes are the clocks of a cluster, each as its distance from the right time.
type steppedNodes struct {
	steady, wall []time.Duration
	sums         []stepSum
}

func newSteppedNodes(n int) *steppedNodes {
	return &steppedNodes{make([]time.Duration, n), make([]time.Duration, n), make([]stepSum, n)}
}

func (s *steppedNodes) follow(i int) {
	move, sum := s.sums[i].decideAdjustment(clockOffsets{
		own: s.wall[i] - s.steady[i], heard: len(s.wall),
		steady: median(slices.Clone(s.steady)) - s.steady[i], wall: median(slices.Clone(s.wall)) - s.steady[i],
	})
	s.steady[i], s.sums[i] = s.steady[i]+move, sum
}

func (s *steppedNodes) pass(d time.Duration) {
	for i, sum := range s.sums {
		s.sums[i] = sum.decay(d)
	}
}

// A false time server sets any clocks to any time, and chooses which nodes notice it first.
func TestStepsMoveNoClockBeyondTheBound(t *testing.T) {
	var furthest time.Duration
	for seed := range uint64(100) {
		random, sign := rand.New(rand.NewPCG(seed, 0)), time.Duration(1-2*int(seed%2))
		s, bound := newSteppedNodes(1+random.IntN(7)), maxClockStepSum
		for range 300 {
			size := []time.Duration{maxClockOffset, maxClockStepSum / 4, 3 * maxClockStepSum}[random.IntN(3)]
			to := s.steady[random.IntN(len(s.wall))] + sign*(time.Duration(random.Int64N(int64(size)))-size/3)
			for _, i := range random.Perm(len(s.wall))[random.IntN(len(s.wall)):] {
				s.wall[i] = to
			}
			if random.IntN(50) == 0 {
				s.pass(24 * time.Hour)
				bound += stepsPerDay
			}
			for _, i := range random.Perm(len(s.wall))[random.IntN(len(s.wall)):] {
				if s.follow(i); s.steady[i].Abs() > bound {
					t.Fatalf("seed %d: node %d is %v off, and the bound is %v", seed, i, s.steady[i], bound)
				}
				furthest = max(furthest, s.steady[i].Abs())
			}
		}
	}
	if furthest < maxClockStepSum {
		t.Errorf("no clock has moved by more than %v, so the bound wasn't tried", furthest)
	}
}

// For a year, the clocks drift by up to 100 parts in a million, and are set right once a day.
func TestStepsOfAnOrdinaryYearAreAllFollowed(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 1))
		s := newSteppedNodes(1 + random.IntN(7))
		drift := make([]time.Duration, len(s.wall))
		for i := range drift {
			drift[i] = 24 * time.Hour / 1e6 * time.Duration(random.IntN(201)-100)
		}
		for day := range 365 {
			s.pass(24 * time.Hour)
			for i := range drift {
				s.steady[i] += drift[i]
			}
			for _, i := range random.Perm(len(drift)) {
				if s.follow(i); s.steady[i].Abs() >= minClockStep {
					t.Fatalf("seed %d, day %d: node %d stays %v off", seed, day, i, s.steady[i])
				}
			}
		}
	}
}

func TestPauseBetweenClockReadingsIsNoStep(t *testing.T) {
	for _, step := range []time.Duration{0, -time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			pause := 2 * time.Second
			node := &Raft{atBoot: time.Now().Round(0).Add(-sinceBoot())}
			node.cfg.Clock = func() time.Time {
				reading := time.Now().Add(step)
				<-time.After(pause)
				pause = 0
				return reading
			}

			if seen := node.wallClockLead(); seen != step {
				t.Errorf("the clock was stepped by %v, but the node sees %v", step, seen)
			}
		})
	}
}
