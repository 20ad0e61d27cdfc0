package rig

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
)

// Relay forwards TCP connections to a server, so that a test can make that server unreachable.
type Relay struct {
	Address string // on the server's IP address, so that the server's certificate is valid for it

	t      testing.TB
	server string

	mu      sync.Mutex      // guards what follows
	link    context.Context // ends when the relay is cut
	cutLink context.CancelFunc
	dropped int
}

// StartRelay forwards to a loopback address until the test ends.
func StartRelay(t testing.TB, server string) *Relay {
	t.Helper()
	host, _, err := net.SplitHostPort(server)
	Check(t, err)
	listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	Check(t, err)
	t.Cleanup(func() { _ = listener.Close() })

	r := &Relay{Address: listener.Addr().String(), t: t, server: server}
	r.Restore()
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go r.forward(client)
		}
	}()
	return r
}

// Cut closes all connections, and drops new ones until Restore.
func (r *Relay) Cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cutLink()
}

// Restore undoes Cut.
func (r *Relay) Restore() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.link, r.cutLink = context.WithCancel(r.t.Context())
	r.dropped = 0
}

// CountDropped returns how many new connections the relay has dropped since it was cut.
func (r *Relay) CountDropped() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.dropped
}

func (r *Relay) forward(client net.Conn) {
	defer client.Close()
	r.mu.Lock()
	link := r.link
	if link.Err() != nil {
		r.dropped++
	}
	r.mu.Unlock()

	server, err := new(net.Dialer).DialContext(link, "tcp", r.server)
	if err != nil {
		return
	}
	defer server.Close()

	connection, end := context.WithCancel(link)
	copyUntilClosed := func(to, from net.Conn) {
		defer end()
		_, _ = io.Copy(to, from)
	}
	go copyUntilClosed(server, client)
	go copyUntilClosed(client, server)
	<-connection.Done()
}
