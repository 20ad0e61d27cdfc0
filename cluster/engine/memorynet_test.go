package engine_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// memoryNet connects nodes without the operating system. Under virtual time, nothing may wait for something outside.
type memoryNet struct {
	delay func() time.Duration // of what is written now
	seed  uint64               // decides which packets are lost

	mu      sync.Mutex // guards what follows
	ports   map[string]*port
	frozen  map[string]time.Time // until when an address sends and gets nothing, by address
	lossy   lossyRoutes
	callers int
}

// port is a listener.
type port struct {
	net     *memoryNet
	address string
	calls   chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

func addressOf(hostPort string) net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(hostPort))
}

// listen gives a new node an address of its own.
func (m *memoryNet) listen(address string) (net.Listener, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if address == "127.0.0.1:0" {
		address = fmt.Sprintf("127.0.0.%d:1", len(m.ports)+1)
	} else if m.ports[address] != nil {
		return nil, syscall.EADDRINUSE
	}
	p := &port{net: m, address: address, calls: make(chan net.Conn), closed: make(chan struct{})}
	m.ports[address] = p
	return p, nil
}

func (p *port) Addr() net.Addr { return addressOf(p.address) }

func (p *port) Accept() (net.Conn, error) {
	select {
	case c := <-p.calls:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *port) Close() error {
	p.once.Do(func() {
		close(p.closed)
		p.net.mu.Lock()
		defer p.net.mu.Unlock()
		p.net.ports[p.address] = nil
	})
	return nil
}

func (m *memoryNet) dial(ctx context.Context, from, to string) (net.Conn, error) {
	if late := m.connectDelay(from, to); late > 0 {
		select {
		case <-time.After(late):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	m.mu.Lock()
	p := m.ports[to]
	m.callers++
	caller := netip.AddrPortFrom(netip.MustParseAddrPort(from).Addr(), uint16(1000+m.callers%60_000)).String()
	m.mu.Unlock()
	if p == nil {
		return nil, syscall.ECONNREFUSED
	}
	there, back := newHalf(), newHalf()
	here := &memoryConn{net: m, in: back, out: there, local: from, remote: to, peer: addressOf(to)}
	select {
	case p.calls <- &memoryConn{net: m, in: there, out: back, local: to, remote: from, peer: addressOf(caller)}:
		return here, nil
	case <-p.closed:
		return nil, syscall.ECONNREFUSED
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// freeze has a node send and get nothing for a while, and all of it later.
func (m *memoryNet) freeze(address string, lasts time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.frozen[address] = time.Now().Add(lasts)
}

// arrival is when something arrives that is sent now.
func (m *memoryNet) arrival(from, to string) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := time.Now()
	for _, until := range []time.Time{m.frozen[from], m.frozen[to]} {
		if until.After(at) {
			at = until
		}
	}
	return at.Add(m.delay())
}

// half is one direction of a connection. Writing never waits: a goroutine that waits for a lock, which a writer holds,
// would keep virtual time from passing.
type half struct {
	news chan struct{} // of capacity 1

	mu       sync.Mutex // guards what follows
	waiting  []packet
	closed   bool
	closedAt time.Time // when the other end learns of it
	deadline time.Time // of the reader
}

type packet struct {
	at    time.Time
	bytes []byte
}

func newHalf() *half { return &half{news: make(chan struct{}, 1)} }

func (h *half) change(do func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	do()
	select {
	case h.news <- struct{}{}:
	default:
	}
}

// closeAt closes the half, unless it is known to be closed earlier. The caller holds mu, as for isKnownClosed.
func (h *half) closeAt(at time.Time) {
	if !h.closed || at.Before(h.closedAt) {
		h.closed, h.closedAt = true, at
	}
}

func (h *half) isKnownClosed() bool { return h.closed && !time.Now().Before(h.closedAt) }

// take reads what has arrived, or says how long there is nothing.
func (h *half) take(b []byte) (n int, wait time.Duration, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	wait = time.Hour
	if !h.deadline.IsZero() {
		if wait = time.Until(h.deadline); wait <= 0 {
			return 0, 0, os.ErrDeadlineExceeded
		}
	}
	if len(h.waiting) == 0 {
		if h.isKnownClosed() {
			return 0, 0, io.EOF
		}
		if h.closed {
			wait = min(wait, time.Until(h.closedAt))
		}
		return 0, wait, nil
	}
	first := &h.waiting[0]
	if left := time.Until(first.at); left > 0 {
		return 0, min(wait, left), nil
	}
	n = copy(b, first.bytes)
	if first.bytes = first.bytes[n:]; len(first.bytes) == 0 {
		h.waiting = h.waiting[1:]
	}
	return n, 0, nil
}

type memoryConn struct {
	net           *memoryNet
	in, out       *half
	local, remote string // the nodes' addresses
	peer          net.Addr
	closed        atomic.Bool // by this end
}

func (c *memoryConn) Read(b []byte) (int, error) {
	for {
		if c.closed.Load() {
			return 0, io.EOF
		}
		n, wait, err := c.in.take(b)
		if n > 0 || err != nil || len(b) == 0 {
			return n, err
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-c.in.news:
			timer.Stop()
		}
	}
}

func (c *memoryConn) Write(b []byte) (n int, err error) {
	late, breaks := c.net.transmit(route{c.local, c.remote}, 1+len(b)/packetBytes, firstResend)
	if breaks {
		_ = c.Close()
	}
	at := c.net.arrival(c.local, c.remote).Add(late)
	c.out.change(func() {
		if c.closed.Load() || c.out.isKnownClosed() {
			err = syscall.EPIPE
			return
		}
		if last := len(c.out.waiting) - 1; last >= 0 && c.out.waiting[last].at.After(at) {
			at = c.out.waiting[last].at // nothing overtakes
		}
		c.out.waiting = append(c.out.waiting, packet{at, append([]byte(nil), b...)})
		n = len(b)
	})
	return n, err
}

// Close tells the other end with a packet, which can be lost too.
func (c *memoryConn) Close() error {
	c.closed.Store(true)
	late, _ := c.net.transmit(route{c.local, c.remote}, 1, firstResend)
	at := time.Now().Add(late)
	c.in.change(func() { c.in.closeAt(at); c.in.waiting = nil })
	c.out.change(func() { c.out.closeAt(at) })
	return nil
}

func (c *memoryConn) LocalAddr() net.Addr  { return addressOf(c.local) }
func (c *memoryConn) RemoteAddr() net.Addr { return c.peer }

func (c *memoryConn) SetDeadline(t time.Time) error { return c.SetReadDeadline(t) }

func (c *memoryConn) SetReadDeadline(t time.Time) error {
	c.in.change(func() { c.in.deadline = t })
	return nil
}

func (c *memoryConn) SetWriteDeadline(time.Time) error { return nil }
