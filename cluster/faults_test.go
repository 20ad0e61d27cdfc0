package cluster_test

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"strongroom.internal/cluster"
	"strongroom.internal/cluster/clustertest"
	"strongroom.internal/tests/long"
)

// Raft's own transport has the optional interfaces: without the first one, pre-vote would be off.
var (
	_ raft.WithPreVote = (*raft.NetworkTransport)(nil)
	_ raft.WithClose   = (*raft.NetworkTransport)(nil)
)

func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !is(); {
		if time.Now().After(deadline) {
			t.Fatalf("not in time: %s", what)
		}
		time.Sleep(2 * time.Millisecond)
	}
}

func id(n int) (id ID) {
	binary.BigEndian.PutUint64(id[:], uint64(n))
	return id
}

// write proposes until it is acknowledged.
func write(t *testing.T, e *cluster.Raft, n int) {
	t.Helper()
	eventually(t, fmt.Sprintf("command %d is acknowledged", n), func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err := e.Propose(ctx, Add(id(n), "x", 1))
		return err == nil
	})
}

func count(t *testing.T, e *cluster.Raft) (v int64) {
	t.Helper()
	catchUp(t, e)
	if err := e.View(func(r cluster.Reader) (err error) { v, err = ReadRegister(r, "x"); return }); err != nil {
		t.Fatal(err)
	}
	return v
}

// disk is a log under a node, that fails as it is told.
type disk struct {
	cluster.LogStore
	mu    sync.Mutex // guards what follows
	fault func(write func() error) error
}

// faultyDisks puts a disk under each node that the test starts. The test can't run in parallel with others.
func faultyDisks(t *testing.T) (of func(node string) *disk) {
	var disks sync.Map
	cluster.SetTestStore(func(node string, s cluster.LogStore) cluster.LogStore {
		d := &disk{LogStore: s}
		disks.Store(node, d)
		return d
	})
	t.Cleanup(func() { cluster.SetTestStore(nil) })
	return func(node string) *disk {
		d, _ := disks.Load(node)
		return d.(*disk)
	}
}

func (d *disk) StoreLogs(l []*raft.Log) error {
	d.mu.Lock()
	fault := d.fault
	d.mu.Unlock()
	write := func() error { return d.LogStore.StoreLogs(l) }
	if fault == nil {
		return write()
	}
	return fault(write)
}

func (d *disk) fail(fault func(write func() error) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = fault
}

// The leader's disk fails under load: it ends itself, what was under way there is unknown, the others go on, and nothing
// acknowledged is lost.
func TestLeaderDisk(t *testing.T) {
	broken := errors.New("I/O error")
	for name, fault := range map[string]func(func() error) error{
		"failed and not written": func(func() error) error { return broken },
		"failed but written":     func(write func() error) error { return errors.Join(write(), broken) },
		"hung":                   func(func() error) error { select {} },
	} {
		t.Run(name, func(t *testing.T) {
			diskOf := faultyDisks(t)
			c := startCluster(t, 3, Machine{}, func(c *cluster.Config) {
				steady(c)
				if name == "hung" {
					c.StoreDeadline = 5 * time.Second // the disks of the other nodes have to meet it
				}
			})
			at := c.leader()
			node, e := c.node(at)
			write(t, e, 1)
			diskOf(node.id).fail(fault)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			if _, err := e.Propose(ctx, Add(id(2), "x", 1)); !errors.Is(err, cluster.ErrUnknown) {
				t.Errorf("the command that met the fault: %v", err)
			}
			select {
			case err := <-node.fatal:
				t.Log(err)
			case <-ctx.Done():
				t.Fatal("the node did not end itself")
			}
			if err := e.Health(); err == nil {
				t.Error("a node that failed is healthy")
			}
			if _, err := e.Propose(ctx, Add(id(3), "x", 1)); !errors.Is(err, cluster.ErrNoEffect) {
				t.Errorf("a later command on the failed node: %v", err)
			}
			c.crash(at) // the process is gone
			_, other := c.node((at + 1) % 3)
			write(t, other, 2)
			write(t, other, 3)
			if v := count(t, other); v != 3 {
				t.Errorf("the register is %d, not 3", v)
			}
		})
	}
}

// careless is a Machine that checks no command before it is committed.
type careless struct{ Machine }

func (careless) Check([]byte, string, int64) error { return nil }

// A command that can't be decided ends every node, rather than being skipped by some.
func TestUnknownCommandEndsTheNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, careless{}, steady)
	_, e := c.node(c.leader())
	write(t, e, 1)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := e.Propose(ctx, Halt()); !errors.Is(err, cluster.ErrUnknown) {
		t.Errorf("the command: %v", err)
	}
	for i := range 3 {
		n, _ := c.node(i)
		select {
		case <-n.fatal:
		case <-ctx.Done():
			t.Fatalf("node %d goes on", i)
		}
	}
}

