package rig

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
)

// AgentSocket is the path of an agent's Unix socket.
type AgentSocket string

// NewAgentSocket returns a short path, in a folder that each user can write.
func NewAgentSocket(t testing.TB) AgentSocket {
	t.Helper()
	dir, err := os.MkdirTemp("", "agent")
	Check(t, err)
	t.Cleanup(func() { Check(t, os.RemoveAll(dir)) })
	Check(t, os.Chmod(dir, 0o777))
	return AgentSocket(dir + "/agent.sock")
}

// StartAgent runs an agent with the front-end's key until the test ends. settings is the rest of its configuration.
func (x *Tenant) StartAgent(socket AgentSocket, settings string) Connector {
	x.t.Helper()
	k := x.Rack.Connector(x.t, "agent", x.Frontend, fmt.Sprintf("socket = %q\n%s", socket, settings))
	k.Await("listening")
	return k
}

// Client makes a connection for each request, so it never repeats one by itself.
func (s AgentSocket) Client() *http.Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", string(s))
	}
	return &http.Client{Timeout: Patience, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
}

// Attempt is a code that somebody has typed.
type Attempt struct{ Account, Code, IdempotencyKey string }

// Verify sends an attempt once. A problem is an error.
func (s AgentSocket) Verify(a Attempt) (answer wire.Answer, err error) {
	r, err := http.NewRequest(http.MethodPost, "http://agent/v1/accounts/"+a.Account+"/verifications", strings.NewReader(`{"code":"`+a.Code+`"}`))
	if err != nil {
		return answer, err
	}
	r.Header.Set("Content-Type", "application/json")
	if a.IdempotencyKey != "" {
		r.Header.Set("Idempotency-Key", a.IdempotencyKey)
	}
	reply, err := s.Client().Do(r)
	if err != nil {
		return answer, err
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err != nil || reply.StatusCode != http.StatusOK {
		return answer, fmt.Errorf("status %d, %s, error %v", reply.StatusCode, body, err)
	}
	err = wire.Unmarshal(body, &answer)
	return answer, err
}
