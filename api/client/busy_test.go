package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// withModuleWait is the answer of a node with a TPM.
func withModuleWait(milliseconds string, answer http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Module-Wait", milliseconds)
		answer(w, r)
	}
}

var overloaded = problem(503, "overloaded", wire.EffectNone)

func TestClientMovesToTheNodeWhoseChipIsLeastBusy(t *testing.T) {
	a := newNode(t, withModuleWait("0", accepted), withModuleWait("15000", accepted))
	b := newNode(t, withModuleWait("15000", accepted))
	withoutTPM := newNode(t, accepted)
	c := connect(t, a, a.addr(), b.addr(), withoutTPM.addr())
	for i, want := range []*node{a, a, b, withoutTPM, withoutTPM} {
		before := len(want.requests())
		if _, err := c.Verify(t.Context(), "alice", wire.Verification{}); err != nil || len(want.requests()) != before+1 {
			t.Fatalf("call %d went to another node, or failed: %v", i, err)
		}
	}
}

func TestBusyChipsEndASignInAfterOneRound(t *testing.T) {
	link := wire.NewSecret("token")
	for name, c := range map[string]struct {
		call      func(context.Context, *client.Client) (any, error)
		isRetried bool
	}{
		"a code": {call: func(ctx context.Context, c *client.Client) (any, error) {
			return c.Verify(ctx, "alice", wire.Verification{})
		}},
		"a sign-in": {call: func(ctx context.Context, c *client.Client) (any, error) {
			return c.BeginSignIn(ctx, "alice", wire.NewSignIn{})
		}},
		"a veto": {call: func(ctx context.Context, c *client.Client) (any, error) {
			return c.Veto(ctx, "alice", wire.Veto{LinkToken: link})
		}},
		"any call with WithOneRound": {call: func(ctx context.Context, c *client.Client) (any, error) {
			return c.GetAccount(client.WithOneRound(ctx), "alice")
		}},
		"an enrolment": {isRetried: true, call: func(ctx context.Context, c *client.Client) (any, error) {
			return c.AddCredential(ctx, "alice", wire.NewCredential{})
		}},
	} {
		busy := withModuleWait("1000", overloaded)
		a, b := newNode(t, busy, accepted), newNode(t, busy, accepted)
		_, err := c.call(t.Context(), connect(t, a, a.addr(), b.addr()))

		requests := len(a.requests()) + len(b.requests())
		isRefused := errors.Is(err, client.ErrUnavailable) && errors.Is(err, client.ErrOverloaded) && requests == 2
		if c.isRetried && err != nil || !c.isRetried && !isRefused {
			t.Errorf("%s: %v after %d requests", name, err, requests)
		}
	}
}

func TestWaitingRequestsShareOneHandshake(t *testing.T) {
	for name, c := range map[string]struct {
		isHTTP1 bool
		most    int64 // handshakes; a machine that stalls can cause a second one with HTTP/2
	}{"HTTP/2": {false, 2}, "HTTP/1.1": {true, 100}} {
		t.Run(name, func(t *testing.T) {
			var underWay, handshakes atomic.Int64
			n := &node{Server: httptest.NewUnstartedServer(accepted)}
			n.EnableHTTP2 = true
			n.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
			n.TLS.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
				if handshakes.Add(1); underWay.Add(1) > 1 {
					t.Error("two handshakes are under way")
				}
				defer underWay.Add(-1)
				<-time.After(20 * time.Millisecond) // a TPM signs
				return nil, nil
			}
			n.StartTLS()
			defer n.Close()
			trust := n.trust()
			trust.NextProtos = nil
			cluster, err := client.New(client.Config{
				Nodes: []string{n.addr()}, TLS: trust, HTTP1: c.isHTTP1, Timeout: time.Minute, AttemptTimeout: time.Minute,
			})
			if err != nil {
				t.Fatal(err)
			}
			defer cluster.Close()

			var calls errgroup.Group
			for range 100 {
				calls.Go(func() error { _, err := cluster.Verify(t.Context(), "alice", wire.Verification{}); return err })
			}
			if err := calls.Wait(); err != nil || handshakes.Load() > c.most {
				t.Errorf("%d handshakes, %v", handshakes.Load(), err)
			}
		})
	}
}

func TestBusyChipsEndAForwardedCall(t *testing.T) {
	request := client.RawRequest{
		Method: http.MethodPost, URL: &url.URL{Path: "/v1/accounts/alice/credentials"}, Header: http.Header{"Idempotency-Key": {"1"}},
	}
	busy := withModuleWait("1000", overloaded)
	a, b := newNode(t, busy), newNode(t, busy)
	c := connect(t, a, a.addr(), b.addr())
	if _, err := c.Forward(t.Context(), request); !errors.Is(err, client.ErrUnavailable) || len(a.requests()) != 1 || len(b.requests()) != 1 {
		t.Errorf("Forward: %v after %d and %d requests, want ErrUnavailable after one to each node", err, len(a.requests()), len(b.requests()))
	}

	for name, answers := range map[string][]http.HandlerFunc{
		"another overload":   {overloaded, accepted},
		"another problem":    {withModuleWait("1000", unavailable), accepted},
		"an unknown outcome": {unknown, busy, accepted},
	} {
		n := newNode(t, answers...)
		if _, err := connect(t, n, n.addr()).Forward(t.Context(), request); err != nil {
			t.Errorf("Forward gives up after %s: %v", name, err)
		}
	}
}
