package dev

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/base/httpserver"
	"strongroom.internal/appliance/internal/connect/agent"
)

const tokenFile = "agent.token"

// listenForFrontEnds opens the agent's port and socket. Whoever connects before the node is ready waits for it.
func (s *server) listenForFrontEnds() (err error) {
	if s.port, err = s.listen("tcp", s.Listen); err != nil {
		return fmt.Errorf("--listen: %w; port 0 is any free port", err)
	}
	if s.socket, err = s.listen("unix", s.path("agent.sock")); err != nil {
		return err
	}
	return os.WriteFile(s.path(tokenFile), []byte(s.Token+"\n"), 0o600)
}

func (s *server) startAgent() {
	handler := s.newAgentHandler()
	s.serveHTTP(s.socket, handler)

	guarded := agent.RequireToken([]byte(s.Token), handler)
	if !netip.MustParseAddrPort(s.Listen).Addr().IsLoopback() {
		s.terminal.Say("warning: other machines can reach %s, and nothing is encrypted", s.Listen)
		guarded = allowAnyHost(guarded)
	}
	s.serveHTTP(s.port, guarded)
}

// newAgentHandler returns the agent of production, with the routes for tests below /dev/.
func (s *server) newAgentHandler() http.Handler {
	health := httpserver.NewHealthHandler(http.NotFoundHandler(), func(ctx context.Context) []httpserver.HealthCheck {
		return []httpserver.HealthCheck{{Name: "cluster", Err: s.frontEnd.Readyz(ctx)}}
	})
	production := agent.NewHandler(s.frontEnd, health)

	forTests := http.NewServeMux()
	forTests.HandleFunc("GET /dev/clock", s.clock.serveTime)
	forTests.HandleFunc("POST /dev/clock", s.clock.serveAdvance)
	forTests.HandleFunc("GET /dev/messages", func(w http.ResponseWriter, r *http.Request) {
		s.awaitMessages() // of requests that went straight to the node
		s.mailbox.serveRecent(w, r)
	})

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, "/dev/"):
			forTests.ServeHTTP(w, r)
		case r.Method == http.MethodGet:
			production.ServeHTTP(w, r)
		default:
			production.ServeHTTP(delayedAnswer{w, s.awaitMessages}, r)
		}
	})
}

// delayedAnswer holds an answer back until wait has returned.
type delayedAnswer struct {
	http.ResponseWriter
	wait func()
}

func (a delayedAnswer) WriteHeader(status int) {
	a.wait()
	a.ResponseWriter.WriteHeader(status)
}

// allowAnyHost lets other containers call this one by its name. They still need the token.
func allowAnyHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.Clone(r.Context())
		r.Host = "localhost"
		next.ServeHTTP(w, r)
	})
}

func (s *server) serveHTTP(listener net.Listener, handler http.Handler) {
	server := httpserver.Server{Handler: handler, Limits: httpserver.ConnectorLimits(), StopTime: time.Second}
	s.runPart(func(ctx context.Context) error { return server.Serve(ctx, listener) })
}

func writeJSON(w http.ResponseWriter, answer any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer) // if the caller has gone, nobody is left to tell
}
