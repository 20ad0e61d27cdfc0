package portal

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// A copy of a browser's former cookie must not outlive the next sign-in. No real cluster can be made to refuse the
// hand-over alone, so this test only reads the portal's requests. TestSigningInAgain shows what they do.
func TestFormerSessionEndsUnlessItIsHandedOver(t *testing.T) {
	const (
		handOver = "PUT /v1/accounts/ann/sessions/former/successor"
		end      = "DELETE /v1/accounts/ann/sessions/former"
	)
	for name, c := range map[string]struct {
		nextAccount string
		refused     string
		want        []string
	}{
		"the same user":      {nextAccount: "ann", want: []string{handOver}},
		"a failed hand-over": {nextAccount: "ann", refused: handOver, want: []string{handOver, end}},
		"another user":       {nextAccount: "bob", want: []string{end}},
	} {
		t.Run(name, func(t *testing.T) {
			cluster, listRequests := startRecordingCluster(t, c.refused)
			sessions := ssoSessions{site: &site{Cluster: cluster}}
			former := ssoSession{Session: oidc.Session{ID: "former"}, Account: "ann"}
			next := ssoSession{Session: oidc.Session{ID: "next"}, Account: c.nextAccount}

			if err := sessions.replaceSSOSession(t.Context(), former, next); err != nil {
				t.Fatal(err)
			}
			if got := listRequests(); !slices.Equal(got, c.want) {
				t.Errorf("the portal sent %q, want %q", got, c.want)
			}
		})
	}
}

// startRecordingCluster returns a client whose requests all succeed, except for the refused one.
func startRecordingCluster(t *testing.T, refused string) (_ *client.Client, listRequests func() []string) {
	var mu sync.Mutex
	var requests []string
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request := r.Method + " " + r.URL.Path
		mu.Lock()
		defer mu.Unlock()
		requests = append(requests, request)

		w.Header().Set("Content-Type", "application/json")
		if request == refused {
			w.WriteHeader(http.StatusBadRequest)
		}
		_, _ = io.WriteString(w, "{}")
	}))
	t.Cleanup(server.Close)

	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	cluster, err := client.New(client.Config{
		Nodes: []string{server.Listener.Addr().String()},
		TLS:   &tls.Config{RootCAs: roots, ServerName: "example.com"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)

	return cluster, func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(requests)
	}
}
