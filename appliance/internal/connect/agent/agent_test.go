package agent

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

const verifications = "/v1/accounts/ann/verifications"

// newHandler makes an agent whose nodes are the given functions.
func newHandler(t *testing.T, timeout time.Duration, nodes ...http.HandlerFunc) *Handler {
	config := client.Config{Timeout: timeout, AttemptTimeout: time.Minute, KnownAccountsOnly: true} // as a connector's
	for _, node := range nodes {
		server := httptest.NewTLSServer(node)
		t.Cleanup(server.Close)
		config.Nodes = append(config.Nodes, server.Listener.Addr().String())
		config.TLS = server.Client().Transport.(*http.Transport).TLSClientConfig
		if node == nil {
			config.TLS.ServerName = "another.test" // no handshake succeeds
		}
	}
	cluster, err := client.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	return NewHandler(cluster, nil)
}

func send(h http.Handler, request string, header http.Header) *httptest.ResponseRecorder {
	method, target, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequest(method, target, strings.NewReader(`{"new_field": 1}`)), httptest.NewRecorder()
	r.Header = header
	h.ServeHTTP(w, r)
	return w
}

func hangUp(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func TestRequestsAndAnswersPassUnchangedWithOneKey(t *testing.T) {
	for _, own := range [][]string{nil, {"mine"}} {
		keys := make(chan string, 2)
		h := newHandler(t, time.Minute, func(w http.ResponseWriter, r *http.Request) {
			keys <- r.Header.Get(idempotencyKey)
			hangUp(w, r)
		}, func(w http.ResponseWriter, r *http.Request) {
			keys <- r.Header.Get(idempotencyKey)
			body, _ := io.ReadAll(r.Body)
			w.WriteHeader(http.StatusCreated)
			_, _ = io.WriteString(w, r.RequestURI+" "+r.Header.Get("Step-Up")+r.Header.Get("Authorization")+" "+string(body))
		})
		got := send(h, "POST /v1/accounts/a%2Fb/credentials", http.Header{idempotencyKey: own, "Step-Up": {"id"}, "Authorization": {"token"}})
		if got.Code != http.StatusCreated || got.Body.String() != `/v1/accounts/a%2Fb/credentials id {"new_field": 1}` {
			t.Fatalf("%d %s", got.Code, got.Body)
		}
		if first, second := <-keys, <-keys; first == "" || first != second || first != got.Header().Get(idempotencyKey) || own != nil && first != own[0] {
			t.Errorf("the caller's key %q became %q and %q", own, first, second)
		}
	}
}

func TestOnlyTheFrontEndStatesItsIntent(t *testing.T) {
	for _, name := range []string{wire.KnownAccountsOnlyHeader, wire.WithoutOwnerHeader, wire.EvenIfSuspendedHeader} {
		h := newHandler(t, time.Minute, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, r.UserAgent()+" "+r.Header.Get(name))
		})

		// Nodes take Go's default User-Agent for Known-Accounts-Only.
		if got := send(h, "GET /v1/accounts/ann", http.Header{"User-Agent": {"Go-http-client/1.1"}}); got.Body.String() != "Strongroom " {
			t.Errorf("without %s, the node sees %q", name, got.Body)
		}
		if got := send(h, "GET /v1/accounts/ann", http.Header{name: {"true"}}); got.Body.String() != "Strongroom true" {
			t.Errorf("with %s, the node sees %q", name, got.Body)
		}
	}
}

func TestEffectIsUnknownOnceANodeMayHaveActed(t *testing.T) {
	refuseKey := func(w http.ResponseWriter, _ *http.Request) {
		writeProblem(w, wire.Problem{Type: wire.ProblemPrefix + "unknown-client", Status: http.StatusForbidden})
	}
	beBusy := func(w http.ResponseWriter, _ *http.Request) { writeProblem(w, tooManyWaiting) }
	for name, c := range map[string]struct {
		agent  *Handler
		status int
		effect string
	}{
		"no connection":              {newHandler(t, time.Minute, nil), 503, wire.EffectNone},
		"a refused key":              {newHandler(t, time.Minute, refuseKey), 403, ""},
		"no answer, then a refusal":  {newHandler(t, time.Minute, hangUp, refuseKey), 504, wire.EffectUnknown},
		"no answer, then no success": {newHandler(t, 4*time.Second, hangUp, beBusy), 504, wire.EffectUnknown},
	} {
		var p wire.Problem
		got := send(c.agent, "POST "+verifications, nil)
		if err := wire.Unmarshal(got.Body.Bytes(), &p); err != nil || got.Code != c.status || p.Effect != c.effect {
			t.Errorf("%s: %d %s", name, got.Code, got.Body)
		}
	}
}

func TestOtherRequestsReachNoNode(t *testing.T) {
	h := newHandler(t, time.Minute, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("a node got %s", r.URL) })
	for request, status := range map[string]int{
		"POST /v1/clients/renewals":                     404,
		"POST /v1/accounts/../clients/renewals":         404,
		"POST /v1/accounts//verifications":              404,
		"POST /v1/notices":                              404,
		"TRACE /v1/accounts/ann":                        404,
		"GET /metrics":                                  404,
		"GET /v1/accounts/" + strings.Repeat("a", 5000): 413,
	} {
		if got := send(h, request, nil); got.Code != status {
			t.Errorf("%.50s: %d, want %d", request, got.Code, status)
		}
	}
}

func TestLoopbackNeedsTheTokenAndNoBrowser(t *testing.T) {
	h := RequireToken([]byte("right"), http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, c := range []struct {
		host, authorization string
		origin              []string
		status              int
	}{
		{"127.0.0.1:731", "Bearer right", nil, 200},
		{"[::1]:731", "bearer right", nil, 200},
		{"localhost", "Bearer right", nil, 200},
		{"localhost", "", nil, 401},
		{"localhost", "Bearer wrong", nil, 401},
		{"localhost", "Basic right", nil, 401},
		{"localhost", "Bearer right", []string{"null"}, 403},
		{"localhost.example", "Bearer right", nil, 403},
	} {
		if got := send(h, "POST http://"+c.host+verifications, http.Header{"Authorization": {c.authorization}, "Origin": c.origin}); got.Code != c.status {
			t.Errorf("%+v: %d", c, got.Code)
		}
	}
}
