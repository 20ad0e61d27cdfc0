package engine_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/cluster/clustertest"
	"strongroom.internal/cluster/engine"
)

// patience bounds what must happen in the end. It is long because only a failure takes that long.
const patience = 3 * time.Minute

// testNode is one node of a testCluster.
type testNode struct {
	id      string
	dir     string
	address string
	cert    *tls.Certificate
	engine  *engine.Raft // nil while it is down
	applied uint64       // when it crashed
	fatal   chan error
}

// testCluster is a cluster in this process, over TLS. It uses TCP on the loopback, or a memoryNet in a bubble.
type testCluster struct {
	t       testing.TB
	ca      *clustertest.Authority
	machine engine.Machine
	tune    func(*engine.Config)
	net     network
	dir     string

	mu    sync.Mutex // guards what follows
	nodes []*testNode
}

// startCluster starts n nodes. tune, if any, changes each node's configuration; prepare changes the cluster before.
func startCluster(t testing.TB, n int, m engine.Machine, tune func(*engine.Config), prepare ...func(*testCluster)) *testCluster {
	c := &testCluster{t: t, ca: clustertest.NewAuthority(), machine: m, tune: tune, dir: t.TempDir()}
	if engine.InBubble() {
		c.net.memory = &memoryNet{
			ports: map[string]*port{}, frozen: map[string]time.Time{}, delay: func() time.Duration { return time.Millisecond },
		}
	} else if testing.Short() {
		t.Skip("waits for elections in real time: make test runs it")
	}
	for _, change := range prepare {
		change(c)
	}
	t.Cleanup(c.stop) // before the directory is removed
	first := c.newNode()
	e, err := engine.Create(c.config(first))
	if err != nil {
		t.Fatal(err)
	}
	c.set(first, e)
	for range n - 1 {
		c.add()
	}
	// A node that doesn't know of another one's vote yet doesn't elect it. If the leader goes away then, nobody can lead.
	for i := range n {
		if err := untilDone(t.Context(), c.engine(i).Sync); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// steady is for tests that fail if the leader changes by itself. With the short heartbeat of other tests, a leader steps
// down when the machine is busy for 100 ms.
func steady(cfg *engine.Config) { cfg.Heartbeat = time.Second }

func (c *testCluster) newNode() *testNode {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := fmt.Sprintf("n%d", len(c.nodes))
	n := &testNode{id: id, dir: filepath.Join(c.dir, id), cert: c.ca.Node(id), fatal: make(chan error, 1)}
	c.nodes = append(c.nodes, n)
	return n
}

func (c *testCluster) config(n *testNode) engine.Config {
	address := n.address
	if address == "" {
		address = "127.0.0.1:0"
	}
	var l net.Listener
	for deadline := time.Now().Add(patience); ; {
		var err error
		if l, err = c.net.listen(address); err == nil {
			break
		}
		if time.Now().After(deadline) {
			c.t.Fatal(err)
		}
	}
	own := l.Addr().String()
	n.address = own
	cfg := engine.Config{
		NodeID: n.id, DataDir: n.dir, Listener: l, Roots: c.ca.Roots(), TrustDomain: clustertest.TrustDomain, Machine: c.machine,
		Certificate: func() (*tls.Certificate, error) { return n.cert, nil },
		Heartbeat:   200 * time.Millisecond,
		CacheBytes:  4 << 20,
		// Other tests share the disk; what a deadline does has tests of its own.
		StoreDeadline: 20 * time.Second,
		OnFatal:       func(err error) { n.fatal <- err },
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			return c.net.dial(ctx, own, network, address) // also when the node is gone, and its next life has begun
		},
	}
	if os.Getenv("CLUSTER_TEST_LOG") != "" {
		cfg.Logger = hclog.New(&hclog.LoggerOptions{Name: n.id, Level: hclog.LevelFromString(os.Getenv("CLUSTER_TEST_LOG"))})
	}
	if c.tune != nil {
		c.tune(&cfg)
	}
	return cfg
}

func (c *testCluster) set(n *testNode, e *engine.Raft) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n.engine = e
}

func (c *testCluster) node(i int) (*testNode, *engine.Raft) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[i], c.nodes[i].engine
}

// join starts a new node that waits to be added. A state with members also has its address.
func (c *testCluster) join() *testNode {
	n := c.newNode()
	e, err := engine.OpenJoining(c.t.Context(), c.config(n))
	if err != nil {
		c.t.Fatal(err)
	}
	c.set(n, e)
	if _, is := c.machine.(interface {
		Retired(engine.Reader, string) (bool, error)
	}); is {
		if err := decide(c.t, c.engine(c.leader()), setAddress(n.id, n.address)); err != nil {
			c.t.Fatal(err)
		}
	}
	return n
}

