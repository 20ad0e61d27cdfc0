package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// minHandshakeTimeout is how long a connection may take at least. An attempt leaves sooner, but a later one can use the
// connection. Otherwise a slow TPM would sign one handshake after the other, each too late.
const minHandshakeTimeout = 5 * time.Second

// newTransport returns a client's connections to one node. The node's module signs each handshake, so the transport makes
// one at a time. An attempt counts a node as hanging after the time hangs.
func newTransport(config *tls.Config, isHTTP1 bool, hangs time.Duration) *http.Transport {
	transport := &http.Transport{MaxIdleConnsPerHost: 256, IdleConnTimeout: 90 * time.Second, MaxResponseHeaderBytes: 16 << 10}
	if !isHTTP1 {
		config.NextProtos = []string{"h2", "http/1.1"}
		transport.ForceAttemptHTTP2 = true
		transport.HTTP2 = &http.HTTP2Config{SendPingTimeout: hangs / 3, PingTimeout: hangs / 2}
	}

	dialer := &serialDialer{config: config, timeout: max(hangs, minHandshakeTimeout), turn: make(chan struct{}, 1)}
	transport.DialTLSContext = dialer.dial
	return transport
}

// serialDialer opens one connection at a time to a node. net/http would open one for each request that waits.
type serialDialer struct {
	config  *tls.Config
	timeout time.Duration
	turn    chan struct{} // holds a value during a handshake
}

// sharingTime lets net/http hand a new HTTP/2 connection to all requests that wait, before the next of them may open one.
const sharingTime = 250 * time.Millisecond

func (d *serialDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	endTurn := func() { <-d.turn }

	// net/http doesn't end a dial's context with its request.
	unneeded, _ := ctx.Value(connectionWaitKey{}).(<-chan struct{})
	select {
	case d.turn <- struct{}{}:
	case <-unneeded:
		return nil, errNoConnection
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	conn, err := d.connect(ctx, network, address)
	if err != nil {
		endTurn()
		return nil, err
	}

	if conn.ConnectionState().NegotiatedProtocol == "h2" {
		time.AfterFunc(sharingTime, endTurn)
	} else {
		endTurn()
	}
	return conn, nil
}

func (d *serialDialer) connect(ctx context.Context, network, address string) (*tls.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	socket, err := Dialer{}.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}

	config := d.config.Clone()
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address) // Config.Validate has checked it
	}
	conn := tls.Client(socket, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = socket.Close()
		return nil, err
	}
	return conn, nil
}

// connectionWaitKey is the context's key for a channel that is closed when an attempt no longer waits for a connection.
type connectionWaitKey struct{}

var (
	errNoConnection = errors.New("the connection or its TLS handshake took too long")
	errNoAddress    = errors.New("the DNS lookup took too long")
)

func explainNoConnection(address string) error {
	if hosts.isLookingUp(address) {
		return errNoAddress
	}
	return errNoConnection
}

// isBusyHandshake reports whether a node has ended a handshake because its TPM is overloaded. It then sends the alert
// user_canceled. crypto/tls has no exported type for an alert that it receives.
func isBusyHandshake(err error) bool {
	failure, isNetwork := errors.AsType[*net.OpError](err)
	return isNetwork && failure.Op == "remote error" && failure.Err.Error() == "tls: user canceled"
}

// watchConnection returns a context for one attempt that ends early without a connection, so that a node that hangs leaves
// time for another. Once connected is true, the node may have read the request.
func (c *Client) watchConnection(ctx context.Context, addr string) (_ context.Context, connected *atomic.Bool, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timeout := time.AfterFunc(c.hangTimeout(), func() { cancel(explainNoConnection(addr)) })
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
