package client_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// node is a server with the answers of a test: each request gets the next one, and the last one stays.
type node struct {
	*httptest.Server
	mu      sync.Mutex
	answers []http.HandlerFunc
	asked   []request
}

// request is what a node was asked.
type request struct {
	call, body, key, stepUp, last string // call: method, path and query
}

func newNode(t testing.TB, answers ...http.HandlerFunc) *node {
	t.Helper()
	n := serve(answers...)
	t.Cleanup(n.Close)
	return n
}

func serve(answers ...http.HandlerFunc) *node {
	n := &node{answers: answers}
	n.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		n.mu.Lock()
		n.asked = append(n.asked, request{
			r.Method + " " + r.URL.RequestURI(), strings.TrimSpace(string(body)),
			r.Header.Get("Idempotency-Key"), r.Header.Get("Step-Up"), r.Header.Get("Last-Event-ID"),
		})
		answer := n.answers[0]
		if len(n.answers) > 1 {
			n.answers = n.answers[1:]
		}
		n.mu.Unlock()
		answer(w, r)
	}))
	n.EnableHTTP2 = true
	n.StartTLS()
	return n
}

// trust is a configuration that trusts the node.
func (n *node) trust() *tls.Config {
	return n.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
}

func (n *node) addr() string { return strings.TrimPrefix(n.URL, "https://") }

// requests are all requests until now.
func (n *node) requests() []request {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.asked)
}

func (n *node) calls() (calls []string) {
	for _, q := range n.requests() {
		calls = append(calls, q.call)
	}
	return calls
}

func says(status int, v any) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(v)
	}
}

func problem(status int, name, effect string) http.HandlerFunc {
	return says(status, wire.Problem{Type: wire.ProblemPrefix + name, Title: name, Status: status, Effect: effect})
}

var (
	accepted    = says(200, wire.Answer{Outcome: wire.Accepted, Entry: 9})
	unavailable = problem(503, "unavailable", wire.EffectNone)
	unknown     = problem(504, "unknown", wire.EffectUnknown)
)

