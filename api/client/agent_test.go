package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

func connectToAgent(t *testing.T, agent client.Agent) *client.Client {
	c, err := client.New(client.Config{Agent: &agent})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// serveOnPort starts an agent on loopback, and returns a client with the token "right".
func serveOnPort(t *testing.T, agent http.HandlerFunc) *client.Client {
	server := httptest.NewServer(agent)
	t.Cleanup(server.Close)
	return connectToAgent(t, client.Agent{Address: server.Listener.Addr().String(), Token: wire.NewSecret("right")})
}

func checkAnyPermit(t *testing.T, c *client.Client) error {
	return c.CheckPermit(t.Context(), "u-1042", wire.PermitCheck{Permit: wire.NewSecret("permit.x")})
}

func TestAgentIsReachedAtItsSocket(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	c := connectToAgent(t, client.Agent{Socket: socket})
	if err := checkAnyPermit(t, c); !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("before the agent has started: %v", err)
	}

	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: says(http.StatusNoContent, nil)}
	go func() { _ = server.Serve(listener) }()
	defer server.Close()

	if err := checkAnyPermit(t, c); err != nil {
		t.Error(err)
	}
}

func TestAgentGetsItsTokenAtItsPort(t *testing.T) {
	c := serveOnPort(t, func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "Bearer right" {
			t.Errorf("Authorization is %q", got)
		}
		w.WriteHeader(http.StatusNoContent)
	})
	if err := checkAnyPermit(t, c); err != nil {
		t.Error(err)
	}
}

func TestAgentsFailureIsNotRepeated(t *testing.T) {
	for effect, want := range map[string]error{wire.EffectNone: client.ErrUnavailable, wire.EffectUnknown: client.ErrUnknownOutcome} {
		var calls atomic.Int32
		c := serveOnPort(t, func(w http.ResponseWriter, r *http.Request) {
			calls.Add(1)
			says(503, wire.Problem{Type: "any", Status: 503, Effect: effect})(w, r)
		})

		if err := checkAnyPermit(t, c); !errors.Is(err, want) || calls.Load() != 1 {
			t.Errorf("effect %s: %v after %d calls, want %v after one", effect, err, calls.Load(), want)
		}
	}
}

func TestAgentsRefusalOfTheTokenRejectsNoUser(t *testing.T) {
	c := serveOnPort(t, says(401, wire.Problem{Type: wire.ProblemPrefix + "token-required", Status: 401}))
	if err := checkAnyPermit(t, c); err == nil || client.IsRejection(err) {
		t.Errorf("got %v", err)
	}
}

func TestAgentIsNoMajority(t *testing.T) {
	c := serveOnPort(t, says(200, nil))
	if _, err := c.AskMajority(t.Context(), func(context.Context) (string, error) { return "yes", nil }); err == nil {
		t.Error("one answer has passed for a majority")
	}
}

func TestAgentsSettingsAreChecked(t *testing.T) {
	token := wire.NewSecret("token")
	for name, c := range map[string]struct {
		config  client.Config
		isValid bool
	}{
		"a socket":             {client.Config{Agent: &client.Agent{Socket: "s"}}, true},
		"IPv6 loopback":        {client.Config{Agent: &client.Agent{Address: "[::1]:731", Token: token}}, true},
		"nothing":              {client.Config{Agent: &client.Agent{}}, false},
		"no token":             {client.Config{Agent: &client.Agent{Address: "127.0.0.1:731"}}, false},
		"another machine":      {client.Config{Agent: &client.Agent{Address: "192.0.2.1:731", Token: token}}, false},
		"a socket and a token": {client.Config{Agent: &client.Agent{Socket: "s", Token: token}}, false},
		"a socket and a key":   {client.Config{Agent: &client.Agent{Socket: "s"}, TLS: &tls.Config{}}, false},
	} {
		if err := c.config.Validate(); (err == nil) != c.isValid {
			t.Errorf("%s: %v", name, err)
		}
	}
}
