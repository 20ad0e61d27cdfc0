package engine

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxLogPause is how long a running cluster may write no entry. One that nobody asks writes entries each day.
	maxLogPause = 48 * time.Hour
	// maxDowntime is how long after the log's last entry a node may start and still believe its clock: two weeks of holidays with the
	// weekends around them. It is also what a false time server gains if most nodes start while it lies.
	maxDowntime = 18 * 24 * time.Hour
	// maxClockBehindLog is how far before the log's last entry a node's clock may be at its start.
	maxClockBehindLog = time.Minute
	// watchClockEvery is how often a node looks for steps of its clock, and for a confirmation.
	watchClockEvery = 500 * time.Millisecond
	// maxClockReadGap is how far apart the readings of two clocks may be to count as simultaneous.
	maxClockReadGap = 10 * time.Millisecond
	// maxClockReads is how often readClocks tries.
	maxClockReads = 3
)

// ErrClock is in each error of ClockError.
var ErrClock = errors.New("this node doesn't trust its clock")

// steadyClock is what a node has decided about its wall clock. A time server that lies could else have all nodes accept codes of
// another day.
type steadyClock struct {
	trusted        atomic.Bool  // the clock has agreed with the log or with a person; for the rest of this process
	adjustment     atomic.Int64 // see steadyTime
	stepsUsed      atomic.Int64 // a stepSum
	confirmedUntil atomic.Int64 // by sinceBoot; see isRecentlyConfirmed

	mu           sync.Mutex    // held to move the clock; guards what follows
	stepsUsedAt  time.Duration // by sinceBoot
	confirmation clockConfirmation
}

// isRecentlyConfirmed reports whether a person has lately confirmed the steady clock, as it is now.
func (c *steadyClock) isRecentlyConfirmed() bool {
	return sinceBoot() < time.Duration(c.confirmedUntil.Load())
}

// readClocks returns the wall clock and sinceBoot as of one moment. A busy machine can pause the process between the
// two readings, which would look like a step of the wall clock.
func readClocks(wallClock func() time.Time) (wall time.Time, uptime time.Duration) {
	for range maxClockReads {
		began := time.Now()
		wall, uptime = wallClock().Round(0), sinceBoot()
		if time.Since(began) <= maxClockReadGap {
			break
		}
	}
	return wall, uptime
}

// unadjustedTime is the wall clock at the node's start, plus the time that has passed since. No step of the wall clock changes
// it.
func (r *Raft) unadjustedTime() time.Time { return r.atBoot.Add(sinceBoot()) }

// steadyTime is unadjustedTime plus the steps that this node has followed. After any other step, the wall clock is off, and the
// node answers nothing.
func (r *Raft) steadyTime() time.Time { return r.unadjustedTime().Add(r.clockAdjustment()) }

func (r *Raft) clockAdjustment() time.Duration { return time.Duration(r.clock.adjustment.Load()) }

// wallClockLead is how far the wall clock is ahead of the steady one.
func (r *Raft) wallClockLead() time.Duration {
	wall, uptime := readClocks(r.cfg.Clock)
	return wall.Sub(r.atBoot.Add(uptime + r.clockAdjustment()))
}

var processStart = time.Now()

func (r *Raft) keepAdjustingSteadyClock() {
	for tick := time.Tick(watchClockEvery); ; {
		r.adjustSteadyClock()
		select {
		case <-tick:
		case <-r.stopping:
			return
		}
	}
}

// adjustSteadyClock moves the steady clock to the wall clock, if the rules or a person allow it.
func (r *Raft) adjustSteadyClock() {
	k := &r.clock
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.trusted.Load() { // it has answered nothing yet, so this is as good as a new start
		if step := r.wallClockLead(); step.Abs() >= minClockStep {
			k.adjustment.Add(int64(step))
		}
		last := r.correctedLogTime()
		away := r.steadyTime().Sub(time.UnixMilli(last))
		k.trusted.Store(last == 0 || -maxClockBehindLog < away && away < maxDowntime)
	}
	here, now := r.consumeClockConfirmation(), sinceBoot()
	c := r.compareClocks()
	c.confirmed = c.confirmed || here
	move, used := stepSum(k.stepsUsed.Load()).decay(now - k.stepsUsedAt).decideAdjustment(c.clockOffsets)
	if move != 0 {
		k.confirmedUntil.Store(0)
		k.adjustment.Add(int64(move))
	}
	if move.Abs() >= minClockStep {
		r.cfg.Logger.Warn("this node follows a step of its clock", "step", move.Round(time.Millisecond), "confirmed", c.confirmed)
	}
	k.stepsUsed.Store(int64(used))
	k.stepsUsedAt = now
	if c.confirmed {
		k.trusted.Store(true)
	}
	if here {
		k.confirmedUntil.Store(int64(now + confirmedFor))
	}
	r.writeClockAnswer()
}

