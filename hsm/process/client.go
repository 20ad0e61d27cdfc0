// Package process keeps a module in a process of its own: the PIN, the vendor's library and the hsm.Pool. The process
// that answers HTTP has a Client, which has the methods of the Pool that a node needs.
//
// The module's process can't start programs, and can open connections only if the configuration allows it ([Confine]). It
// reads the clock and counts wrong codes by itself ([Guard]). So an attacker who takes over the node's process gets
// neither stored seeds nor the PIN, and finds a seed's code no faster than by guessing. This needs a separate user for the
// module: see the README. If the module's process dies, the Client starts it again.
//
// This package is a part of Strongroom's own programs, and isn't meant for import by others.
package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"strongroom.internal/hsm"
)

// Config says how a Client reaches the module's process.
type Config struct {
	// Start starts the process, or connects to one that runs. Closing the connection ends what it has started.
	Start func(ctx context.Context) (io.ReadWriteCloser, error)
	// OnChange, when set, is told of every change of status, one at a time and in order. State may show a change first.
	// The next change waits for it, so it must not use the module.
	OnChange func(hsm.State)
	// StartEvery is the delay before each try to restart the process; 0: 1 s.
	StartEvery time.Duration
}

// callTimeout bounds calls whose callers have no deadline.
const callTimeout = 30 * time.Second

// After this many seconds without a status report, the module counts as gone (goneAfter), and its process is ended
// (endedAfter). A status report comes twice a second.
const (
	goneAfter  = 3 // seconds
	endedAfter = 10
)

// openWithin is how long a process may take to open its module. Libraries wait long for hardware in a network.
const openWithin = 2 * time.Minute

// maxClockError is how far the clock of the module's process may be off before the module counts as unusable. Codes are
// refused from some minutes on. Only the process of an earlier release doesn't follow the system clock.
const maxClockError = time.Minute

// Client is a module in another process. Its calls fail with hsm.ErrGone while that process is being started again.
type Client struct {
	config Config
	stop   context.CancelFunc
	done   chan struct{}

	secondsSilent atomic.Int32 // seconds since the last status report

	changeMu sync.Mutex // held from a change of status until OnChange has returned; taken before mu

	mu        sync.Mutex
	current   *connection // nil: there is no process
	state     hsm.State
	info      hsm.Info
	installed []hsm.SealedKey // for the next process, as version
	version   uint32
}

// connection is a client's link to one running instance of the module's process.
type connection struct {
	conn io.ReadWriteCloser
	out  *sender
	next uint64
	// waiting are the callers, by the ID of their request. It is nil once the process is gone.
	waiting map[uint64]chan response
	ended   chan struct{}
}

// Open starts the process and waits until its module is open. Errors are those of opening a module: hsm.ErrGone, ErrPIN
// and ErrUnfit.
func Open(ctx context.Context, config Config) (*Client, error) {
	if config.StartEvery <= 0 {
		config.StartEvery = time.Second
	}
	c := &Client{config: config, done: make(chan struct{})}
	l, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	var watching context.Context
	watching, c.stop = context.WithCancel(context.WithoutCancel(ctx))
	go c.supervise(watching, l)
	return c, nil
}

// Close ends the process.
func (c *Client) Close() error {
	c.stop()
	<-c.done
	return nil
}

// supervise restarts the module's process whenever it ends. It stops for good if the PIN was refused, because more
// tries would lock the token. It keeps trying if the module fails its start-up tests: the module has passed them
// before, so the fault may be temporary.
func (c *Client) supervise(ctx context.Context, l *connection) {
	defer close(c.done)
	second := time.NewTicker(time.Second)
	defer second.Stop()

	for {
		select {
		case <-ctx.Done():
			_ = l.conn.Close()
			<-l.ended
			return
		case <-second.C:
			switch c.secondsSilent.Add(1) {
			case goneAfter:
				c.setState(hsm.State{Status: hsm.Gone, Reason: "its process doesn't answer"})
			case endedAfter:
				_ = l.conn.Close()
			}
			continue
		case <-l.ended:
		}

		_ = l.conn.Close()
		err := fmt.Errorf("%w: its process has ended, and is being restarted", hsm.ErrGone)
		if state := c.State(); state.Status == hsm.PINRefused {
			err = fmt.Errorf("%w: %s", hsm.ErrPIN, state.Reason)
		}

		for l = nil; l == nil; {
			status := hsm.Gone
			if errors.Is(err, hsm.ErrPIN) {
				status = hsm.PINRefused
			}
			c.setState(hsm.State{Status: status, Reason: hsm.Reason(err)})
			if status == hsm.PINRefused {
				<-ctx.Done()
				return
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(c.config.StartEvery):
			}
			l, err = c.connect(ctx)
		}
	}
}

