package site

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/api"
	"strongroom.internal/api/client"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/tests/rig"
)

// Main runs the tests of a package that starts sites. Call it from TestMain, and exit with its result.
func Main(m *testing.M) int { return firmwaresim.Main(testsWithTokens{m}) }

// testsWithTokens runs the tests with a folder for SoftHSM's tokens.
type testsWithTokens struct{ m *testing.M }

func (tests testsWithTokens) Run() int { return softhsm.Run(tests.m) }

// ServedNode is a cluster of one node with its API. It has no operators' keys, so it believes the certificates of its authority.
type ServedNode struct {
	*nodetest.Node
	T                testing.TB
	Authority        *x509.Certificate
	Address          string      // for the test's own clients
	ConnectorAddress string      // for connectors; see Clock.convertRequestTimes
	FalsePaths       sync.Map    // for a path that connectors ask for, the one that a lying node answers
	IsDown           atomic.Bool // for connectors

	Admit func(identity string) client.Folder // takes the place of the authority if the node is in a rack
}

func StartNode(t testing.TB, c *Clock) *ServedNode {
	t.Helper()
	n := &ServedNode{T: t}
	n.Node = nodetest.New(t, func(config *node.Config) {
		config.Now = c.Now
		config.Body = api.NoticeBody
	})
	block, _ := pem.Decode(n.Identity.Authority)
	var err error
	n.Authority, err = x509.ParseCertificate(block.Bytes)
	rig.Check(t, err)

	handler, err := api.New(api.Config{
		Node:        n.Node.Node,
		TrustDomain: nodetest.TrustDomain,
		MaxWrong:    1_000_000, // otherwise, after 100 wrong codes in the tenant, each answer waits two seconds
	})
	rig.Check(t, err)
	t.Cleanup(handler.Close)
	n.Address = n.serveAPI(handler)
	n.ConnectorAddress = n.serveAPI(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n.IsDown.Load() {
			panic(http.ErrAbortHandler)
		}
		if path, isFalse := n.FalsePaths.Load(r.URL.Path); isFalse {
			r.URL.Path = path.(string)
		}
		c.convertRequestTimes(handler).ServeHTTP(w, r)
	}))
	return n
}

// ServeOneRequestAtATime serves the node's API at a further address, where a second request overloads it. It counts the
// requests that the node has told to come back later.
func (n *ServedNode) ServeOneRequestAtATime() (address string, refusals *atomic.Int64) {
	n.T.Helper()
	handler, err := api.New(api.Config{Node: n.Node.Node, TrustDomain: nodetest.TrustDomain, MaxInFlight: 1})
	rig.Check(n.T, err)
	n.T.Cleanup(handler.Close)

	refusals = new(atomic.Int64)
	address = n.serveAPI(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler.ServeHTTP(w, r)
		if w.Header().Get("Retry-After") != "" {
			refusals.Add(1)
		}
	}))
	return address, refusals
}

func (n *ServedNode) serveAPI(handler http.Handler) (address string) {
	n.T.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	rig.Check(n.T, err)
	config := api.ServerTLS(func() (*tls.Certificate, error) { return n.Certificate, nil }, n.Authority)
	server := &http.Server{Handler: handler, ErrorLog: log.New(io.Discard, "", 0)}
	go func() { _ = server.Serve(tls.NewListener(listener, config)) }()
	n.T.Cleanup(func() { _ = server.Close() })
	return listener.Addr().String()
}

// IssueCredentials writes the folder of a client, for an identity such as "tenant/acme/frontend/portal" or "operator/olga".
func (n *ServedNode) IssueCredentials(identity string) client.Folder {
	n.T.Helper()
	if n.Admit != nil {
		return n.Admit(identity)
	}

	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	rig.Check(n.T, err)
	encodedKey, err := x509.MarshalPKCS8PrivateKey(key)
	rig.Check(n.T, err)
	signer, err := n.Pool.Signer(n.T.Context(), hsm.KeyAuthority)
	rig.Check(n.T, err)
	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: big.NewInt(1),
		URIs:         []*url.URL{node.SPIFFE(nodetest.TrustDomain, strings.Split(identity, "/")...)},
		NotBefore:    time.Now().Add(-time.Minute),
		NotAfter:     n.Authority.NotAfter,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, n.Authority, key.Public(), signer)
	rig.Check(n.T, err)

	dir := n.T.TempDir()
	for name, content := range map[string][]byte{
		client.KeyFile:       pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encodedKey}),
		client.CertFile:      pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		client.AuthorityFile: n.Identity.Authority,
	} {
		rig.Write(n.T, filepath.Join(dir, name), string(content))
	}
	return client.Folder(dir)
}

// NewClient makes a client of the API, for an identity as in IssueCredentials.
func (n *ServedNode) NewClient(identity string) *client.Client {
	n.T.Helper()
	return n.newClientAt(n.Address, identity)
}

// NewConnectorClient returns a client that lives by the machine's clock, as connectors and the directory do.
func (n *ServedNode) NewConnectorClient(identity string) *client.Client {
	n.T.Helper()
	return n.newClientAt(n.ConnectorAddress, identity)
}

func (n *ServedNode) newClientAt(address, identity string) *client.Client {
	n.T.Helper()
	config, err := n.IssueCredentials(identity).TLS()
	rig.Check(n.T, err)
	c, err := client.New(client.Config{
		Nodes: []string{address}, TLS: config, Timeout: rig.Patience, AttemptTimeout: rig.Patience,
		KnownAccountsOnly: true, // as in every connector
	})
	rig.Check(n.T, err)
	n.T.Cleanup(c.Close)
	return c
}
