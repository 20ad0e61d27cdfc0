package engine_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"testing"
	"time"

	"strongroom.internal/cluster/engine"
)

// TestACertificateAloneMakesNoMember: whoever has had a module of the cluster may have signed a certificate in the name of a
// member. Its key gives it away.
func TestACertificateAloneMakesNoMember(t *testing.T) {
	t.Parallel()
	keys := make(chan map[string][]byte, 1) // those of the members, as a state would have them
	keys <- nil
	c := startCluster(t, 3, Machine{}, func(c *engine.Config) {
		c.Impostor = func(_ engine.Reader, node string, key []byte) (bool, error) {
			known := <-keys
			defer func() { keys <- known }()
			return known[node] != nil && !bytes.Equal(known[node], key), nil
		}
	})
	known := map[string][]byte{}
	for i := range 3 {
		n, _ := c.node(i)
		leaf, err := x509.ParseCertificate(n.cert.Certificate[0])
		if err != nil {
			t.Fatal(err)
		}
		known[n.id] = leaf.RawSubjectPublicKeyInfo
	}
	<-keys
	keys <- known
	victim, _ := c.node(0)
	member, _ := c.node(1)
	accepted := func(certificate *tls.Certificate, wait time.Duration) bool {
		conn, err := tls.Dial("tcp", victim.address, &tls.Config{
			InsecureSkipVerify: true, Certificates: []tls.Certificate{*certificate}, NextProtos: []string{"strongroom-forward/1"},
		})
		if err != nil {
			return false
		}
		defer conn.Close()
		_ = conn.SetReadDeadline(time.Now().Add(wait))
		_, err = conn.Read(make([]byte, 1)) // a member waits for an answer; an impostor hears the end
		var silent interface{ Timeout() bool }
		return errors.As(err, &silent) && silent.Timeout()
	}
	if !accepted(member.cert, 2*time.Second) {
		t.Error("a member is refused")
	}
	if accepted(c.ca.Node(member.id), patience) {
		t.Error("a new key with a certificate in the name of a member is let in")
	}
}
