package engine_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"strongroom.internal/cluster/clustertest"
	"strongroom.internal/cluster/engine"
)

// caller is somebody who connects to a node.
type caller struct {
	cert *tls.Certificate
	alpn string
	max  uint16 // version of TLS; 0: the newest
}

// dial connects to a node, and returns the error that it gets; nil when it was let in. A node refuses soon, and waits for
// those that it lets in. So the test waits shortly for a refusal that would be a fault, and long for one that has to come.
func (c caller) dial(address string, letIn bool) error {
	conf := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{c.alpn}, MaxVersion: c.max}
	if c.cert != nil {
		conf.Certificates = []tls.Certificate{*c.cert}
	}
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: patience}, "tcp", address, conf)
	if err != nil {
		return err
	}
	defer conn.Close()
	wait := patience
	if letIn {
		wait = 200 * time.Millisecond
	}
	// In TLS 1.3 the client learns what the server thinks of its certificate when it reads.
	conn.SetReadDeadline(time.Now().Add(wait))
	_, err = conn.Read(make([]byte, 1))
	var ne net.Error
	if errors.As(err, &ne) && ne.Timeout() {
		return nil
	}
	return err
}

func TestWhoMayConnect(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, Machine{}, nil)
	n, _ := c.node(0)
	stranger := clustertest.NewAuthority()
	const domain = "spiffe://" + clustertest.TrustDomain
	as := func(cert *tls.Certificate) caller { return caller{cert, engine.ALPNForward, 0} }
	letIn := map[string]caller{
		"a member": as(c.ca.Node("n1")), "a member, for Raft": {c.ca.Node("n1"), engine.ALPNRaft, 0},
	}
	refused := map[string]caller{
		"TLS 1.2":                      {c.ca.Node("n1"), engine.ALPNForward, tls.VersionTLS12},
		"another protocol":             {c.ca.Node("n1"), "h2", 0},
		"no certificate":               as(nil),
		"another authority":            as(stranger.Node("n1")),
		"no member":                    as(c.ca.Node("n7")),
		"no member, for Raft":          {c.ca.Node("n7"), engine.ALPNRaft, 0},
		"the node itself":              as(c.ca.Node("n0")),
		"a front-end":                  as(c.ca.Issue(domain + "/frontend/acme/n1")),
		"another trust domain":         as(c.ca.Issue("spiffe://other.test/node/n1")),
		"an id that looks like a path": as(c.ca.Issue(domain + "/node/x/../n1")),
		"two identities":               as(c.ca.Issue(domain+"/node/n1", domain+"/node/n2")),
	}
	for what, caller := range letIn {
		if err := caller.dial(n.address, true); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	for what, caller := range refused {
		if err := caller.dial(n.address, false); err == nil {
			t.Errorf("%s was let in", what)
		}
	}
}

// A node that answers at a member's address with another node's certificate gets nothing.
func TestWhoMayAnswer(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, Machine{}, nil)
	n, _ := c.node(1)
	c.crash(1)
	l, err := net.Listen("tcp", n.address)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	got := make(chan error, 10)
	go func() {
		for {
			raw, err := l.Accept()
			if err != nil {
				return
			}
			conn := tls.Server(raw, &tls.Config{
				Certificates: []tls.Certificate{*c.ca.Node("n2")}, ClientAuth: tls.RequestClientCert,
				NextProtos: []string{engine.ALPNForward, engine.ALPNRaft},
			})
			_, err = io.ReadFull(conn, make([]byte, 1))
			conn.Close()
			select {
			case got <- err:
			default:
			}
		}
	}()
	for range 4 {
		select {
		case err := <-got:
			if err == nil {
				t.Error("a node talked to a false peer")
			}
		case <-time.After(patience):
			t.Fatal("the node did not try its peer")
		}
	}
}

// A removed node is disconnected and says that it was removed.
func TestRemovedNodeIsDisconnected(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, Machine{}, steady)
	at := (c.leader() + 1) % 3
	n, e := c.node(at)
	keeper, _ := c.node(c.leader())
	removed := caller{n.cert, engine.ALPNForward, 0}
	if err := removed.dial(keeper.address, true); err != nil {
		t.Fatal(err)
	}
	c.remove(at)
	if err := removed.dial(keeper.address, false); err == nil {
		t.Error("it may still connect")
	}
	// The node may not have seen yet that its connection was closed. It can't know what became of a command that it writes there.
	if _, err := e.Propose(within(t), Add(id(1), "v", 1)); !errors.Is(err, engine.ErrNoEffect) && !errors.Is(err, engine.ErrUnknown) {
		t.Fatalf("the first command on the removed node: %v", err)
	}
	// Another node has to answer its callers. So they must know that nothing was done.
	for range 20 {
		if _, err := e.Propose(within(t), Add(id(1), "v", 1)); !errors.Is(err, engine.ErrNoEffect) {
			t.Fatalf("a command on the removed node: %v", err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if err := e.Sync(ctx); err == nil {
		t.Error("it still serves")
	}
	if s := keeper.engine.Status(); len(s.Members) != 2 {
		t.Errorf("members %+v", s.Members)
	}
	c.remove(at) // again
}
