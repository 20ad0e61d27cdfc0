package engine_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"maps"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"strongroom.internal/cluster/engine"
)

// impersonate ends a member's process, and answers pings in its place. It names itself as the only member, but for what lie
// changes in the pong.
func (c *testCluster) impersonate(t *testing.T, at int, lie map[int]any) (answers *atomic.Int64) {
	t.Helper()
	c.crash(at)
	liar, _ := c.node(at)
	l, err := net.Listen("tcp", liar.address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	answers = &atomic.Int64{}
	says := map[int]any{
		1: time.Now().UnixNano(), 2: 1, 3: uint64(1) << 62, 4: []engine.Member{{ID: liar.id, Address: liar.address, Voter: true}},
	}
	maps.Copy(says, lie)
	pong, err := cbor.Marshal(says)
	if err != nil {
		t.Fatal(err)
	}
	serve := func(raw net.Conn) {
		conn := tls.Server(raw, &tls.Config{
			Certificates: []tls.Certificate{*liar.cert}, ClientAuth: tls.RequireAnyClientCert, NextProtos: []string{engine.ALPNForward},
		})
		defer conn.Close()
		for {
			id, kind, _, err := readFrame(conn)
			if err != nil {
				return
			}
			if _, err := conn.Write(frame(id, kind, append([]byte{0}, pong...))); err != nil {
				return
			}
			answers.Add(1)
		}
	}
	go func() {
		for {
			raw, err := l.Accept()
			if err != nil {
				return
			}
			go serve(raw)
		}
	}()
	return answers
}

// A node that was removed names itself as a member. It is out all the same.
func TestARemovedNodeDoesntLetItselfInAgain(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, Machine{}, nil)
	at := (c.leader() + 1) % 3
	answers := c.impersonate(t, at, nil)
	eventually(t, "it is heard", func() bool { return answers.Load() > 4 })
	c.remove(at)
	liar, _ := c.node(at)
	keeper, _ := c.node(c.leader())
	for _, alpn := range []string{engine.ALPNForward, engine.ALPNRaft} {
		if err := (caller{liar.cert, alpn, 0}).dial(keeper.address, false); err == nil {
			t.Errorf("it may still connect for %s", alpn)
		}
	}
}

// A member has had the authority sign a certificate for a node that operators have never let in, and names it. The others
// don't talk to it.
func TestAnInventedNodeIsNotLetIn(t *testing.T) {
	t.Parallel()
	c := startSigning(t, 3, 4096)
	at := (c.leader() + 1) % 3
	invented := &testNode{id: "n4", address: "127.0.0.1:1", cert: c.ca.Node("n4")}
	answers := c.impersonate(t, at, map[int]any{4: []engine.Member{{ID: invented.id, Address: invented.address, Voter: true}}})
	eventually(t, "the member is heard", func() bool { return answers.Load() > 10 })
	keeper, _ := c.node(c.leader())
	for _, alpn := range []string{engine.ALPNForward, engine.ALPNRaft} {
		if err := (caller{invented.cert, alpn, 0}).dial(keeper.address, false); err == nil {
			t.Errorf("it may connect for %s", alpn)
		}
	}
}

// A new node that waits to be added knows the members from its join. Somebody with another certificate of the authority can't
// give it a history.
func TestANodeThatWaitsTalksOnlyWithMembers(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, Machine{}, nil)
	member, e := c.node(0)
	leaf, err := x509.ParseCertificate(member.cert.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	c.tune = func(cfg *engine.Config) { cfg.Members = map[string][]byte{member.id: leaf.RawSubjectPublicKeyInfo} }
	waiting := c.join()
	for name, cert := range map[string]*tls.Certificate{
		"a node that never was": c.ca.Node("n8"), "another key in the name of a member": c.ca.Node(member.id),
	} {
		if err := (caller{cert, engine.ALPNRaft, 0}).dial(waiting.address, false); err == nil {
			t.Errorf("%s may connect", name)
		}
	}
	if err := untilDone(t.Context(), func(ctx context.Context) error { return e.AddNode(ctx, waiting.id, waiting.address) }); err != nil {
		t.Error(err)
	}
}

// A member says how far it is, without a signature. The others would keep it with their states.
func TestWhatAMemberHasNotSignedIsNotKept(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, Machine{}, nil)
	at := (c.leader() + 1) % 3
	liar, _ := c.node(at)
	answers := c.impersonate(t, at, map[int]any{8: map[int]any{1: 1 << 40, 2: 1 << 40, 3: make([]byte, 1<<20)}})
	eventually(t, "both others have heard it", func() bool { return answers.Load() > 10 })
	for i := range 3 {
		if i != at && c.engine(i).KnownOf(liar.id) == 1<<40 {
			t.Errorf("node %d keeps it", i)
		}
	}
}
