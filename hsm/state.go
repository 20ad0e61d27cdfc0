package hsm

import (
	"fmt"
	"strings"
	"time"
)

// Status says whether a module can be used.
type Status uint8

// The statuses of a module. Gone heals by itself when the module is back; PINRefused needs a restart with the right
// PIN.
const (
	InvalidStatus Status = iota
	Starting
	Ready
	Gone
	PINRefused
)

func (s Status) String() string {
	switch s {
	case Starting:
		return "starting"
	case Ready:
		return "ready"
	case Gone:
		return "gone"
	case PINRefused:
		return "PIN refused"
	}
	return "invalid"
}

// State is what a Pool knows of its module.
type State struct {
	Status Status
	Since  time.Time
	Reason string // of a status that is not Ready; holds no secret

	SessionsOpen  int
	SessionsInUse int
	Waiting       int
	Resident      int
	Hits          uint64 // MACs that found their seed resident
	Misses        uint64 // that had to unseal it
	Evictions     uint64
	Recoveries    uint64
	// BorrowFailures counts the keys for which a TPM's direct device was busy or forbidden.
	BorrowFailures uint64
	Check          time.Duration // that the last health check took
	Command        time.Duration // that each of the last three commands took at least
}

// Reason returns the text of an error for State.Reason. It leaves out that the module is gone: State.Status says that.
func Reason(err error) string { return strings.TrimPrefix(err.Error(), ErrGone.Error()+": ") }

func (s State) err() error {
	switch s.Status {
	case PINRefused:
		return fmt.Errorf("%w; it is not tried again: %s", ErrPIN, s.Reason)
	case Ready:
		return fmt.Errorf("%w: it was briefly unavailable; try again", ErrGone)
	}
	return fmt.Errorf("%w: %s", ErrGone, s.Reason)
}

// State gives the module's state now.
func (p *Pool) State() State {
	p.mu.Lock()
	s := p.state
	p.mu.Unlock()
	c := &p.counters
	s.SessionsOpen, s.SessionsInUse, s.Waiting = int(c.open.Load()), int(c.inUse.Load()), int(c.waiting.Load())
	s.Resident = p.resident.len()
	s.Hits, s.Misses, s.Evictions, s.Recoveries = c.hits.Load(), c.misses.Load(), c.evictions.Load(), c.recoveries.Load()
	s.Check, s.Command = time.Duration(c.lastCheckTook.Load()), p.meter.CommandTime()
	if borrower, borrows := p.backend.(borrowingBackend); borrows {
		s.BorrowFailures = borrower.CountBorrowFailures()
	}
	return s
}

// borrowingBackend is a TPM that borrows its direct device.
type borrowingBackend interface{ CountBorrowFailures() uint64 }

// setState changes the status and calls OnChange. The status PINRefused is final.
func (p *Pool) setState(status Status, reason error) {
	p.changeMu.Lock()
	defer p.changeMu.Unlock()
	p.mu.Lock()
	old, next := p.state.Status, State{Status: status, Since: time.Now()}
	if reason != nil {
		next.Reason = Reason(reason)
	}
	if old == PINRefused || old == status && !next.IsNewlyReplaced(p.state) {
		p.mu.Unlock()
		return
	}

	if old == status {
		next.Since = p.state.Since
	}
	p.state = next
	switch {
	case status == Ready:
		p.down = make(chan struct{})
	case old == Ready:
		close(p.down)
	}
	p.mu.Unlock()
	if p.config.OnChange != nil {
		p.config.OnChange(p.State())
	}
}