// connect starts a process, waits for its first status report, and restores the previous process's sealing version and
// installed keys.
func (c *Client) connect(ctx context.Context) (*connection, error) {
	conn, err := c.config.Start(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: starting its process: %w", hsm.ErrGone, err)
	}
	l := &connection{conn: conn, out: &sender{to: conn}, waiting: make(map[uint64]chan response), ended: make(chan struct{})}
	first := make(chan response, 1)
	l.waiting[0] = first
	go func() {
		_ = readMessages(conn, func(message []byte) error { return c.dispatchResponse(l, message) })
		c.mu.Lock()
		if c.current == l {
			c.current = nil
		}
		l.waiting = nil
		c.mu.Unlock()
		close(l.ended)
	}()

	var said *statusReport
	err = func() error {
		select {
		case a := <-first:
			if said = a.News; said == nil {
				return a.err()
			}
		case <-l.ended:
			return fmt.Errorf("%w: its process ended before it had opened the module; see the log", hsm.ErrGone)
		case <-time.After(openWithin):
			return fmt.Errorf("%w: its process has not opened it within %v", hsm.ErrGone, openWithin)
		case <-ctx.Done():
			return ctx.Err()
		}

		c.mu.Lock()
		installed, version := c.installed, c.version
		c.mu.Unlock()
		if version != 0 {
			if err := c.callOn(ctx, l, "seal-under", version, nil); err != nil {
				return err
			}
		}
		if installed != nil {
			return c.callOn(ctx, l, "install-keys", installed, nil)
		}
		return nil
	}()
	if err != nil {
		_ = conn.Close()
		<-l.ended
		return nil, err
	}

	c.mu.Lock()
	c.current = l
	c.mu.Unlock()
	c.applyStatusReport(said)
	return l, nil
}

// dispatchResponse gives a response to its caller, or applies a status report.
func (c *Client) dispatchResponse(l *connection, message []byte) error {
	var a response
	if err := decode(message, &a); err != nil {
		return err
	}
	c.mu.Lock()
	caller, waits := l.waiting[a.ID]
	delete(l.waiting, a.ID)
	current := c.current == l
	c.mu.Unlock()
	switch {
	case waits:
		caller <- a
	case a.News != nil && current:
		c.applyStatusReport(a.News)
	}
	return nil
}

// applyStatusReport records the state that the module's process has reported.
func (c *Client) applyStatusReport(n *statusReport) {
	c.secondsSilent.Store(0)
	c.mu.Lock()
	c.info, c.info.Apart = n.Info, n.User != os.Getuid()
	c.mu.Unlock()
	if off := time.Until(n.Time).Abs(); off > maxClockError && n.State.Status == hsm.Ready {
		n.State.Status = hsm.Gone
		n.State.Reason = fmt.Sprintf("the clock of its process is off by %v: end the process, and the node starts another",
			off.Round(time.Second))
	}
	c.setState(n.State)
}

// setState records the state. If the module becomes unusable, it fails the calls that wait.
func (c *Client) setState(s hsm.State) {
	c.changeMu.Lock()
	defer c.changeMu.Unlock()
	c.mu.Lock()
	changed, isNewlyReplaced := c.state.Status != s.Status, s.IsNewlyReplaced(c.state)
	if s.Since.IsZero() || changed {
		s.Since = time.Now()
	}
	if !changed {
		s.Since = c.state.Since
	}
	c.state = s
	if changed && s.Status != hsm.Ready && c.current != nil {
		cause := hsm.ErrGone
		if s.Status == hsm.PINRefused {
			cause = hsm.ErrPIN
		}
		var failure response // callers don't wait for a module that hangs: another node may do it
		failure.setError(fmt.Errorf("%w: %s", cause, s.Reason))
		for id, caller := range c.current.waiting {
			caller <- failure
			delete(c.current.waiting, id)
		}
	}
	c.mu.Unlock()
	if (changed || isNewlyReplaced) && c.config.OnChange != nil {
		c.config.OnChange(s)
	}
}

// State returns the module's last known state. Its process reports twice a second.
func (c *Client) State() hsm.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}

// Info describes the module.
func (c *Client) Info() hsm.Info {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.info
}

func (c *Client) call(ctx context.Context, name string, q, a any) error {
	c.mu.Lock()
	l, state := c.current, c.state
	c.mu.Unlock()
	switch {
	case state.Status == hsm.PINRefused:
		return fmt.Errorf("%w; it is not tried again: %s", hsm.ErrPIN, state.Reason)
	case l == nil:
		return fmt.Errorf("%w: %s", hsm.ErrGone, state.Reason)
	}
	return c.callOn(ctx, l, name, q, a)
}

func (c *Client) callOn(ctx context.Context, l *connection, name string, q, result any) error {
	raw, err := encode(q)
	if err != nil {
		return err
	}
	defer clear(raw)

	caller := make(chan response, 1)
	c.mu.Lock()
	if l.waiting == nil {
		c.mu.Unlock()
		return fmt.Errorf("%w: its process has ended", hsm.ErrGone)
	}
	l.next++
	id := l.next
	l.waiting[id] = caller
	c.mu.Unlock()

	if err := l.out.send(request{ID: id, Call: name, Ask: raw}); err != nil {
		return fmt.Errorf("%w: asking its process: %w", hsm.ErrGone, err)
	}
	select {
	case a := <-caller:
		defer clear(a.Answer)
		if err := a.err(); err != nil || result == nil {
			return err
		}
		return decode(a.Answer, result)
	case <-l.ended:
		return fmt.Errorf("%w: its process has ended without answering the call", hsm.ErrGone)
	case <-ctx.Done():
		c.mu.Lock()
		delete(l.waiting, id)
		c.mu.Unlock()
		return fmt.Errorf("waiting for the module's process: %w: %w", hsm.ErrBusy, ctx.Err())
	}
}
