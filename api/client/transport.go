package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"
)

// minHandshakeTimeout is how long a connection may take at least. An attempt leaves sooner, but a later one can use the
// connection. Otherwise a slow TPM would sign one handshake after the other, each too late.
const minHandshakeTimeout = 5 * time.Second

// newTransport returns the connections of a client. A node's module signs each handshake, so the transport makes one at
// a time with each node. An attempt counts a node as hanging after the time hangs.
func newTransport(config *tls.Config, isHTTP1 bool, hangs time.Duration) *http.Transport {
	transport := &http.Transport{MaxIdleConnsPerHost: 256, IdleConnTimeout: 90 * time.Second, MaxResponseHeaderBytes: 16 << 10}
	if !isHTTP1 {
		config.NextProtos = []string{"h2", "http/1.1"}
		transport.ForceAttemptHTTP2 = true
		transport.HTTP2 = &http.HTTP2Config{SendPingTimeout: hangs / 3, PingTimeout: hangs / 2}
	}

	dialer := &serialDialer{Dialer: tls.Dialer{NetDialer: &net.Dialer{Timeout: max(hangs, minHandshakeTimeout)}, Config: config}}
	transport.DialTLSContext = dialer.dial
	return transport
}

// serialDialer opens one connection at a time to each address. net/http would open one for each request that waits.
type serialDialer struct {
	tls.Dialer
	turns sync.Map // of chan struct{}, by address; it holds a value during a handshake
}

// sharingTime lets net/http hand a new HTTP/2 connection to all requests that wait, before the next of them may open one.
const sharingTime = 250 * time.Millisecond

func (d *serialDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	stored, _ := d.turns.LoadOrStore(address, make(chan struct{}, 1))
	turn := stored.(chan struct{})
	endTurn := func() { <-turn }

	// net/http doesn't end a dial's context with its request.
	unneeded, _ := ctx.Value(connectionWaitKey{}).(<-chan struct{})
	select {
	case turn <- struct{}{}:
	case <-unneeded:
		return nil, errNoConnection
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	conn, err := d.DialContext(ctx, network, address)
	if err == nil && conn.(*tls.Conn).ConnectionState().NegotiatedProtocol == "h2" {
		time.AfterFunc(sharingTime, endTurn)
	} else {
		endTurn()
	}
	return conn, err
}

// connectionWaitKey is the context's key for a channel that is closed when an attempt no longer waits for a connection.
type connectionWaitKey struct{}

var errNoConnection = errors.New("the connection or its TLS handshake took too long")

// isBusyHandshake reports whether a node has ended a handshake because its TPM is overloaded. It then sends the alert
// user_canceled. crypto/tls has no exported type for an alert that it receives.
func isBusyHandshake(err error) bool {
	failure, isNetwork := errors.AsType[*net.OpError](err)
	return isNetwork && failure.Op == "remote error" && failure.Err.Error() == "tls: user canceled"
}

// watchConnection returns a context for one attempt that ends early without a connection, so that a node that hangs leaves
// time for another. Once connected is true, the node may have read the request.
func (c *Client) watchConnection(ctx context.Context) (_ context.Context, connected *atomic.Bool, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timeout := time.AfterFunc(c.hangTimeout(), func() { cancel(errNoConnection) })
	if ctx.Value(nodeContext{}) != nil { // there is no other node to ask
		timeout.Stop()
	}

	waiting, stopWaiting := context.WithCancel(ctx)
	connected = new(atomic.Bool)
	ctx = httptrace.WithClientTrace(context.WithValue(ctx, connectionWaitKey{}, waiting.Done()), &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) {
			connected.Store(true)
			timeout.Stop()
			stopWaiting()
		},
	})
	return ctx, connected, func() {
		timeout.Stop()
		cancel(nil)
	}
}
