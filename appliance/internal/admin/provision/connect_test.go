package provision

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/node/pairing"
	"strongroom.internal/tests/rig"
)

type keyPair struct {
	certificate *x509.Certificate
	private     *ecdsa.PrivateKey
}

// certify returns a certificate of a key, or of a new one. Without an issuer, it is an authority's.
func certify(t *testing.T, issuer *keyPair, key *ecdsa.PrivateKey) *keyPair {
	var err error
	if key == nil {
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		rig.Check(t, err)
	}
	template := &x509.Certificate{BasicConstraintsValid: true, IsCA: issuer == nil}
	if issuer == nil {
		issuer = &keyPair{template, key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.certificate, key.Public(), issuer.private)
	rig.Check(t, err)
	certificate, err := x509.ParseCertificate(der)
	rig.Check(t, err)
	return &keyPair{certificate, key}
}

func newOperatorKey(t *testing.T) string {
	public, _, err := ed25519.GenerateKey(rand.Reader)
	rig.Check(t, err)
	key, err := ssh.NewPublicKey(public)
	rig.Check(t, err)
	return string(ssh.MarshalAuthorizedKey(key))
}

func TestRunningNodeThatContradictsTheCodeIsNoticed(t *testing.T) {
	authority, forged := certify(t, nil, nil), certify(t, nil, nil)
	nodes := []*keyPair{certify(t, authority, nil), certify(t, authority, nil)}
	operators := []string{newOperatorKey(t), newOperatorKey(t), newOperatorKey(t), newOperatorKey(t)}
	answerOf := func(index int) nodeAnswer {
		seen := &wire.Cluster{ID: "one", Approvals: 2, SafeKey: []byte("safe")}
		for i, key := range operators {
			seen.Operators = append(seen.Operators, wire.Operator{Name: fmt.Sprint("o", i), Key: key})
		}
		for i, n := range nodes {
			seen.Nodes = append(seen.Nodes, wire.Node{ID: fmt.Sprint("n", i), APIAddress: fmt.Sprint("a:", i), IdentityKey: n.certificate.RawSubjectPublicKeyInfo})
		}
		return nodeAnswer{address: seen.Nodes[index].APIAddress, cluster: seen, chain: []*x509.Certificate{nodes[index].certificate, authority.certificate}}
	}
	code, err := pairing.NewClusterCode(answerOf(0).cluster)
	rig.Check(t, err)
	const otherMembers = "names operators, nodes or keys that don't match"
	for name, x := range map[string]struct {
		lie  func(*nodeAnswer)
		want string
	}{
		"none":                   {func(*nodeAnswer) {}, ""},
		"an operator's key":      {func(a *nodeAnswer) { a.cluster.Operators[1].Key = newOperatorKey(t) }, otherMembers},
		"the approvals":          {func(a *nodeAnswer) { a.cluster.Approvals = 3 }, otherMembers},
		"another node's key":     {func(a *nodeAnswer) { a.cluster.Nodes[0].IdentityKey = []byte("own") }, otherMembers},
		"another node's log key": {func(a *nodeAnswer) { a.cluster.Nodes[0].LogKey = []byte("own") }, otherMembers},
		"one more node":          {func(a *nodeAnswer) { a.cluster.Nodes = append(a.cluster.Nodes, wire.Node{ID: "n9"}) }, otherMembers},
		"the safe":               {func(a *nodeAnswer) { a.cluster.SafeKey = []byte("own") }, "different safes"},
		"another node's address": {func(a *nodeAnswer) { a.chain[0] = nodes[0].certificate }, "intercepting the connection"},
		"an authority of its own": {func(a *nodeAnswer) {
			a.chain = []*x509.Certificate{certify(t, forged, nodes[1].private).certificate, forged.certificate}
		}, "a different certificate authority"},
	} {
		var c Connection
		rig.Check(t, c.addAnswer(answerOf(0), code))
		second := answerOf(1)
		x.lie(&second)
		if err := c.addAnswer(second, code); (err == nil) != (x.want == "") || err != nil && !strings.Contains(err.Error(), x.want) {
			t.Errorf("a lie about %s: %v, want %q", name, err, x.want)
		}
	}
}

// A node's module signs each TLS handshake. A slow TPM can take seconds for that while several operators connect.
func TestNodeWithASlowHandshakeIsReached(t *testing.T) {
	t.Parallel()
	const signingTime = 2 * time.Second

	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(wire.Cluster{Node: "n1", Nodes: []wire.Node{{ID: "n1", Voter: true}}})
	}))
	server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		<-time.After(signingTime)
		return nil, nil
	}}
	server.StartTLS()
	defer server.Close()

	operator := &Operator{Session: &tls.Certificate{}}
	if answer := operator.askNode(t.Context(), server.Listener.Addr().String()); answer.err != nil {
		t.Fatal(answer.err)
	}
}
