package engine_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/clustertest"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
)

// startReal starts three nodes with the machine of the product, at the newest feature level. The cluster has no
// operators, so acts need no proposal. The test knows the nodes' log keys: see stateKey.
func startReal(t *testing.T, prepare ...func(*testCluster)) *testCluster {
	t.Helper()
	c := startCluster(t, 3, nil, func(cfg *engine.Config) {
		cfg.Machine, cfg.Level, cfg.Heartbeat = &machine.Machine{}, account.NewestLevel, time.Second
	}, prepare...)

	founder := newRealMember(t, "n0")
	founder.Joined = true
	c.order(t, machine.Command{Found: &machine.Found{
		Cluster: machine.Cluster{ID: "one", TrustDomain: clustertest.TrustDomain}, Member: founder,
		Level: &machine.Level{Number: account.NewestLevel},
	}})

	for _, id := range []string{"n1", "n2"} {
		member := newRealMember(t, id)
		c.order(t, machine.Command{ApproveNode: &machine.ApproveNode{Member: member, Until: now() + 100_000}})
		c.order(t, machine.Command{Admit: &machine.Admit{Token: machine.JoinHash(member, nil), Member: member}})
		c.order(t, machine.Command{Join: &machine.Join{ID: id}})
	}
	return c
}

func newRealMember(t *testing.T, id string) machine.Member {
	t.Helper()
	logKey, err := x509.MarshalPKIXPublicKey(stateKey(id).Public())
	if err != nil {
		t.Fatal(err)
	}
	return machine.Member{ID: id, LogKey: logKey}
}

func now() account.Time { return account.Time(time.Now().UnixMilli()) }

func (c *testCluster) order(t *testing.T, cmd machine.Command) {
	t.Helper()
	lead, e := c.node(c.leader())
	cmd.Time, cmd.Node = now(), lead.id
	result, err := e.Propose(within(t), cmd.Encode())
	if err != nil {
		t.Fatal(err)
	}
	var r machine.Result
	if err := machine.Decode(result.Data, &r); err != nil || r.Outcome != account.Done {
		t.Fatalf("%+v: %v, %v", cmd, r.Outcome, err)
	}
}

// usurper leads the others in the place of a member, with nothing but its certificate. Nobody has elected it. It can tell each
// of them another history.
type usurper struct {
	*testNode
	trans *raft.NetworkTransport
	term  uint64
	stop  func()

	mu   sync.Mutex          // guards what follows
	last map[string]raft.Log // entry of each node
}

// usurp ends the process of a member, and leads the others.
func (c *testCluster) usurp(t *testing.T, at int) *usurper {
	t.Helper()
	for i := range 3 {
		catchUp(t, c.engine(i))
	}
	n, e := c.node(at)
	const termsAhead = 100 // so that no election in between overtakes it
	u := &usurper{testNode: n, term: e.Status().Term + termsAhead, last: map[string]raft.Log{}}
	u.trans = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: usurpingLayer{n.cert, make(chan struct{})}, MaxPool: 2, Timeout: 10 * time.Second,
	})
	c.crash(at)
	ctx, stop := context.WithCancel(context.Background())
	var beating sync.WaitGroup
	u.stop = func() { stop(); beating.Wait() }
	t.Cleanup(func() { u.stop(); u.trans.Close() })

	for _, i := range []int{(at + 1) % 3, (at + 2) % 3} {
		v, follower := c.node(i)
		eventually(t, "it is followed", func() bool { return u.append(v) == nil })

		// The real leader may add entries of its own until the node follows the usurper, so its log is read only now.
		u.mu.Lock()
		u.last[v.id] = follower.LastLog()
		u.mu.Unlock()

		beating.Go(func() {
			for tick := time.NewTicker(30 * time.Millisecond); ctx.Err() == nil; <-tick.C {
				_ = u.append(v)
			}
		})
	}
	return u
}

// append has one node take commands, each in an entry, and says that they are committed.
func (u *usurper) append(v *testNode, commands ...[]byte) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	last := u.last[v.id]
	q := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(u.id), Addr: []byte(u.id + "@" + u.address)},
		Term:      u.term, PrevLogEntry: last.Index, PrevLogTerm: last.Term, LeaderCommitIndex: last.Index + uint64(len(commands)),
	}
	for _, cmd := range commands {
		entry := raft.Log{
			Index: last.Index + 1, Term: u.term, Data: append(binary.AppendUvarint([]byte{1, 1}, uint64(len(cmd))), cmd...),
		}
		q.Entries, last = append(q.Entries, &entry), entry
	}
	var p raft.AppendEntriesResponse
	err := u.trans.AppendEntries(raft.ServerID(v.id), raft.ServerAddress(v.id+"@"+v.address), q, &p)
	if err == nil && !p.Success {
		err = fmt.Errorf("%s doesn't take it: %+v", v.id, p)
	}
	if err == nil {
		u.last[v.id] = last
	}
	return err
}

// usurpingLayer connects to nodes, and nobody connects to it.
type usurpingLayer struct {
	cert   *tls.Certificate
	closed chan struct{}
}

func (l usurpingLayer) Accept() (net.Conn, error) { <-l.closed; return nil, net.ErrClosed }
func (l usurpingLayer) Close() error              { close(l.closed); return nil }
func (l usurpingLayer) Addr() net.Addr            { return &net.TCPAddr{} }
func (l usurpingLayer) Dial(a raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	_, hostPort, _ := strings.Cut(string(a), "@")
	return tls.Dial("tcp", hostPort, &tls.Config{
		Certificates: []tls.Certificate{*l.cert}, InsecureSkipVerify: true, NextProtos: []string{engine.ALPNRaft},
	})
}

// Only a leader takes a node out of Raft. One that operators have removed could go on leading, and answer all commands.
func TestALeaderThatWasRemovedIsReplaced(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startReal(t)
		at := c.leader()
		removed, _ := c.node(at)
		c.order(t, machine.Command{Retire: &machine.Retire{ID: removed.id}})
		eventually(t, "another node leads", func() bool {
			leader := c.engine((at + 1) % 3).Status().Leader
			return leader != "" && leader != removed.id
		})
	})
}