func (c *testCluster) add() int {
	n := c.join()
	add := func(ctx context.Context) error { return c.engine(c.leader()).AddNode(ctx, n.id, n.address) }
	if err := untilDone(c.t.Context(), add); err != nil {
		c.t.Fatal(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.nodes) - 1
}

// untilDone repeats what is harmless to repeat, as operators do: on a slow machine the leader may change under it.
func untilDone(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for pause := time.NewTicker(5 * time.Millisecond); ; <-pause.C {
		err := do(ctx)
		if !errors.Is(err, engine.ErrUnknown) && !errors.Is(err, engine.ErrNoEffect) || ctx.Err() != nil {
			pause.Stop()
			return err
		}
	}
}

// catchUp waits until a node has applied all that was committed.
func catchUp(t *testing.T, e *engine.Raft) {
	t.Helper()
	if err := untilDone(t.Context(), e.Sync); err != nil {
		t.Fatal(err)
	}
}

func (c *testCluster) crash(i int) {
	n, e := c.node(i)
	c.set(n, nil)
	if e != nil {
		e.Crash()
		n.applied = e.Status().Applied
	}
}

// close ends a node in order.
func (c *testCluster) close(i int) {
	n, e := c.node(i)
	c.set(n, nil)
	if err := e.Close(c.t.Context()); err != nil {
		c.t.Fatalf("closing node %d: %v", i, err)
	}
}

func (c *testCluster) start(i int) {
	n, e := c.node(i)
	if e != nil {
		return
	}
	e, err := engine.Open(c.t.Context(), c.config(n))
	if err != nil {
		c.t.Fatalf("starting node %d: %v", i, err)
	}
	c.set(n, e)
}

func (c *testCluster) remove(i int) {
	n, _ := c.node(i)
	remove := func(ctx context.Context) error { return c.engine(c.leader()).RemoveNode(ctx, n.id) }
	if err := untilDone(c.t.Context(), remove); err != nil {
		c.t.Fatal(err)
	}
}

// leader waits until one node that is up and not cut off says that it leads with a majority.
func (c *testCluster) leader() int {
	for start := time.Now(); ; pauseSince(start) {
		c.mu.Lock()
		nodes := append([]*testNode(nil), c.nodes...)
		c.mu.Unlock()
		for i, n := range nodes {
			_, e := c.node(i)
			if e != nil && !c.net.isCut(n.address) && e.Status().State == "leader" {
				return i
			}
		}
		if time.Since(start) > patience {
			c.t.Fatal("no node leads")
		}
	}
}

func (c *testCluster) stop() {
	c.net.heal()
	var wg sync.WaitGroup
	for i := range c.nodes {
		n, e := c.node(i)
		if e != nil {
			c.set(n, nil)
			wg.Go(func() { e.Crash() })
		}
	}
	wg.Wait()
	for _, n := range c.nodes {
		select {
		case err := <-n.fatal: // a test that expects it takes it out
			c.t.Errorf("node %s ended itself: %v", n.id, err)
		default:
		}
	}
}

// engine is a node's; nil while it is down.
func (c *testCluster) engine(i int) *engine.Raft {
	_, e := c.node(i)
	return e
}

// cut separates a node from all others, so that what is sent is lost without an error.
func (c *testCluster) cut(i int) {
	n, _ := c.node(i)
	c.net.cut(n.address)
}

// overrun proposes so much that a node which is down meanwhile can't catch up from the log alone.
func (c *testCluster) overrun(propose func()) {
	var away uint64
	for _, n := range c.nodes {
		if n.engine == nil {
			away = n.applied
		}
	}
	c.cutLog(away+1, propose)
}

// cutLog proposes until the leader's Raft log has lost an entry. Virtual time passes between the commands, so that Raft gets to cut it.
func (c *testCluster) cutLog(entry uint64, propose func()) {
	for tick := time.Tick(5 * time.Millisecond); c.engine(c.leader()).FirstEntry() <= entry; <-tick {
		propose()
	}
}

// network is the wire between the nodes, with a knife. Bytes on a cut connection are lost without an error, as if
// a cable were pulled.
type network struct {
	memory *memoryNet // nil: the loopback

	mu    sync.Mutex      // guards what follows
	off   map[string]bool // addresses, and links as from+to
	conns map[*wire]bool
}

// wire is one connection, with its two ends.
type wire struct {
	net.Conn
	n        *network
	from, to string
}

func (n *network) listen(address string) (net.Listener, error) {
	if n.memory != nil {
		return n.memory.listen(address)
	}
	return net.Listen("tcp", address)
}

func (n *network) dial(ctx context.Context, from, network, to string) (net.Conn, error) {
	if n.isCut(from, to, from+to) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	var conn net.Conn
	var err error
	if n.memory != nil {
		conn, err = n.memory.dial(ctx, from, to)
	} else {
		conn, err = (&net.Dialer{}).DialContext(ctx, network, to)
	}
	if err != nil {
		return nil, err
	}
	w := &wire{conn, n, from, to}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.conns == nil {
		n.conns = map[*wire]bool{}
	}
	n.conns[w] = true
	return w, nil
}

func (n *network) isCut(any ...string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(any, func(what string) bool { return n.off[what] })
}

func (n *network) cut(all ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.off == nil {
		n.off = map[string]bool{}
	}
	for _, what := range all {
		n.off[what] = true
	}
}

// heal reconnects everyone. Connections that lost something are of no more use and end.
func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for w := range n.conns {
		if n.off[w.from] || n.off[w.to] || n.off[w.from+w.to] {
			w.Conn.Close()
			delete(n.conns, w)
		}
	}
	n.off = nil
}

func (w *wire) isCut() bool { return w.n.isCut(w.from, w.to, w.from+w.to) }

func (w *wire) Write(b []byte) (int, error) {
	if w.isCut() {
		return len(b), nil
	}
	return w.Conn.Write(b)
}

func (w *wire) Read(b []byte) (int, error) {
	for {
		n, err := w.Conn.Read(b)
		if err != nil || !w.isCut() {
			return n, err
		}
	}
}

func (w *wire) Close() error {
	w.n.mu.Lock()
	delete(w.n.conns, w)
	w.n.mu.Unlock()
	return w.Conn.Close()
}
