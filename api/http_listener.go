package api

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// listener bounds the connections of the API's port. Each one is a stranger's until a request on it shows a key that the
// cluster knows. Such connections are limited in number and in time. If there are too many, the listener closes the oldest one
// from the address that has the most. So silent connections can't keep out a client, which needs a moment to identify
// itself.
type listener struct {
	net.Listener
	patience time.Duration // with a stranger
	most     int           // strangers
	clients  quota         // connections of clients that the cluster knows

	mu        sync.Mutex           // guards what follows
	strangers []*conn              // in the order in which they came
	of        map[netip.Prefix]int // how many of them are of an address
}

// newListener takes a part of the files that the process may open. The others are for the state, the log, the module and the
// other nodes.
func newListener(inner net.Listener, files int) *listener {
	return &listener{
		Listener: inner, patience: strangerTimeout, most: min(maxStrangers, files/8),
		clients: quota{most: min(maxConnections, files/4)}, of: map[netip.Prefix]int{},
	}
}

// openFiles is how many files the process may open.
func openFiles() (int, error) {
	var limit syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	return int(min(limit.Cur, 1<<20)), err
}

// conn is a connection that the listener has accepted.
type conn struct {
	net.Conn
	listener *listener
	from     netip.Prefix
	end      *time.Timer // of a stranger
	spoke    atomic.Bool // it has sent something, and not only looked whether the port is open

	mu     sync.Mutex
	closed bool
	leave  func() // gives a client's place back; nil: it has none
}

func (l *listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: raw, listener: l, from: sourceOf(raw)}
	l.mu.Lock()
	c.end = time.AfterFunc(l.patience, func() { l.evict(c) })
	l.strangers = append(l.strangers, c)
	l.of[c.from]++
	var last *conn
	if len(l.strangers) > l.most {
		last = l.crowd()
	}
	l.mu.Unlock()
	if last != nil {
		l.evict(last)
	}
	return c, nil
}

// crowd is the oldest stranger of the address that has most. The caller holds mu.
func (l *listener) crowd() *conn {
	most := 0
	for _, n := range l.of {
		most = max(most, n)
	}
	return l.strangers[slices.IndexFunc(l.strangers, func(c *conn) bool { return l.of[c.from] == most })]
}

// sourceOf is the address at the other end. A stranger may have a whole /64 of IPv6.
func sourceOf(c net.Conn) netip.Prefix {
	a, _ := netip.ParseAddrPort(c.RemoteAddr().String())
	ip := a.Addr().Unmap()
	source, _ := ip.Prefix(min(ip.BitLen(), 64))
	return source
}

// forget says whether c was a stranger. It removes c from the list of strangers.
func (l *listener) forget(c *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.Index(l.strangers, c)
	if i >= 0 {
		l.strangers = slices.Delete(l.strangers, i, i+1)
		if l.of[c.from]--; l.of[c.from] == 0 {
			delete(l.of, c.from)
		}
		c.end.Stop()
	}
	return i >= 0
}

func (l *listener) evict(c *conn) {
	if l.forget(c) {
		_ = c.Conn.Close()
	}
}

// welcome makes a stranger's connection one of a client. It is false if the party has too many.
func (c *conn) welcome(party string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leave != nil || c.closed {
		return true
	}
	leave, ok := c.listener.clients.enter(party)
	if ok {
		c.leave = leave
		c.listener.forget(c)
	}
	return ok
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.spoke.Store(true)
	}
	return n, err
}

func (c *conn) Close() error {
	c.listener.forget(c)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leave != nil && !c.closed {
		c.leave()
	}
	c.closed = true
	return c.Conn.Close()
}
