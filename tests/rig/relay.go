package rig

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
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

	clients    map[net.Conn]bool // that are connected
	cutProcess int               // 0: none
}

// StartRelay forwards to a loopback address until the test ends.
func StartRelay(t testing.TB, server string) *Relay {
	t.Helper()
	host, _, err := net.SplitHostPort(server)
	Check(t, err)
	listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	Check(t, err)
	t.Cleanup(func() { _ = listener.Close() })

	r := &Relay{Address: listener.Addr().String(), t: t, server: server, clients: map[net.Conn]bool{}}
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

// CutProcess is Cut for the connections of one process.
func (r *Relay) CutProcess(pid int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cutProcess = pid
	for client := range r.clients {
		if isConnectedBy(pid, client) {
			_ = client.Close()
		}
	}
}

// HasClient reports whether a process is connected through the relay.
func (r *Relay) HasClient(pid int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for client := range r.clients {
		if isConnectedBy(pid, client) {
			return true
		}
	}
	return false
}

// admit records a new connection, unless its process is cut off.
func (r *Relay) admit(client net.Conn) (leave func(), isAdmitted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cutProcess != 0 && isConnectedBy(r.cutProcess, client) {
		return nil, false
	}

	r.clients[client] = true
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.clients, client)
	}, true
}

// isConnectedBy reports whether a process has the other end of a loopback connection. proc(5) has the formats.
func isConnectedBy(pid int, conn net.Conn) bool {
	from, to := conn.RemoteAddr().(*net.TCPAddr).Port, conn.LocalAddr().(*net.TCPAddr).Port
	table, _ := os.ReadFile("/proc/net/tcp")
	row := regexp.MustCompile(fmt.Sprintf(`:%04X \w+:%04X(?: +\S+){6} +(\d+)`, from, to)).FindSubmatch(table)

	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	return row != nil && slices.ContainsFunc(files, func(file string) bool {
		target, _ := os.Readlink(file)
		return target == "socket:["+string(row[1])+"]"
	})
}

// Restore undoes Cut and CutProcess.
func (r *Relay) Restore() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.link == nil || r.link.Err() != nil {
		r.link, r.cutLink = context.WithCancel(r.t.Context())
	}
	r.dropped, r.cutProcess = 0, 0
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
	leave, isAdmitted := r.admit(client)
	if !isAdmitted {
		return
	}
	defer leave()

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
