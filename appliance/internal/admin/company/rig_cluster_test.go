package company

import (
	"crypto/ed25519"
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
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api"
	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) { os.Exit(softhsm.Run(m)) }

// testCluster is one node with its API. Two of alice, bob and carol approve a proposal.
type testCluster struct {
	t         *testing.T
	node      *nodetest.Node
	authority *x509.Certificate
	address   string
	operators map[string]Operator
}

func startCluster(t *testing.T) *testCluster { return startClusterOn(t, nodetest.New(t)) }

func startClusterOn(t *testing.T, n *nodetest.Node) *testCluster {
	c := &testCluster{t: t, node: n, operators: map[string]Operator{}}
	c.serveAPI()

	folder := t.TempDir()
	rig.Write(t, filepath.Join(folder, client.AuthorityFile), string(c.node.Identity.Authority))
	roster := wire.Roster{Approvals: 2}
	var founder *tls.Config
	for _, name := range []string{"alice", "bob", "carol"} {
		_, private, _ := ed25519.GenerateKey(nil)
		key, err := ssh.NewSignerFromKey(private)
		rig.Check(t, err)
		session, err := client.Folder(folder).Session(key)
		rig.Check(t, err)

		own := c.newClient(session)
		c.operators[name] = Operator{
			Cluster: own, Authority: c.node.Identity.Authority,
			PublicKey: strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key.PublicKey()))),
			Sign:      func(p *wire.Proposal) (*wire.Proposal, error) { return own.Approve(t.Context(), p, key) },
			Withdraw:  func(p *wire.Proposal) (*wire.Proposal, error) { return own.Reject(t.Context(), p, key) },
		}
		roster.Operators = append(roster.Operators, wire.Operator{Name: name, Key: c.operators[name].PublicKey})
		founder = session.Clone()
	}

	founder.GetClientCertificate, founder.Certificates = nil, []tls.Certificate{c.certifyFounder()}
	_, err := c.newClient(founder).PutOperators(t.Context(), roster)
	rig.Check(t, err)
	return c
}

func (c *testCluster) serveAPI() {
	block, _ := pem.Decode(c.node.Identity.Authority)
	var err error
	c.authority, err = x509.ParseCertificate(block.Bytes)
	rig.Check(c.t, err)
	handler, err := api.New(api.Config{Node: c.node.Node, TrustDomain: nodetest.TrustDomain})
	rig.Check(c.t, err)
	c.t.Cleanup(handler.Close)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	rig.Check(c.t, err)
	config := api.ServerTLS(func() (*tls.Certificate, error) { return c.node.Certificate, nil }, c.authority)
	server := &http.Server{Handler: handler, ErrorLog: log.New(io.Discard, "", 0)}
	go func() { _ = server.Serve(tls.NewListener(listener, config)) }()
	c.t.Cleanup(func() { _ = server.Close() })
	c.address = listener.Addr().String()
}

// certifyFounder returns an operator's certificate, which the node believes until it has operators' keys.
func (c *testCluster) certifyFounder() tls.Certificate {
	public, private, _ := ed25519.GenerateKey(nil)
	signer, err := c.node.Pool.Signer(c.t.Context(), hsm.KeyAuthority)
	rig.Check(c.t, err)
	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: big.NewInt(1), URIs: []*url.URL{node.SPIFFE(nodetest.TrustDomain, "operator", "alice")},
		NotBefore: time.Now().Add(-time.Minute), NotAfter: c.authority.NotAfter,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, c.authority, public, signer)
	rig.Check(c.t, err)
	return tls.Certificate{Certificate: [][]byte{certificate}, PrivateKey: private}
}

func (c *testCluster) newClient(config *tls.Config) *client.Client {
	own, err := client.New(client.Config{
		Nodes: []string{c.address}, TLS: config, Timeout: rig.Patience, AttemptTimeout: rig.Patience,
	})
	rig.Check(c.t, err)
	c.t.Cleanup(own.Close)
	return own
}

// approveAll has bob sign every open proposal, and counts them.
func (c *testCluster) approveAll() (count int) {
	all, err := c.operators["bob"].Cluster.GetProposals(c.t.Context())
	rig.Check(c.t, err)
	for _, p := range all.Proposals {
		if isOpen(&p) {
			_, err := c.operators["bob"].Sign(&p)
			rig.Check(c.t, err)
			count++
		}
	}
	return count
}

// suspendClient takes a role and a name, such as verifier/radius-b.
func (c *testCluster) suspendClient(name string) {
	identity := "spiffe://" + nodetest.TrustDomain + "/tenant/acme/" + name
	proposal, err := c.operators["bob"].Cluster.Suspend(c.t.Context(), wire.Suspension{Client: identity})
	rig.Check(c.t, err)
	_, err = c.operators["bob"].Sign(proposal)
	rig.Check(c.t, err)
}
