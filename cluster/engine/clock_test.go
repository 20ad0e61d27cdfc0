package engine_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/cluster/engine"
)

func TestASlowAnswerIsNoWrongClock(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *testCluster) {
		for i := range 3 {
			n, e := c.node(i)
			c.net.memory.freeze(n.address, 4*time.Second)
			for range 6300 {
				<-time.After(time.Millisecond) // the next ping can come at once
				if err := e.ClockError(); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

// Of three nodes one has a wrong clock: it says so, and the others don't.
func TestClock(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3, Machine{}, func(c *engine.Config) {
			if c.NodeID == "n1" {
				c.Clock = func() time.Time { return time.Now().Add(time.Hour) }
			}
		})
		for i := range 3 {
			_, e := c.node(i)
			eventually(t, "the clocks were compared", func() bool { _, ok := e.ClockOffset(); return ok && len(e.Status().Members) == 3 })
			// Until both peers were heard, it can't be told which of two clocks is wrong.
			want := time.Duration(0)
			if i == 1 {
				want = time.Hour
			}
			eventually(t, "the offset is right", func() bool { o, _ := e.ClockOffset(); return (o - want).Abs() < time.Second })
			if err := e.ClockError(); (err != nil) != (i == 1) {
				t.Errorf("node %d: %v", i, err)
			}
		}
	})
}

// A false time server sets all clocks ahead: no node takes the new time for right, and all go on when it is over.
func TestClocksThatJumpTogether(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var ahead atomic.Int64
		c := startCluster(t, 3, Machine{}, func(c *engine.Config) {
			c.Clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		})
		for _, jump := range []time.Duration{0, 24 * time.Hour, 0} {
			ahead.Store(int64(jump))
			for i := range 3 {
				_, e := c.node(i)
				eventually(t, fmt.Sprintf("node %d sees a jump of %v", i, jump), func() bool {
					_, heard := e.ClockOffset()
					return heard && (e.ClockError() != nil) == (jump != 0)
				})
			}
		}
	})
}

// timed is a Machine whose entries have the time that the command sets.
type timed struct{ Machine }

func (m timed) Apply(tx engine.Tx, c []byte) (engine.Applied, error) {
	a, err := m.Machine.Apply(tx, c)
	for _, e := range a.Entries {
		e.Time, _ = strconv.ParseInt(e.Outcome, 10, 64)
	}
	return a, err
}

// Nodes that were started with wrong clocks all agree. Only the log knows better, or a person.
func TestClocksThatWereWrongAtTheStart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var ahead atomic.Int64
		clock := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		c := startCluster(t, 3, timed{}, func(c *engine.Config) { c.Clock = clock })
		c.must(t, 0, Set(newID(), "time", clock().UnixMilli()))
		for i := range 3 {
			catchUp(t, c.engine(i))
		}
		for _, off := range []time.Duration{-2 * time.Minute, 19 * 24 * time.Hour} {
			for i := range 3 {
				c.close(i)
			}
			ahead.Store(int64(off))
			for i := range 3 {
				c.start(i)
			}
			for i := range 3 {
				if err := c.engine(i).ClockError(); err == nil {
					t.Errorf("node %d believes a clock that is %v off", i, off)
				}
			}
		}
		n, e := c.node(0)
		if err := engine.ConfirmClock(n.dir, clock()); err != nil {
			t.Fatal(err)
		}
		if err := e.ClockError(); err != nil {
			t.Errorf("after somebody has confirmed the clock: %v", err)
		}
		believe(t, c, true, true, true)
	})
}

// wallClocks are those of three nodes: how far each is ahead.
type wallClocks [3]atomic.Int64

func (w *wallClocks) now(i int) time.Time { return time.Now().Add(time.Duration(w[i].Load())) }

func (w *wallClocks) set(ahead time.Duration, nodes ...int) {
	for _, i := range nodes {
		w[i].Store(int64(ahead))
	}
}

func (w *wallClocks) start(t *testing.T, m engine.Machine) *testCluster {
	return startCluster(t, 3, m, func(c *engine.Config) {
		i := int(c.NodeID[1] - '0')
		steady(c)
		c.Clock = func() time.Time { return w.now(i) }
	})
}

// believe checks which nodes believe their clocks, after they have had five seconds of virtual time to hear each other.
func believe(t *testing.T, c *testCluster, want ...bool) {
	t.Helper()
	<-time.After(5 * time.Second)
	for i, want := range want {
		_, heard := c.engine(i).ClockOffset()
		if err := c.engine(i).ClockError(); !heard || (err == nil) != want || err != nil && !errors.Is(err, engine.ErrClock) {
			t.Fatalf("node %d: heard a majority: %v, believes its clock: %v, want %v", i, heard, err, want)
		}
	}
}

// confirm is the command strongroom clock.
func (w *wallClocks) confirm(t *testing.T, c *testCluster, i int) (bool, error) {
	n, _ := c.node(i)
	now := w.now(i)
	if err := engine.ConfirmClock(n.dir, now); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	return engine.AwaitClock(ctx, n.dir, now)
}