// Followers forward over connections that are cut again and again: each error is of one class, each command is done once.
func TestForwardOverLostConnections(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, Machine{}, nil)
	_, follower := c.node((c.leader() + 1) % 3)
	callers, each := 8, long.Times(8, 100)
	stop := make(chan struct{})
	var cutter sync.WaitGroup
	cutter.Go(func() {
		tick := time.NewTicker(3 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				follower.CutForward()
			case <-stop:
				return
			}
		}
	})
	var wg sync.WaitGroup
	for caller := range callers {
		wg.Go(func() {
			for i := range each {
				n := caller*each + i
				for done := false; !done; {
					ctx, cancel := context.WithTimeout(t.Context(), patience)
					_, err := follower.Propose(ctx, Add(id(n), "x", 1))
					cancel()
					if done = err == nil; !done && errors.Is(err, cluster.ErrNoEffect) == errors.Is(err, cluster.ErrUnknown) {
						t.Errorf("not of one class: %v", err)
						return
					}
				}
			}
		})
	}
	wg.Wait()
	close(stop)
	cutter.Wait()
	if v := count(t, follower); v != int64(callers*each) {
		t.Errorf("%d commands counted %d", callers*each, v)
	}
}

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
	as := func(cert *tls.Certificate) caller { return caller{cert, cluster.ALPNForward, 0} }
	letIn := map[string]caller{
		"a member": as(c.ca.Node("n1")), "a member, for Raft": {c.ca.Node("n1"), cluster.ALPNRaft, 0},
	}
	refused := map[string]caller{
		"TLS 1.2":                      {c.ca.Node("n1"), cluster.ALPNForward, tls.VersionTLS12},
		"another protocol":             {c.ca.Node("n1"), "h2", 0},
		"no certificate":               as(nil),
		"another authority":            as(stranger.Node("n1")),
		"no member":                    as(c.ca.Node("n7")),
		"no member, for Raft":          {c.ca.Node("n7"), cluster.ALPNRaft, 0},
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
				NextProtos: []string{cluster.ALPNForward, cluster.ALPNRaft},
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
	removed := caller{n.cert, cluster.ALPNForward, 0}
	if err := removed.dial(keeper.address, true); err != nil {
		t.Fatal(err)
	}
	c.remove(at)
	if err := removed.dial(keeper.address, false); err == nil {
		t.Error("it may still connect")
	}
	// Another node has to answer its callers. So they must know that nothing was done.
	for range 20 {
		if _, err := e.Propose(within(t), Add(id(1), "v", 1)); !errors.Is(err, cluster.ErrNoEffect) {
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

func TestCreateAndOpen(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1, Machine{}, nil)
		n, e := c.node(0)
		write(t, e, 1)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		if err := e.Close(ctx); err != nil {
			t.Fatal(err)
		}
		c.set(n, nil)
		refused := func(what string, want error, open func(cluster.Config) (*cluster.Raft, error), change func(*cluster.Config)) {
			t.Helper()
			cfg := c.config(n)
			defer cfg.Listener.Close()
			if change != nil {
				change(&cfg)
			}
			e, err := open(cfg)
			if err == nil {
				e.Crash()
				t.Fatalf("%s: it opened", what)
			}
			if want != nil && !errors.Is(err, want) {
				t.Errorf("%s: %v", what, err)
			}
		}
		open := func(cfg cluster.Config) (*cluster.Raft, error) { return cluster.Open(ctx, cfg) }
		join := func(cfg cluster.Config) (*cluster.Raft, error) { return cluster.OpenJoining(ctx, cfg) }
		refused("creating twice", cluster.ErrExists, cluster.Create, nil)
		refused("joining with a disk", cluster.ErrExists, join, nil)
		refused("another id", nil, open, func(c *cluster.Config) { c.NodeID = "other" })
		refused("another cluster", nil, open, func(c *cluster.Config) { c.TrustDomain = "other.test" })
		refused("nothing there", cluster.ErrNoNode, open, func(c *cluster.Config) { c.DataDir = t.TempDir() })
		refused("a full disk", nil, open, func(c *cluster.Config) { c.MinFreeBytes = 1 << 62 })

		c.start(0)
		_, e = c.node(0)
		if v := count(t, e); v != 1 {
			t.Errorf("the register is %d", v)
		}
		c.crash(0)
		for _, lost := range []string{"log", "state"} {
			dir := filepath.Join(n.dir, lost)
			if err := os.Rename(dir, dir+".away"); err != nil {
				t.Fatal(err)
			}
			refused("no "+lost, cluster.ErrNoNode, open, nil)
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			refused("an empty "+lost, cluster.ErrNoNode, open, nil)
		}
	})
}

