package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Dialer opens TCP connections, and keeps working while name servers fail. A Client uses one by itself.
//
// The system's resolver waits five seconds for each silent name server, which is longer than a sign-in can. So if it has no
// answer after a moment, the Dialer also asks the same servers with less patience. If that doesn't help either, or the
// lookup fails, it connects to the address at which this process last reached the name. Check the certificate against the
// name, as always.
type Dialer struct {
	// Timeout bounds the lookup and the connection together. 0: only the context does.
	Timeout time.Duration
}

const (
	hurryAfter     = 200 * time.Millisecond
	hurriedTimeout = 300 * time.Millisecond // for one name server
	fallBackAfter  = 700 * time.Millisecond
)

// hostMemory is what a process knows of the hosts that it connects to.
type hostMemory struct {
	resolver *net.Resolver                                                       // the system's
	dialDNS  func(ctx context.Context, network, server string) (net.Conn, error) // connects to a name server

	mu          sync.Mutex        // guards what follows
	lastReached map[string]string // IP:PORT, by HOST:PORT
	lookups     map[string]int    // how many are under way, by HOST:PORT
}

func newHostMemory(resolver *net.Resolver, dialDNS func(context.Context, string, string) (net.Conn, error)) *hostMemory {
	return &hostMemory{resolver: resolver, dialDNS: dialDNS, lastReached: map[string]string{}, lookups: map[string]int{}}
}

var hosts = newHostMemory(net.DefaultResolver, new(net.Dialer).DialContext)

// DialContext is like that of net.Dialer.
func (d Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if d.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d.Timeout)
		defer cancel()
	}
	return hosts.dial(ctx, network, address)
}

func (h *hostMemory) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if host, _, err := net.SplitHostPort(address); err != nil || net.ParseIP(host) != nil {
		return new(net.Dialer).DialContext(ctx, network, address)
	}

	race := newDialRace(ctx, network, h.beginLookup(address))
	defer race.end()
	conn, err := race.run(address, h)
	if err == nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.lastReached[address] = conn.RemoteAddr().String()
	}
	return conn, err
}

func (h *hostMemory) beginLookup(address string) (end func()) {
	count := func(change int) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.lookups[address] += change
	}
	count(1)
	return sync.OnceFunc(func() { count(-1) })
}

// isLookingUp reports whether a connection to an address is waiting for DNS.
func (h *hostMemory) isLookingUp(address string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lookups[address] > 0
}

func (h *hostMemory) findLastReached(address string) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lastReached[address]
}

// newHurriedResolver returns a resolver that soon gives up on a name server, and asks the next.
func (h *hostMemory) newHurriedResolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, server string) (net.Conn, error) {
		conn, err := h.dialDNS(ctx, network, server)
		if err == nil {
			time.AfterFunc(hurriedTimeout, func() { _ = conn.SetDeadline(time.Now()) }) // the resolver sets its own first
		}
		return conn, err
	}}
}

// dialRace has up to three tries to reach one host. The first connection wins.
type dialRace struct {
	ctx     context.Context
	cancel  context.CancelFunc
	network string

	results    chan dialResult
	pending    int
	isResolved atomic.Bool // a lookup has succeeded
	endLookup  func()
}

type dialResult struct {
	conn      net.Conn
	err       error
	isRegular bool // the try of the system's resolver
}

func newDialRace(ctx context.Context, network string, endLookup func()) *dialRace {
	r := &dialRace{network: network, results: make(chan dialResult), endLookup: endLookup}
	r.ctx, r.cancel = context.WithCancel(ctx)
	return r
}

// run returns the first connection, or else the most telling error.
func (r *dialRace) run(address string, h *hostMemory) (net.Conn, error) {
	hurry, fallBack := time.After(hurryAfter), time.After(fallBackAfter)
	tryLastReached := sync.OnceFunc(func() {
		if last := h.findLastReached(address); last != "" && !r.isResolved.Load() {
			r.start(new(net.Dialer), last, false)
		}
	})

	var failure error
	for r.start(r.newDialer(h.resolver), address, true); r.pending > 0; {
		select {
		case <-hurry:
			if failure == nil && !r.isResolved.Load() {
				r.start(r.newDialer(h.newHurriedResolver()), address, false)
			}
		case <-fallBack:
			tryLastReached()
		case result := <-r.results:
			r.pending--
			if result.err == nil {
				return result.conn, nil
			}
			if _, isDNS := errors.AsType[*net.DNSError](result.err); result.isRegular && isDNS {
				failure = fmt.Errorf("the DNS lookup has failed: %w", result.err)
				tryLastReached()
			} else if result.isRegular {
				return nil, result.err
			}
		}
	}
	return nil, failure
}

// newDialer returns a dialer that tells the race when it has an address.
func (r *dialRace) newDialer(resolver *net.Resolver) *net.Dialer {
	return &net.Dialer{Resolver: resolver, Control: func(string, string, syscall.RawConn) error {
		r.isResolved.Store(true)
		r.endLookup()
		return nil
	}}
}

func (r *dialRace) start(dialer *net.Dialer, address string, isRegular bool) {
	r.pending++
	go func() {
		conn, err := dialer.DialContext(r.ctx, r.network, address)
		r.results <- dialResult{conn, err, isRegular}
	}()
}

// end stops the tries that are left, and closes what they have opened.
func (r *dialRace) end() {
	r.cancel()
	r.endLookup()
	for range r.pending {
		if late := <-r.results; late.conn != nil {
			_ = late.conn.Close()
		}
	}
}
