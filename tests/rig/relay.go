package rig

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"time"
)

// Relay forwards TCP connections to a server, so that a test can make that server unreachable or slow.
type Relay struct {
	Address string // on the server's IP address, so that the server's certificate is valid for it

	t      testing.TB
	server string

	mu      sync.Mutex      // guards what follows
	link    context.Context // ends when the relay is cut
	cutLink context.CancelFunc
	dropped int
	delay   time.Duration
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

// SetDelay delays each chunk from the server to the client, also on open connections. Zero ends that. The delays of
// successive chunks overlap, so each round trip takes d longer, including that of a TLS handshake.
func (r *Relay) SetDelay(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.delay = d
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
	go func() {
		defer end()
		_, _ = io.Copy(server, client)
	}()
	go func() {
		defer end()
		writeWhenDue(connection, client, r.readChunks(connection, server))
	}()
	<-connection.Done()
}

// chunk is the result of one read from the server.
type chunk struct {
	content []byte
	due     time.Time
}

// readChunks reads in the background, until the server closes the connection or ctx ends.
func (r *Relay) readChunks(ctx context.Context, server net.Conn) <-chan chunk {
	chunks := make(chan chunk, 256)
	go func() {
		defer close(chunks)
		buffer := make([]byte, 32<<10)
		for {
			n, err := server.Read(buffer)
			if err != nil {
				return
			}

			r.mu.Lock()
			due := time.Now().Add(r.delay)
			r.mu.Unlock()
			select {
			case chunks <- chunk{bytes.Clone(buffer[:n]), due}:
			case <-ctx.Done():
				return
			}
		}
	}()
	return chunks
}

func writeWhenDue(ctx context.Context, client net.Conn, chunks <-chan chunk) {
	for c := range chunks {
		select {
		case <-time.After(time.Until(c.due)):
		case <-ctx.Done():
			return
		}
		if _, err := client.Write(c.content); err != nil {
			return
		}
	}
}
