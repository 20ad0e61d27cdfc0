package fence

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"time"

	"strongroom.internal/api"
)

// maxConnections is how many connections a stopped node answers at once.
const maxConnections = 32

// Share returns a listener for the engine, on which the guard answers its own requests. It does so in the first read of
// a connection, so the engine's limits on handshakes cover them. The engine sees a connection that has sent nothing.
func (g *Guard) Share(l net.Listener) net.Listener { return sharedListener{l, g} }

type sharedListener struct {
	net.Listener
	guard *Guard
}

func (l sharedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &sharedConn{Conn: conn, guard: l.guard}, nil
}

type sharedConn struct {
	net.Conn
	guard     *Guard
	isEngines bool
}

func (c *sharedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.isEngines || n == 0 {
		return n, err
	}
	if b[0] != greeting[0] {
		c.isEngines = true
		return n, err
	}

	c.guard.serveConn(c.Conn, b[:n])
	return 0, io.EOF
}

// serveConn answers the request of a connection, whose first bytes may have been read, and closes it.
func (g *Guard) serveConn(conn net.Conn, first []byte) {
	defer conn.Close()
	if conn.SetDeadline(time.Now().Add(exchangeTimeout)) != nil {
		return
	}

	var q request
	if readMessage(io.MultiReader(bytes.NewReader(first), conn), &q) == nil {
		_ = writeMessage(conn, g.answerRequest(q)) // the sender asks again
	}
}

// AwaitResume answers on the port of a stopped node, until operators undo the stop or ctx ends. It closes the listener.
func (g *Guard) AwaitResume(ctx context.Context, l net.Listener) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l = api.LimitListener(l, maxConnections)

	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		<-ctx.Done()
		_ = l.Close()
	})

	for ctx.Err() == nil {
		conn, err := l.Accept()
		if err != nil {
			pause(ctx, tellInterval)
			continue
		}
		running.Go(func() {
			g.serveConn(conn, nil)
			if g.readRecord().Stop == nil {
				cancel()
			}
		})
	}
}
