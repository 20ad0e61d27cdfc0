package engine

import "time"

const (
	// maxClockOffset is how far a clock may be from the median before its node must not compute codes.
	maxClockOffset = time.Second
	// minClockStep is the smallest step that a node follows. Smaller ones add up until they reach it.
	minClockStep = maxClockOffset / 4
	// maxClockStepSum bounds the sum of the steps that a node follows by itself. A hardware clock that is wrong by 70 parts in a million
	// needs this much after maxDowntime.
	maxClockStepSum = 2 * time.Minute
	// stepsPerDay is how much of that sum is forgotten each day: enough for a machine whose clock is set once a day.
	stepsPerDay = 10 * time.Second
)

// clockOffsets are the members' clocks as one node sees them. Each is given as its distance from that node's steady clock.
type clockOffsets struct {
	own       time.Duration // the node's wall clock
	heard     int           // how many clocks the medians are of; 0: fewer than a majority were heard
	steady    time.Duration // the median of the steady clocks
	wall      time.Duration // the median of the wall clocks
	confirmed bool          // a person has confirmed a clock that agrees with own
}

// isNearWallMedian reports whether most wall clocks agree with the node's.
func (c clockOffsets) isNearWallMedian() bool {
	return c.heard > 0 && (c.own-c.wall).Abs() <= maxClockOffset
}

// stepSum is the sum of the steps that a node has followed. It has a sign, so a step that undoes another one is always allowed.
type stepSum time.Duration

// decay returns what is left of the sum after some time.
func (s stepSum) decay(elapsed time.Duration) stepSum {
	forgotten := stepSum(elapsed / (24 * time.Hour / stepsPerDay))
	return s - min(max(s, -forgotten), forgotten)
}

// decideAdjustment returns how far a node moves its steady clock, and the new sum. Without a person, no series of steps moves any
// node further than maxClockStepSum, and stepsPerDay for each day, beyond the clocks with which the nodes have started.
func (s stepSum) decideAdjustment(c clockOffsets) (time.Duration, stepSum) {
	switch sum := time.Duration(s); {
	case c.own.Abs() < minClockStep:
	case c.confirmed:
		return c.own, 0
	case !c.isNearWallMedian():
	case (sum + c.own).Abs() <= maxClockStepSum:
		return c.own, stepSum(sum + c.own)
	case c.heard > 2 && (c.own-c.steady).Abs() <= maxClockOffset:
		// The others have this time already. The node goes no further than they are, and the step counts as far as it can.
		// Otherwise the nodes could pull each other along without end.
		return c.steady, stepSum(min(max(sum+c.steady, -maxClockStepSum), maxClockStepSum))
	}
	return 0, s
}
