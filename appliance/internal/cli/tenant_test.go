package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
)

// serveAnswers starts a node that has a fixed answer for each path.
func serveAnswers(t *testing.T, answers map[string]any) *httptest.Server {
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(answers[r.URL.Path])
	}))
	t.Cleanup(node.Close)
	return node
}

func TestTenantGetAsksTheLeaderWhyNoticesWait(t *testing.T) {
	const failure = "it answers 502"
	leader := serveAnswers(t, map[string]any{
		"/v1/tenants/acme": wire.Tenant{Name: "acme", Frontend: &wire.Webhook{Waiting: 1, Failure: failure}},
	})
	follower := &logServer{credentials: t.TempDir(), Server: serveAnswers(t, map[string]any{
		"/v1/tenants":      wire.Tenants{Names: []string{"acme"}},
		"/v1/tenants/acme": wire.Tenant{Name: "acme", Frontend: &wire.Webhook{Waiting: 1}},
		"/v1/cluster":      wire.Cluster{Nodes: []wire.Node{{Leader: true, APIAddress: leader.Listener.Addr().String()}}},
	})}
	follower.writeCredentials(t)
	expect := func(want string) {
		t.Helper()
		said, code := runProgram(t, "tenant", "get", "acme",
			"--nodes", follower.Listener.Addr().String(), "--credentials", follower.credentials)
		if code != term.ExitOK || !strings.Contains(said, want) {
			t.Errorf("exit code %d, want %q in: %s", code, want, said)
		}
	}

	expect(failure)
	leader.Close()
	expect("frontend.waiting")
}
