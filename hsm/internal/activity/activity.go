// Package activity tells a slow module from a dead one. Drivers count each command that they send to the hardware. A
// module is silent while it has a command and answers none. So the length of a queue, or of an operation with many
// commands, doesn't matter.
package activity

import (
	"sync/atomic"
	"time"
)

// Kind says how long a command may take.
type Kind uint8

// The kinds of command.
const (
	Ordinary Kind = iota
	Lengthy       // such as generating a key pair, or writing to flash memory
)

// How long the module of a serving node may be silent. Healthy TPMs can stall for over 2 seconds, so Linux waits 4 for a
// change of their status (TPM2_TIMEOUT_B). For a whole command it waits from 750 ms to minutes, by its kind.
const (
	OrdinaryLimit = 4 * time.Second
	LengthyLimit  = 30 * time.Second
)

// Meter counts the commands of one module. The zero value is ready for use.
type Meter struct {
	answered atomic.Uint64
	pending  [Lengthy + 1]atomic.Int32

	timed  atomic.Uint64   // ordinary commands that have ended
	latest [3]atomic.Int64 // the durations of the last of them
}

// Process counts the commands of all modules that this process uses.
var Process Meter

// Command is a command that the module hasn't answered yet.
type Command struct {
	meter *Meter
	kind  Kind
	began time.Time
}

// Begin records that a command is being sent. Call End when it has returned, even with an error.
func (m *Meter) Begin(kind Kind) Command {
	m.pending[kind].Add(1)
	Process.pending[kind].Add(1)
	return Command{m, kind, time.Now()}
}

// End records the answer to the command.
func (c Command) End() {
	for _, meter := range []*Meter{c.meter, &Process} {
		meter.answered.Add(1)
		meter.pending[c.kind].Add(-1)
	}

	if m := c.meter; c.kind == Ordinary {
		m.latest[m.timed.Add(1)%uint64(len(m.latest))].Store(int64(time.Since(c.began)))
	}
}

// CommandTime returns the time of the fastest of the last three ordinary commands. So neither one stall nor a queue in
// front of the module raises it.
func (m *Meter) CommandTime() time.Duration {
	return time.Duration(min(m.latest[0].Load(), m.latest[1].Load(), m.latest[2].Load()))
}

// limit returns how long the slowest pending command may take, or 0 if there is none.
func (m *Meter) limit() time.Duration {
	switch {
	case m.pending[Lengthy].Load() > 0:
		return LengthyLimit
	case m.pending[Ordinary].Load() > 0:
		return OrdinaryLimit
	}
	return 0
}

// Silence measures how long a module has been silent. It adds up samples instead of reading a clock, so a pause of this
// process isn't blamed on the module.
type Silence struct {
	Length time.Duration
	Limit  time.Duration // for the pending commands; 0: there are none

	answered uint64
}

// Sample updates the measurement. interval is the planned time between two samples.
func (s *Silence) Sample(m *Meter, interval time.Duration) {
	next := Silence{Limit: m.limit(), answered: m.answered.Load()}
	if s.Limit > 0 && next.Limit > 0 && next.answered == s.answered {
		next.Length = s.Length + interval
	}
	*s = next
}

// IsOverdueBy reports whether the module has been silent for at least its limit plus a margin.
func (s *Silence) IsOverdueBy(margin time.Duration) bool {
	return s.Limit > 0 && s.Length >= s.Limit+margin
}
