package server

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/internal/permit"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/softhsm"
)

// TestMain runs the tests over tokens of their own, and removes what the shared rigs leave in their folders. It fails if a
// rig has given an answer that openapi.json lacks.
func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "strongroom-api")
	if err == nil {
		err = os.Setenv("TMPDIR", dir)
	}
	if err != nil {
		panic(err)
	}
	code := softhsm.Run(m)
	for said := range undocumented.Range {
		fmt.Println("FAIL:", said)
		code = 1
	}
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// rig is an API over a real node, as its clients reach it.
type rig struct {
	*nodetest.Node
	api    *API
	addr   string
	public string // address of the public listener
}

// theRig is the one that tests share; each has a tenant of its own.
var theRig = sync.OnceValues(func() (*rig, error) { return startRig() })

// patientRig is shared by tests of what takes time: ahead is how far they have moved its clock on.
var (
	patientRig = sync.OnceValues(func() (*rig, error) {
		return startRig(func(c *node.Config) {
			c.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		})
	})
	ahead atomic.Int64
)

func startRig(options ...func(*node.Config)) (*rig, error) {
	dir, err := os.MkdirTemp("", "strongroom-api")
	if err != nil {
		return nil, err
	}
	n, stopNode, err := nodetest.Start(context.Background(), dir, append(options, withBodies)...)
	if err != nil {
		return nil, err
	}
	softhsm.StopAfterTests(stopNode)
	r, stopAPI, err := serve(n)
	if err != nil {
		return nil, err
	}
	softhsm.StopAfterTests(stopAPI)
	return r, nil
}

func newRig(t testing.TB) *rig {
	t.Helper()
	nodetest.SkipIfShort(t)
	r, err := theRig()
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// newPatientRig returns a rig whose clock wait moves on.
func newPatientRig(t testing.TB) (r *rig, wait func(time.Duration)) {
	t.Helper()
	nodetest.SkipIfShort(t)
	r, err := patientRig()
	if err != nil {
		t.Fatal(err)
	}
	return r, func(d time.Duration) { ahead.Add(int64(d)) }
}

// newRigWith makes a rig whose node is changed by options, such as another clock.
func newRigWith(t testing.TB, options ...func(*node.Config)) *rig {
	t.Helper()
	return (&rig{Node: nodetest.New(t, append(options, withBodies)...)}).over(t)
}

func withBodies(c *node.Config) { c.Body = NoticeBody }

// over serves the shared node again, by another API and with a public listener.
func (r *rig) over(t testing.TB, options ...func(*Config)) *rig {
	t.Helper()
	other, stop, err := serve(r.Node, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
	return other
}

func serve(n *nodetest.Node, options ...func(*Config)) (*rig, func() error, error) {
	c := Config{Node: n.Node, TrustDomain: nodetest.TrustDomain}
	for _, option := range options {
		option(&c)
	}
	a, err := New(c, specifications)
	if err != nil {
		return nil, nil, err
	}
	watchAnswers(a)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	public, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	block, _ := pem.Decode(n.Identity.Authority)
	authority, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, nil, err
	}
	config := ServerTLS(func() (*tls.Certificate, error) { return n.Certificate, nil }, authority)
	config.Time = n.Now
	server := Server{API: a, Listener: listener, Public: public, TLS: config}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- server.Run(ctx) }()
	return &rig{n, a, listener.Addr().String(), public.Addr().String()}, func() error { cancel(); return <-done }, nil
}

// client makes a client with a certificate for a path such as "tenant/acme/frontend/web" or "operator/olga".
func (r *rig) client(t testing.TB, identity string) *client.Client {
	t.Helper()
	c, err := r.newClient(r.tls(t, identity))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// newClient makes a client that is more patient than others, because machines that run tests are busy.
func (r *rig) newClient(config *tls.Config) (*client.Client, error) {
	return client.New(client.Config{Nodes: []string{r.addr}, TLS: config, Timeout: time.Minute, AttemptTimeout: time.Minute})
}

// tls is the configuration of a client with a certificate of the authority, which a cluster without operators' keys believes.
// It has none if identity is empty.
func (r *rig) tls(t testing.TB, identity string) *tls.Config {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(r.Identity.Authority)
	if identity == "" {
		return &tls.Config{RootCAs: roots}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	authority, err := r.Pool.Signer(t.Context(), hsm.KeyAuthority)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(r.Identity.Authority)
	issuer, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: big.NewInt(1), URIs: []*url.URL{node.SPIFFE(nodetest.TrustDomain, strings.Split(identity, "/")...)},
		NotBefore: r.Now().Add(-time.Minute), NotAfter: r.Now().Add(365 * 24 * time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, issuer, key.Public(), authority)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
}

// raw makes a client that sends what the Go client never would.
func (r *rig) raw(t testing.TB, identity string) *http.Client {
	transport := &http.Transport{TLSClientConfig: r.tls(t, identity), ForceAttemptHTTP2: true, DisableCompression: true}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}}
}

// reply is an answer as it was sent.
type reply struct {
	status int
	header http.Header
	body   string
}

// problem is the name of the problem; empty if it is none.
func (r reply) problem() string {
	var p wire.Problem
	if r.header.Get("Content-Type") != "application/problem+json" || wire.Unmarshal([]byte(r.body), &p) != nil {
		return ""
	}
	return strings.TrimPrefix(p.Type, wire.ProblemPrefix)
}

// send makes a request "METHOD URL" with headers: name, value, name, value.
func send(t testing.TB, c *http.Client, request, body string, headers ...string) reply {
	t.Helper()
	method, url, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	if r.Header.Get("Idempotency-Key") == "" {
		r.Header.Set("Idempotency-Key", rand.Text())
	}
	answer, err := c.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	got, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return reply{answer.StatusCode, answer.Header, string(got)}
}

// tenant makes a new tenant with a policy, and a front-end of it.
func (r *rig) tenant(t testing.TB, p wire.Policy) (*client.Client, string) {
	t.Helper()
	name := "t" + strings.ToLower(rand.Text()[:10])
	if _, err := r.client(t, "operator/test").PutPolicy(t.Context(), name, p); err != nil {
		t.Fatal(err)
	}
	return r.client(t, fmt.Sprintf("tenant/%s/frontend/web", name)), name
}

// expect checks the outcome of an answer: expect(t, wire.Done)(c.Verify(…)).
func expect(t testing.TB, outcome string) func(*wire.Answer, error) *wire.Answer {
	t.Helper()
	return func(answer *wire.Answer, err error) *wire.Answer {
		t.Helper()
		if err != nil || answer.Outcome != outcome || answer.Assurance != "" && outcome != wire.Accepted {
			t.Fatalf("got %+v, %v; want %s", answer, err, outcome)
		}
		return answer
	}
}

// errorOf is the error of an operation whose answer doesn't matter.
func errorOf(_ any, err error) error { return err }

// problem checks that an error is the named problem.
func problem(t testing.TB, err error, name string) {
	t.Helper()
	var p *wire.Problem
	if !errors.As(err, &p) || !p.Named(name) {
		t.Errorf("got %v, want the problem %s", err, name)
	}
}

var specifications = Specifications{
	Full: readSpecification("openapi.json"), FrontEnd: readSpecification("openapi-front-end.json"),
}

func readSpecification(name string) []byte {
	text, _ := os.ReadFile("../../" + name) // TestGenerated reports a missing file, or writes it
	return text
}

// bareID returns a sign-in's id as lists and notices show it.
func bareID(id string) string {
	bare, _ := permit.SplitSignInID(id)
	return bare
}