func TestConfigReportsEverything(t *testing.T) {
	err := (&cluster.Config{NodeID: "No", Heartbeat: time.Nanosecond, CacheBytes: -1}).Validate()
	for _, want := range []string{
		"NodeID", "DataDir", "Listen", "Certificate", "Roots", "TrustDomain", "Machine", "Heartbeat",
		"CacheBytes",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s is not reported: %v", want, err)
		}
	}
}

// Of three nodes one has a wrong clock: it says so, and the others don't.
func TestClock(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3, Machine{}, func(c *cluster.Config) {
			if c.NodeID == "n1" {
				c.Clock = func() time.Time { return time.Now().Add(time.Hour) }
			}
		})
		for i := range 3 {
			_, e := c.node(i)
			eventually(t, "the clocks were compared", func() bool { _, ok := e.ClockOffset(); return ok && len(e.Status().Members) == 3 })
			// Until both peers were heard, it can't be told which of two clocks is wrong.
			want := time.Duration(0)
			if i == 1 {
				want = time.Hour
			}
			eventually(t, "the offset is right", func() bool { o, _ := e.ClockOffset(); return (o - want).Abs() < time.Second })
			if err := e.ClockError(); (err != nil) != (i == 1) {
				t.Errorf("node %d: %v", i, err)
			}
		}
	})
}

// A false time server sets all clocks ahead: no node takes the new time for right, and all go on when it is over.
func TestClocksThatJumpTogether(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var ahead atomic.Int64
		c := startCluster(t, 3, Machine{}, func(c *cluster.Config) {
			c.Clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		})
		for _, jump := range []time.Duration{0, 24 * time.Hour, 0} {
			ahead.Store(int64(jump))
			for i := range 3 {
				_, e := c.node(i)
				eventually(t, fmt.Sprintf("node %d sees a jump of %v", i, jump), func() bool {
					_, heard := e.ClockOffset()
					return heard && (e.ClockError() != nil) == (jump != 0)
				})
			}
		}
	})
}

// timed is a Machine whose entries have the time that the command sets.
type timed struct{ Machine }

func (m timed) Apply(tx cluster.Tx, c []byte) (cluster.Applied, error) {
	a, err := m.Machine.Apply(tx, c)
	for _, e := range a.Entries {
		e.Time, _ = strconv.ParseInt(e.Outcome, 10, 64)
	}
	return a, err
}

// Nodes that were started with wrong clocks all agree. Only the log knows better, or a person.
func TestClocksThatWereWrongAtTheStart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var ahead atomic.Int64
		clock := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		c := startCluster(t, 3, timed{}, func(c *cluster.Config) { c.Clock = clock })
		c.must(t, 0, Set(newID(), "time", clock().UnixMilli()))
		for i := range 3 {
			catchUp(t, c.engine(i))
		}
		for _, off := range []time.Duration{-2 * time.Minute, 72 * time.Hour} {
			for i := range 3 {
				c.close(i)
			}
			ahead.Store(int64(off))
			for i := range 3 {
				c.start(i)
			}
			for i := range 3 {
				if err := c.engine(i).ClockError(); err == nil {
					t.Errorf("node %d believes a clock that is %v off", i, off)
				}
			}
		}
		n, e := c.node(0)
		if err := cluster.ConfirmClock(n.dir, clock()); err != nil {
			t.Fatal(err)
		}
		if err := e.ClockError(); err != nil {
			t.Errorf("after somebody has confirmed the clock: %v", err)
		}
	})
}

// A leader that closes hands over: the next command waits for no election timeout.
func TestCloseHandsOver(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3, Machine{}, func(c *cluster.Config) { c.Heartbeat = 3 * time.Second })
		at := c.leader()
		n, e := c.node(at)
		write(t, e, 1)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		if err := e.Close(ctx); err != nil {
			t.Fatal(err)
		}
		c.set(n, nil)
		_, other := c.node((at + 1) % 3)
		begin := time.Now()
		write(t, other, 2)
		if took := time.Since(begin); took > 2*time.Second {
			t.Errorf("the next command took %v", took)
		}
		if _, err := e.Propose(ctx, Add(id(9), "x", 1)); !errors.Is(err, cluster.ErrNoEffect) {
			t.Errorf("a closed node: %v", err)
		}
		if err := e.View(func(cluster.Reader) error { return nil }); err == nil {
			t.Error("a closed node serves views")
		}
	})
}
