package node

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"time"
)

// How a node treats the services outside the cluster that it posts to: webhooks and witnesses.
const (
	postTimeout     = 15 * time.Second // Standard Webhooks advises 15 to 30 s
	pingAfter       = 5 * time.Second  // of silence on an HTTP/2 connection; the answer may take as long again
	firstRetryDelay = time.Second
	maxRetryDelay   = 5 * time.Minute
	// maxRetryAfter bounds a Retry-After. It holds up the codes of a whole tenant, and a gateway may mean only one number.
	maxRetryAfter = 2 * time.Minute
)

// newExternalHTTPClient returns the client for webhooks and witnesses. It follows no redirects, and takes proxies and
// authorities from the environment. It pings, because a request that times out doesn't end an HTTP/2 connection: after a load
// balancer's failover, all requests would go into the dead one.
func newExternalHTTPClient(dial func(ctx context.Context, network, address string) (net.Conn, error)) *http.Client {
	dialInTime := func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, postTimeout)
		defer cancel()
		return dial(ctx, network, address)
	}

	return &http.Client{
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true, TLSHandshakeTimeout: postTimeout,
			DialContext: dialInTime, IdleConnTimeout: 90 * time.Second,
			HTTP2: &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingAfter},
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// backoff returns how long to wait before the next try, given the number of earlier failures.
func backoff(failures int) time.Duration {
	return min(firstRetryDelay<<min(failures, 16), maxRetryDelay)
}

// parseRetryAfter is how long an overloaded service asks to be left alone, with Retry-After in seconds or as a date (RFC 9110,
// 10.2.3).
func parseRetryAfter(a *http.Response, now time.Time) time.Duration {
	if a.StatusCode != http.StatusTooManyRequests && a.StatusCode/100 != 5 {
		return 0
	}
	after := a.Header.Get("Retry-After")
	if until, err := http.ParseTime(after); err == nil {
		return min(max(until.Sub(now), 0), maxRetryAfter)
	}
	seconds, _ := strconv.ParseUint(after, 10, 32) // 0 if it is no number, and the largest if it is too large
	return min(time.Duration(seconds)*time.Second, maxRetryAfter)
}
