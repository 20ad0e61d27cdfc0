package client

import (
	"errors"
	"net/http"
	"time"
)

// A load balancer may stand behind an address, and a connection stays with the node that it chose. So a client connects
// again if an address keeps answering that it is unavailable. A TPM signs each handshake, so that is rare, and never done
// for the problem overloaded.
const (
	reconnectAfter    = 2 * time.Second // of such answers
	reconnectInterval = 5 * time.Second // at least, between two reconnections; an older answer is forgotten
)

// route is a client's connections to one address.
type route struct {
	http   *http.Client // nil until it is needed
	outage outage
}

// outage is the time in which an address has answered that it is unavailable.
type outage struct {
	since, last   time.Time // last is that of the newest such answer; zero: there is no outage
	isRepeated    bool      // there was more than one
	reconnectedAt time.Time
}

// noteUnavailable records such an answer to a call. The call's own wait counts, because a node that is cut off holds requests
// for some seconds before it is sure of that.
func (o *outage) noteUnavailable(callBegan, now time.Time) {
	o.isRepeated = now.Sub(o.last) <= reconnectInterval
	if !o.isRepeated {
		o.since = callBegan
	}
	o.last = now
}

func (o *outage) end() { *o = outage{reconnectedAt: o.reconnectedAt} }

// takeReconnection reports whether to connect again now.
func (o *outage) takeReconnection(now time.Time) bool {
	isOngoing := now.Sub(o.last) <= reconnectInterval && o.isRepeated
	if !isOngoing || now.Sub(o.since) < reconnectAfter || now.Sub(o.reconnectedAt) < reconnectInterval {
		return false
	}

	*o = outage{reconnectedAt: now}
	return true
}

// disconnect makes later requests use new connections. Those that are under way keep theirs.
func (r *route) disconnect() {
	if r.http != nil {
		r.http.CloseIdleConnections()
		r.http = nil
	}
}

// openRoute returns the HTTP client for an address. The caller holds c.tlsMu.
func (c *Client) openRoute(address string) *http.Client {
	r := c.routes[address]
	if r.outage.takeReconnection(time.Now()) {
		r.disconnect()
	}

	if r.http == nil {
		r.http = &http.Client{Transport: c.newRouteTransport(), CheckRedirect: refuseRedirect}
	}
	return r.http
}

func (c *Client) newRouteTransport() *http.Transport {
	if c.config.Agent != nil {
		return c.config.Agent.newTransport()
	}
	return newTransport(c.tls.Clone(), c.config.HTTP1, c.hangTimeout())
}

// reconnect makes all later requests use new connections, with c.tls. The caller holds c.tlsMu.
func (c *Client) reconnect() {
	for _, r := range c.routes {
		r.disconnect()
	}
}

// noteProblem records the error of a node's answer.
func (c *Client) noteProblem(address string, callBegan time.Time, err error) {
	if failure, isFailure := err.(*attemptError); isFailure {
		err = failure.err
	}
	if problem, isProblem := errors.AsType[*Problem](err); !isProblem || !problem.Named("unavailable") {
		return
	}

	c.tlsMu.Lock()
	defer c.tlsMu.Unlock()
	c.routes[address].outage.noteUnavailable(callBegan, time.Now())
}

// noteSuccess records that a call has succeeded. Most reads prove nothing, because a node without a quorum answers them too.
func (c *Client) noteSuccess(address string, k *call) {
	if k.method == http.MethodGet && k.path != "/readyz" {
		return
	}

	c.tlsMu.Lock()
	defer c.tlsMu.Unlock()
	c.routes[address].outage.end()
}

// refuseRedirect keeps a request, which may carry a code, from going elsewhere. Nodes never redirect.
func refuseRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// Close closes the connections that are idle.
func (c *Client) Close() {
	c.tlsMu.Lock()
	defer c.tlsMu.Unlock()
	for _, r := range c.routes {
		if r.http != nil {
			r.http.CloseIdleConnections()
		}
	}
}