// logTimeCorrector is a Machine that knows whether the clocks were set back.
type logTimeCorrector interface {
	// CorrectedLogTime returns when the log's last entry was written, given the time that it states.
	CorrectedLogTime(state Reader, logTime int64) (int64, error)
}

// correctedLogTime returns when the log's last entry was written. After a clock correction, entries state a later time,
// which must not make a restarted node distrust its clock.
func (r *Raft) correctedLogTime() int64 {
	stated := r.fsm.time.Load()
	corrector, canCorrect := r.cfg.Machine.(logTimeCorrector)
	if !canCorrect || stated <= r.steadyTime().UnixMilli() {
		return stated
	}

	var corrected int64
	err := r.View(func(state Reader) (err error) {
		corrected, err = corrector.CorrectedLogTime(state, stated)
		return err
	})
	if err != nil {
		return stated
	}
	return corrected
}

// ClockOffset is how far this node's clock is ahead of the median of the members' clocks, its own among them: with three
// nodes, one that is wrong doesn't move the median. ok is false when fewer than a majority were heard in the last
// seconds.
func (r *Raft) ClockOffset() (offset time.Duration, ok bool) {
	c := r.compareClocks()
	if c.heard == 0 {
		return 0, false
	}
	return c.own - c.steady, true
}

// clusterTime is the median of the clocks: a leader with a wrong clock must not take the others' for wrong. One of two
// clocks can't be outvoted, so this node then goes by its own, as it was before somebody set it. Else a leader could write
// an entry of a time to come, which the others refuse.
func (r *Raft) clusterTime() time.Time {
	c := r.compareClocks()
	if c.heard > 2 {
		return c.at.Add(c.steady)
	}
	return c.at
}

// clockComparison has the members' clocks, and this node's steady time when they were compared.
type clockComparison struct {
	clockOffsets
	at time.Time
}

func (r *Raft) compareClocks() clockComparison {
	all, now, adjustment := r.latestConfiguration().Servers, time.Now(), r.clockAdjustment()
	wallTime, uptime := readClocks(r.cfg.Clock)
	c := clockComparison{at: r.atBoot.Add(uptime + adjustment)}
	c.own = wallTime.Sub(c.at)

	steady, wall := make([]time.Duration, 1, maxMembers), append(make([]time.Duration, 0, maxMembers), c.own)
	r.watch.mu.Lock()
	for _, m := range all {
		if h, ok := r.watch.reports[string(m.ID)]; ok && string(m.ID) != r.cfg.NodeID && now.Sub(h.at) < pongValidFor {
			offset := h.offset - adjustment
			steady, wall = append(steady, offset), append(wall, offset+h.step)
			c.confirmed = c.confirmed || h.clockConfirmed && (c.own-offset).Abs() <= maxClockOffset
		}
	}
	r.watch.mu.Unlock()
	if 2*len(steady) > len(all) {
		c.heard, c.steady, c.wall = len(steady), median(steady), median(wall)
	}
	return c
}

// median is the middle one, or the mean of the two. It sorts all.
func median(all []time.Duration) time.Duration {
	slices.Sort(all)
	return (all[(len(all)-1)/2] + all[len(all)/2]) / 2
}

// ClockError returns an error when this node's clock is off by more than a second, and nil when it isn't or when too few
// nodes were heard to tell: such a node can commit nothing anyway. It is also an error when all clocks may have been set
// wrong before the nodes were started.
func (r *Raft) ClockError() error {
	if r.checkClock() == nil {
		return nil
	}
	r.adjustSteadyClock()
	return r.checkClock()
}

func (r *Raft) checkClock() error {
	const cure = "If the clock is right, run strongroom clock on one node; else correct the clocks"
	if !r.clock.trusted.Load() {
		return fmt.Errorf("%w: it says %s, but the last entry of the log is from %s. %s", ErrClock,
			r.cfg.Clock().UTC().Format(time.RFC3339), time.UnixMilli(r.correctedLogTime()).UTC().Format(time.RFC3339), cure)
	}
	c := r.compareClocks()
	switch offset := c.own - c.steady; {
	case c.heard == 0 || offset.Abs() <= maxClockOffset:
		return nil
	case c.isNearWallMedian():
		return fmt.Errorf("%w: most clocks were stepped by %v, and without a confirmation the nodes accept steps of "+
			"only %v in total. %s", ErrClock,
			offset.Round(time.Millisecond), maxClockStepSum, cure)
	default:
		return fmt.Errorf("%w: it is %v off the median of the cluster's. Correct the clock that is wrong", ErrClock,
			offset.Round(time.Millisecond))
	}
}

// SinceBoot returns a clock that nobody sets. Unlike Go's monotonic clock, it goes on while the machine sleeps.
func SinceBoot() time.Duration { return sinceBoot() }
