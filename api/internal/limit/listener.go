// Package limit bounds the connections of the API's port, so that no tenant and no stranger can keep others out.
package limit

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"strongroom.internal/api/quota"
)

// Listener bounds the connections of the API's port. Each one is a stranger's until a request on it shows a key that the
// cluster knows. Such connections are limited in number and in time. If there are too many, the listener closes the oldest one
// from the address that has the most. So silent connections can't keep out a client, which needs a moment to identify
// itself.
type Listener struct {
	net.Listener
	bounds  Connections
	clients quota.Quota // connections of clients that the cluster knows

	mu        sync.Mutex           // guards what follows
	strangers []*Conn              // in the order in which they came
	bySource  map[netip.Prefix]int // how many of them are of an address
}

// Connections are the bounds of a Listener.
type Connections struct {
	Clients         int // connections of clients that the cluster knows
	Strangers       int // all others
	StrangerTimeout time.Duration
}

// NewListener bounds the connections that inner accepts. Each of them is a *Conn.
func NewListener(inner net.Listener, bounds Connections) *Listener {
	return &Listener{
		Listener: inner,
		bounds:   bounds,
		clients:  quota.Quota{Max: bounds.Clients},
		bySource: map[netip.Prefix]int{},
	}
}

// Count returns how many connections are open.
func (l *Listener) Count() (strangers, clients int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.strangers), l.clients.Taken()
}

// Conn is a connection that a Listener has accepted.
type Conn struct {
	net.Conn
	listener  *Listener
	from      netip.Prefix
	timeout   *time.Timer // of a stranger
	sentData  atomic.Bool
	isExcused atomic.Bool

	mu     sync.Mutex
	closed bool
	leave  func() // gives a client's place back; nil: it has none
}

// Accept returns the next connection, as a stranger's.
func (l *Listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &Conn{Conn: raw, listener: l, from: sourcePrefix(raw)}
	l.mu.Lock()
	c.timeout = time.AfterFunc(l.bounds.StrangerTimeout, func() { l.closeIfStranger(c) })
	l.strangers = append(l.strangers, c)
	l.bySource[c.from]++
	var last *Conn
	if len(l.strangers) > l.bounds.Strangers {
		last = l.oldestOfBusiestSource()
	}
	l.mu.Unlock()
	if last != nil {
		l.closeIfStranger(last)
	}
	return c, nil
}

// oldestOfBusiestSource returns the oldest stranger of the address that has most. The caller holds mu.
func (l *Listener) oldestOfBusiestSource() *Conn {
	most := 0
	for _, n := range l.bySource {
		most = max(most, n)
	}
	return l.strangers[slices.IndexFunc(l.strangers, func(c *Conn) bool { return l.bySource[c.from] == most })]
}

// sourcePrefix returns the address at the other end. A stranger may have a whole /64 of IPv6.
func sourcePrefix(c net.Conn) netip.Prefix {
	a, _ := netip.ParseAddrPort(c.RemoteAddr().String())
	ip := a.Addr().Unmap()
	source, _ := ip.Prefix(min(ip.BitLen(), 64))
	return source
}

// removeStranger removes c from the list of strangers, and reports whether it was there.
func (l *Listener) removeStranger(c *Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.Index(l.strangers, c)
	if i >= 0 {
		l.strangers = slices.Delete(l.strangers, i, i+1)
		if l.bySource[c.from]--; l.bySource[c.from] == 0 {
			delete(l.bySource, c.from)
		}
		c.timeout.Stop()
	}
	return i >= 0
}

func (l *Listener) closeIfStranger(c *Conn) {
	if l.removeStranger(c) {
		_ = c.Conn.Close()
	}
}

// PromoteToClient makes a stranger's connection one of a client. It is false if the party has too many.
func (c *Conn) PromoteToClient(party string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leave != nil || c.closed {
		return true
	}
	leave, ok := c.listener.clients.Enter(party)
	if ok {
		c.leave = leave
		c.listener.removeStranger(c)
	}
	return ok
}

// Excuse notes that the server has ended the connection's handshake for a reason of its own.
func (c *Conn) Excuse() { c.isExcused.Store(true) }

// IsExcused reports whether Excuse was called.
func (c *Conn) IsExcused() bool { return c.isExcused.Load() }

// HasSentData reports whether the other end has sent something, and not only looked whether the port is open.
func (c *Conn) HasSentData() bool { return c.sentData.Load() }

func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.sentData.Store(true)
	}
	return n, err
}

// Close gives the connection's place back.
func (c *Conn) Close() error {
	c.listener.removeStranger(c)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leave != nil && !c.closed {
		c.leave()
	}
	c.closed = true
	return c.Conn.Close()
}