// hangsUp reads the request and drops the connection: it may have been done.
func hangsUp(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// hangs until the client gives up.
func hangs(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// refusing is an address where nobody listens.
func refusing(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// connect makes a client that trusts a node, or nobody, and knows some addresses.
func connect(t testing.TB, trusted *node, addrs ...string) *client.Client {
	t.Helper()
	config := &tls.Config{}
	if trusted != nil {
		config = trusted.trust()
	}
	c, err := client.New(client.Config{
		Nodes: addrs, TLS: config, Timeout: 4 * time.Second, AttemptTimeout: 500 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// together runs all cases of a test at once, because they mostly wait.
func together[C any](cases map[string]C, run func(name string, c C)) {
	var all sync.WaitGroup
	for name, c := range cases {
		all.Go(func() { run(name, c) })
	}
	all.Wait()
}

var code = wire.Verification{Code: wire.NewSecret("123456")}

// The second node gets the same request, with the same key.
func TestAVerificationGoesOnAtAnotherNode(t *testing.T) {
	for name, first := range map[string]http.HandlerFunc{
		"unavailable": unavailable, "unknown": unknown, "hangs up": hangsUp, "hangs": hangs,
		"proxy": says(502, "bad gateway"),
	} {
		t.Run(name, func(t *testing.T) {
			a, b := newNode(t, first), newNode(t, accepted)
			v, err := connect(t, a, a.addr(), b.addr()).Verify(t.Context(), "alice", code)
			if err != nil || v.Outcome != wire.Accepted || v.Entry != 9 {
				t.Fatalf("got %+v, %v", v, err)
			}
			want := request{call: "POST /v1/accounts/alice/verifications", body: `{"code":"123456"}`}
			want.key = a.requests()[0].key
			for _, got := range append(a.requests(), b.requests()...) {
				if got != want || got.key == "" {
					t.Errorf("asked %+v, want %+v", got, want)
				}
			}
			if n := len(b.requests()); n != 1 {
				t.Errorf("the second node got %d requests", n)
			}
		})
	}
}

func TestTheNodeThatAnswersIsAskedAgain(t *testing.T) {
	a, b := newNode(t, unavailable), newNode(t, accepted)
	c := connect(t, a, refusing(t), a.addr(), b.addr())
	for range 5 {
		if _, err := c.Verify(t.Context(), "alice", code); err != nil {
			t.Fatal(err)
		}
	}
	if len(a.requests()) != 1 || len(b.requests()) != 5 {
		t.Errorf("%d and %d requests, want 1 and 5", len(a.requests()), len(b.requests()))
	}
}

func TestADecisionIsNotRepeated(t *testing.T) {
	for _, p := range []http.HandlerFunc{
		problem(404, "not-found", ""), problem(422, "invalid", ""), problem(403, "forbidden", ""),
		problem(409, "limit", ""),
	} {
		a, b := newNode(t, p), newNode(t, accepted)
		_, err := connect(t, a, a.addr(), b.addr()).Verify(t.Context(), "alice", code)
		var got *client.Problem
		if !errors.As(err, &got) || errors.Is(err, client.ErrUnknownOutcome) || errors.Is(err, client.ErrUnavailable) {
			t.Errorf("got %v", err)
		}
		if len(a.requests()) != 1 || len(b.requests()) != 0 {
			t.Errorf("%d and %d requests", len(a.requests()), len(b.requests()))
		}
	}
}

// An error says whether the call may have been done, and neither whom nor what it was about.
func TestErrorsSayWhatMayHaveBeenDone(t *testing.T) {
	type answers []http.HandlerFunc
	type outcome struct {
		answers
		want error
	}
	together(map[string]outcome{
		"nothing":                   {answers{unavailable}, client.ErrUnavailable},
		"unknown":                   {answers{unknown}, client.ErrUnknownOutcome},
		"hangs up":                  {answers{hangsUp}, client.ErrUnknownOutcome},
		"hangs":                     {answers{hangs}, client.ErrUnknownOutcome},
		"defect":                    {answers{problem(500, "internal", wire.EffectUnknown)}, client.ErrUnknownOutcome},
		"nonsense":                  {answers{says(200, "a string with 123456")}, client.ErrUnknownOutcome},
		"unknown, then unavailable": {answers{unknown, unavailable}, client.ErrUnknownOutcome},
		"nobody listens":            {nil, client.ErrUnavailable},
	}, func(name string, x outcome) {
		var n *node
		addr := refusing(t)
		if x.answers != nil {
			n = newNode(t, x.answers...)
			addr = n.addr()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := connect(t, n, addr).Verify(ctx, "alice", code)
		nothing, perhaps := errors.Is(err, client.ErrUnavailable), errors.Is(err, client.ErrUnknownOutcome)
		if !errors.Is(err, x.want) || nothing == perhaps {
			t.Errorf("%s: got %v, want only %v", name, err, x.want)
		}
		for _, secret := range []string{"123456", "alice"} {
			if s := fmt.Sprintf("%v %+v %#v", err, err, err); strings.Contains(s, secret) {
				t.Errorf("%s: the error has %s: %s", name, secret, s)
			}
		}
	})
}

// Calls without a key are repeated only if they set the same value again, or if nothing was done.
func TestCallsAreRepeatedOnlyWithoutASecondEffect(t *testing.T) {
	for name, x := range map[string]struct {
		call    func(context.Context, *client.Client) error
		repeats bool // after an unknown outcome
		keyed   bool
	}{
		"admit a client": {func(ctx context.Context, c *client.Client) error {
			_, err := c.AdmitClient(ctx, wire.ClientRequest{})
			return err
		}, false, false},
		"set a policy": {func(ctx context.Context, c *client.Client) error {
			_, err := c.PutPolicy(ctx, "acme", wire.Policy{})
			return err
		}, true, false},
		"read an account": {func(ctx context.Context, c *client.Client) error {
			_, err := c.GetAccount(ctx, "alice")
			return err
		}, true, false},
		"add a credential": {func(ctx context.Context, c *client.Client) error {
			_, err := c.AddCredential(ctx, "alice", wire.NewCredential{})
			return err
		}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := client.WithStepUp(t.Context(), "signin1")
			a, b := newNode(t, unknown), newNode(t, says(200, struct{}{}))
			err := x.call(ctx, connect(t, a, a.addr(), b.addr()))
			if x.repeats != (err == nil) || !x.repeats && !errors.Is(err, client.ErrUnknownOutcome) {
				t.Errorf("after an unknown outcome: %v", err)
			}
			if got := len(b.requests()); (got == 1) != x.repeats {
				t.Errorf("after an unknown outcome: %d requests to another node", got)
			}
			a, b = newNode(t, unavailable), newNode(t, says(200, struct{}{}))
			if err := x.call(ctx, connect(t, a, a.addr(), b.addr())); err != nil {
				t.Errorf("after nothing was done: %v", err)
			}
			if q := b.requests()[0]; (q.key != "") != x.keyed || (q.stepUp == "signin1") != x.keyed {
				t.Errorf("it has the headers %+v", q)
			}
		})
	}
}

// If the answer to a deletion was lost, the next node finds nothing to delete. That is a success.
func TestADeletionWhoseAnswerWasLost(t *testing.T) {
	a, b := newNode(t, hangsUp), newNode(t, problem(404, "not-found", ""))
	answer, err := connect(t, a, a.addr(), b.addr()).DeleteAccount(t.Context(), "alice")
	if err != nil || answer.Outcome != wire.Done {
		t.Errorf("%+v, %v", answer, err)
	}
	var p *client.Problem
	_, err = connect(t, b, b.addr()).DeleteAccount(t.Context(), "alice")
	if !errors.As(err, &p) || !p.Named("not-found") {
		t.Errorf("the first deletion finds nothing: %v", err)
	}
}

func TestRequestsAreWritten(t *testing.T) {
	n := newNode(t, says(200, struct{}{}))
	c, ctx := connect(t, n, n.addr()), client.WithIdempotencyKey(t.Context(), "my-key")
	zero := int64(0)
	for want, call := range map[request]func() error{
		{call: "POST /v1/accounts/a%2Fb%20c%3F/verifications", body: `{"code":"123456"}`, key: "my-key"}: func() error {
			_, err := c.Verify(ctx, "a/b c?", code)
			return err
		},
		{call: "DELETE /v1/accounts/alice/credentials/c1?reason=signed_out", key: "my-key"}: func() error {
			_, err := c.RemoveCredential(ctx, "alice", "c1", wire.Removal{Reason: "signed_out"})
			return err
		},
		{call: "GET /v1/log/entries?from=7&limit=5&order=oldest"}: func() error {
			_, err := c.GetLogEntries(ctx, wire.LogQuery{From: "7", Order: "oldest", Limit: 5})
			return err
		},
		{call: "GET /v1/log/proofs?entry=0"}: func() error {
			_, err := c.GetLogProof(ctx, wire.LogProofQuery{Entry: &zero})
			return err
		},
		{call: "GET /v1/log/2026/tile/0/x001/067"}: func() error {
			_, err := c.LogResource(ctx, "2026", "tile/0/x001/067")
			return err
		},
	} {
		if err := call(); err != nil {
			t.Errorf("%s: %v", want.call, err)
		}
		if all := n.requests(); all[len(all)-1] != want {
			t.Errorf("asked %+v, want %+v", all[len(all)-1], want)
		}
	}
}

// Calls for which a node waits have longer than the others.
func TestACallMayWait(t *testing.T) {
	const timeout = 500 * time.Millisecond // of a call that doesn't wait
	late := func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(timeout + 200*time.Millisecond):
			says(200, struct{}{})(w, r)
		case <-r.Context().Done():
		}
	}
	type call = func(context.Context, *client.Client) error
	together(map[string]call{
		"for a decision": func(ctx context.Context, c *client.Client) error {
			_, err := c.GetSignIn(ctx, "alice", "s1", wire.SignInQuery{Wait: 1})
			return err
		},
		"for a verification's receipt": func(ctx context.Context, c *client.Client) error {
			_, err := c.Verify(ctx, "alice", wire.Verification{Code: code.Code, Receipt: true})
			return err
		},
		"for a new seed": func(ctx context.Context, c *client.Client) error {
			_, err := c.AddCredential(ctx, "alice", wire.NewCredential{Device: &wire.Device{PublicKey: []byte{1}}})
			return err
		},
		"for a receipt": func(ctx context.Context, c *client.Client) error {
			_, err := c.GetReceipt(ctx, "alice", "7")
			return err
		},
		"for a proof": func(ctx context.Context, c *client.Client) error {
			_, err := c.GetLogProof(ctx, wire.LogProofQuery{Request: "0a"})
			return err
		},
	}, func(name string, ask call) {
		n := newNode(t, late)
		c, err := client.New(client.Config{
			Nodes: []string{n.addr()}, TLS: n.trust(), Timeout: timeout, AttemptTimeout: timeout,
		})
		if err != nil {
			t.Error(err)
			return
		}
		defer c.Close()
		if err := ask(t.Context(), c); err != nil || len(n.requests()) != 1 {
			t.Errorf("%s: %v after %d requests", name, err, len(n.requests()))
		}
	})
}

func TestAConfigurationIsCheckedAsAWhole(t *testing.T) {
	_, err := client.New(client.Config{Nodes: []string{"https://n1:1", "n2"}, Timeout: -1})
	for _, part := range []string{"https://n1:1", `"n2"`, "TLS", "timeouts"} {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("%v does not mention %s", err, part)
		}
	}
}
