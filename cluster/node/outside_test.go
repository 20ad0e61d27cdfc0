package node

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"
)

// muted is a connection that loses what is written once lost is set, as after a load balancer's failover.
type muted struct {
	net.Conn
	lost atomic.Bool
}

func (m *muted) Write(b []byte) (int, error) {
	if m.lost.Load() {
		return len(b), nil
	}
	return m.Conn.Write(b)
}

func TestADeadHTTP2ConnectionIsReplaced(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	client := newExternalHTTPClient(new(net.Dialer).DialContext)
	defer client.CloseIdleConnections()
	transport := client.Transport.(*http.Transport)
	transport.TLSClientConfig = server.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	var newest atomic.Pointer[muted]
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		newest.Store(&muted{Conn: c})
		return newest.Load(), err
	}
	client.Timeout = postTimeout
	post := func() error {
		a, err := client.Post(server.URL, "", nil)
		if err != nil {
			return err
		}
		if a.ProtoMajor != 2 {
			t.Errorf("the protocol is %s", a.Proto)
		}
		return a.Body.Close()
	}
	if err := post(); err != nil {
		t.Fatal(err)
	}
	newest.Load().lost.Store(true)
	_ = post()
	if err := post(); err != nil {
		t.Errorf("the second post after the connection died: %v", err)
	}
}

func TestRetryAfterIsBounded(t *testing.T) {
	now := time.Date(2026, 7, 1, 9, 0, 0, 0, time.UTC)
	for _, x := range []struct {
		status int
		after  string
		want   time.Duration
	}{
		{429, "90", 90 * time.Second},
		{503, "Wed, 01 Jul 2026 09:00:30 GMT", 30 * time.Second},
		{503, "Wed, 01 Jul 2026 08:00:00 GMT", 0},
		{503, "Fri, 31 Dec 9999 23:59:59 GMT", maxRetryAfter},
		{429, "99999999999999999999999", maxRetryAfter},
		{429, "-1", 0},
		{429, "", 0},
		{403, "90", 0},
	} {
		if got := parseRetryAfter(&http.Response{StatusCode: x.status, Header: http.Header{"Retry-After": {x.after}}}, now); got != x.want {
			t.Errorf("%d with %q: %v, want %v", x.status, x.after, got, x.want)
		}
	}
}
