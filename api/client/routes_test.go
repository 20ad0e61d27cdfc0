package client

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"strongroom.internal/api/wire"
)

// stuckNode stands for a connection to a node. It answers each change with a problem, and each read with a success.
type stuckNode struct{ problem string }

func (n stuckNode) RoundTrip(r *http.Request) (*http.Response, error) {
	status, body := http.StatusOK, "{}"
	if r.Method != http.MethodGet && n.problem != "" {
		status = http.StatusServiceUnavailable
		body = fmt.Sprintf(`{"type": %q, "status": 503, "effect": "none"}`, wire.ProblemPrefix+n.problem)
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// listReconnections asks four times a second for 20 seconds, and returns when the client has connected again.
func listReconnections(t *testing.T, problemAt func(time.Duration) string) (times []time.Duration) {
	const address = "127.0.0.1:1"
	c, err := New(Config{Nodes: []string{address}, TLS: &tls.Config{}})
	if err != nil {
		t.Fatal(err)
	}

	for began := time.Now(); time.Since(began) < 20*time.Second; <-time.After(250 * time.Millisecond) {
		connection := &http.Client{Transport: stuckNode{problemAt(time.Since(began))}}
		c.routes[address].http = connection
		if c.openRoute(address) != connection {
			times = append(times, time.Since(began))
			c.routes[address].http = connection
		}

		for _, method := range []string{http.MethodPost, http.MethodGet} {
			_, _ = c.sendToNode(t.Context(), address, call{method: method, path: "/v1/accounts/ann"}, "")
		}
	}
	return times
}

func TestClientConnectsAgainOnlyAfterLastingUnavailability(t *testing.T) {
	for name, c := range map[string]struct {
		problemAt func(time.Duration) string
		want      string
	}{
		"unavailable": {func(time.Duration) string { return "unavailable" }, "[2s 7s 12s 17s]"},
		"overloaded":  {func(time.Duration) string { return "overloaded" }, "[]"},
		"elections": {func(at time.Duration) string {
			return map[bool]string{true: "unavailable"}[at%(3*time.Second) < 1500*time.Millisecond]
		}, "[]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := fmt.Sprint(listReconnections(t, c.problemAt)); got != c.want {
				t.Errorf("%s: it connects again after %s, want %s", name, got, c.want)
			}
		})
	}
}

// A node that is cut off needs up to three seconds to be sure of that. The client must be gone within five.
func TestWaitForTheFirstRefusalCounts(t *testing.T) {
	const pause = 250 * time.Millisecond
	for waited, want := range map[time.Duration]time.Duration{0: 2 * time.Second, time.Second: time.Second, 3 * time.Second: pause} {
		var o outage
		first := time.Now()
		o.noteUnavailable(first.Add(-waited), first)

		var after time.Duration
		for ; !o.takeReconnection(first.Add(after)); after += pause {
			o.noteUnavailable(first.Add(after), first.Add(after))
		}
		if after != want {
			t.Errorf("after a wait of %v, it connects again %v after the first refusal, want %v", waited, after, want)
		}
	}
}