func TestClocksFollowSmallStepsUpToASum(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var w wallClocks
		w.set(-2*time.Second, 0, 1, 2)
		w.set(-2500*time.Millisecond, 1)
		c := w.start(t, Machine{})
		// After a power cut, NTP corrects one clock after the other. Two nodes answer at each stage.
		for i, want := range [][]bool{{false, true, true}, {true, true, false}, {true, true, true}} {
			w.set(0, i)
			believe(t, c, want...)
		}
		for _, x := range []struct {
			ahead    time.Duration
			believed bool
		}{{50 * time.Second, true}, {100 * time.Second, true}, {150 * time.Second, false}, {0, true}, {-time.Minute, true}, {-3 * time.Minute, false}} {
			w.set(x.ahead, 0, 1, 2)
			believe(t, c, x.believed, x.believed, x.believed)
		}
		if got := c.engine(0).Status().ClockSteps.Round(time.Second); got != -58*time.Second {
			t.Errorf("the sum of the steps is %v", got)
		}
	})
}

// A node starts with a clock that is an hour slow, and NTP corrects it later. Then one of the others can fail.
func TestClockOfOneNodeJoinsTheOthers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var w wallClocks
		c := w.start(t, Machine{})
		c.close(0)
		w.set(-time.Hour, 0)
		c.start(0)
		believe(t, c, false, true, true)
		w.set(0, 0)
		believe(t, c, true, true, true)
		c.close(2)
		<-time.After(2 * time.Second)
		believe(t, c, true, true)
	})
}

func TestClocksFollowALargeStepThatOnePersonConfirms(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var w wallClocks
		c := w.start(t, Machine{})
		believe(t, c, true, true, true)
		if changed, err := w.confirm(t, c, 1); changed || err != nil {
			t.Errorf("with clocks that are right: changed %v, %v", changed, err)
		}
		w.set(time.Hour, 0, 1, 2) // that confirmation doesn't cover it
		believe(t, c, false, false, false)
		if err := c.engine(0).ClockError(); !strings.Contains(err.Error(), "run strongroom clock") {
			t.Errorf("the node says: %v", err)
		}
		if changed, err := w.confirm(t, c, 0); !changed || err != nil {
			t.Errorf("after a large step: changed %v, %v", changed, err)
		}
		believe(t, c, true, true, true)

		// A node that has started since doesn't follow the clocks back to an old confirmation.
		w.set(2*time.Hour, 0, 1, 2)
		c.close(1)
		c.start(1)
		if _, err := w.confirm(t, c, 0); err != nil {
			t.Error(err)
		}
		w.set(0, 0, 1, 2)
		believe(t, c, false, false, false)

		w.set(2*time.Hour, 1, 2)
		if _, err := w.confirm(t, c, 0); err == nil || !strings.Contains(err.Error(), "most nodes have a different time") {
			t.Errorf("for a clock that the others don't have: %v", err)
		}
		believe(t, c, false, true, true)
	})
}

func TestClocksAreBelievedAfterAHoliday(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var w wallClocks
		c := w.start(t, timed{})
		c.must(t, 0, Set(newID(), "time", time.Now().UnixMilli()))
		for i := range 3 {
			catchUp(t, c.engine(i))
		}
		const holiday = 17 * 24 * time.Hour
		for _, atStart := range []time.Duration{holiday, -365 * 24 * time.Hour} { // the second time, the hardware clocks are lost
			for i := range 3 {
				c.close(i)
			}
			w.set(atStart, 0, 1, 2)
			for i := range 3 {
				c.start(i)
			}
			believe(t, c, atStart > 0, atStart > 0, atStart > 0)
			w.set(holiday, 0, 1, 2)
			believe(t, c, true, true, true)
		}
	})
}

// corrected is a machine whose clocks were set back by an hour.
type corrected struct{ timed }

func (corrected) CorrectedLogTime(_ engine.Reader, logTime int64) (int64, error) {
	return logTime - time.Hour.Milliseconds(), nil
}

func TestRestartAfterAClockCorrectionNeedsNoConfirmation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var clocks wallClocks
		c := clocks.start(t, corrected{})
		c.must(t, 0, Set(newID(), "time", time.Now().UnixMilli()))
		for i := range 3 {
			catchUp(t, c.engine(i))
		}

		for _, behind := range []time.Duration{time.Hour, 2 * time.Hour} {
			for i := range 3 {
				c.close(i)
			}
			clocks.set(-behind, 0, 1, 2)
			for i := range 3 {
				c.start(i)
			}
			isRight := behind == time.Hour
			believe(t, c, isRight, isRight, isRight)
		}
	})
}

// datedLog is timed, and refuses commands of the future as dated does.
type datedLog struct{ timed }

func (datedLog) Check(command []byte, sender string, now int64) error {
	return dated{}.Check(command, sender, now)
}

func TestNodeCatchesUpAfterAClockCorrection(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var clocks wallClocks
		c := clocks.start(t, datedLog{})
		for i := range 3 {
			c.close(i)
		}
		clocks.set(70*time.Hour, 0, 1)
		c.start(0)
		c.start(1)
		c.must(t, 0, Set(newID(), "time", clocks.now(0).UnixMilli()))

		clocks.set(0, 0, 1)
		n, _ := c.node(0)
		if err := engine.ConfirmClock(n.dir, clocks.now(0)); err != nil {
			t.Fatal(err)
		}
		believe(t, c, true, true)
		c.start(2)
		catchUp(t, c.engine(2))
	})
}
