// Package nodetest starts a node for tests, with a real SoftHSM token and a Raft cluster of one. It is for Strongroom's own
// tests, and not meant for import by other programs.
package nodetest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/tests/need"
)

// TrustDomain is that of the node's cluster.
const TrustDomain = "test"

// Node is a node that runs until its test ends.
type Node struct {
	*node.Node
	Certificate *tls.Certificate
	Identity    node.Identity // with the cluster's authority
	Raft        *engine.Raft
}

// SkipIfShort skips a test that needs a node, under `go test -short` or if SoftHSM isn't installed.
func SkipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a node: run it without -short")
	}
	if softhsm.Library == need.SoftHSM {
		need.Installed(t, need.SoftHSM)
	}
}

// New starts a node that ends with its test. Under `go test -short`, it skips the test.
func New(t testing.TB, options ...func(*node.Config)) *Node {
	t.Helper()
	return newNode(t, machine.Known, options)
}

func newNode(t testing.TB, level uint32, options []func(*node.Config)) *Node {
	t.Helper()
	SkipIfShort(t)
	n, stop, err := startNode(t.Context(), t.TempDir(), level, options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// Start creates a cluster of one node in a folder and waits until it is ready. The options change the configuration before
// the node is made. Tests must run under softhsm.Run.
func Start(ctx context.Context, dir string, options ...func(*node.Config)) (*Node, func() error, error) {
	return startNode(ctx, dir, machine.Known, options)
}

func startNode(ctx context.Context, dir string, level uint32, options []func(*node.Config)) (*Node, func() error, error) {
	pool, err := startPool(ctx)
	if err != nil {
		return nil, nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	if err := pool.CreateWrappingKey(ctx, 1); err != nil {
		return nil, nil, err
	}
	own, err := pool.CreateNodeKey(ctx, hsm.KeyIdentity)
	if err != nil {
		return nil, nil, err
	}
	safe, err := x509.MarshalPKIXPublicKey(own) // the token has made the wrapping key, so it is the safe too
	if err != nil {
		return nil, nil, err
	}
	identity, founding, err := node.Found(ctx, node.FoundConfig{
		Pool: pool, NodeID: "n1", TrustDomain: TrustDomain, ClusterAddr: listener.Addr().String(), APIAddr: "127.0.0.1:1",
		Safe: safe,
	})
	if err != nil {
		return nil, nil, err
	}
	if founding, err = withFoundingLevel(founding, level); err != nil {
		return nil, nil, err
	}
	key, err := pool.Signer(ctx, hsm.KeyIdentity)
	if err != nil {
		return nil, nil, err
	}
	block, _ := pem.Decode(identity.Chain)
	certificate := &tls.Certificate{Certificate: [][]byte{block.Bytes}, PrivateKey: key}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(identity.Authority)
	m := &machine.Machine{}
	hooks := node.SetHooks(m)
	timed := &clockedMachine{Machine: m, now: time.Now}
	raft, err := engine.Create(engine.Config{
		NodeID: "n1", DataDir: dir, Listener: listener, TrustDomain: TrustDomain, Roots: roots, Machine: timed,
		// The node elects itself after one or two heartbeats. Its timers fire 30 times in each, so a shorter one costs CPU time.
		Heartbeat:   250 * time.Millisecond,
		Certificate: func() (*tls.Certificate, error) { return certificate, nil },
		// Other tests share the disk, and a node that misses this deadline ends the process.
		StoreDeadline: time.Minute,
	})
	if err != nil {
		return nil, nil, err
	}
	config := node.Config{
		NodeID: "n1", Pool: pool, Engine: raft, Members: raft, Machine: m, Hooks: hooks, Memory: &volatileMemory{},
		Body: func(n node.Notice) ([]byte, error) { return json.Marshal(n.Notice) }, // an API has its own
	}
	for _, option := range options {
		option(&config)
	}
	if config.Now != nil {
		timed.now = config.Now
	}
	n, err := node.New(config)
	if err != nil {
		return nil, nil, err
	}
	running, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(running) }()
	stop := func() error {
		cancel()
		return errors.Join(<-done, raft.Close(context.Background()), pool.Close())
	}
	err = Await(func() error { _, err := raft.Propose(ctx, founding); return err })
	if err == nil {
		err = Await(func() error {
			for _, check := range n.Ready(ctx) {
				isHeldBelowFloor := level < machine.Floor && errors.As(check.Err, new(node.FloorError))
				if check.Err != nil && !isHeldBelowFloor {
					return check.Err
				}
			}
			return nil
		})
	}
	if err != nil {
		return nil, nil, errors.Join(err, stop())
	}
	return &Node{n, certificate, identity, raft}, stop, nil
}

// makingToken lets one node make its token at a time. SoftHSM has one free slot, which two new tokens would both take.
var makingToken sync.Mutex

func startPool(ctx context.Context) (*hsm.Pool, error) {
	makingToken.Lock()
	defer makingToken.Unlock()
	token, err := softhsm.Make(ctx)
	if err != nil {
		return nil, fmt.Errorf("making a token (apt-get install softhsm2): %w", err)
	}
	backend, err := pkcs11.Open(ctx, token.Config(softhsm.User))
	if err != nil {
		return nil, err
	}
	pool := hsm.NewPool(backend, hsm.PoolConfig{Patient: true})
	return pool, pool.Start(ctx)
}

// volatileMemory keeps what a node signed last, for as long as a test.
type volatileMemory struct{ last node.SignedHead }

func (m *volatileMemory) Last() (node.SignedHead, error) { return m.last, nil }
func (m *volatileMemory) Keep(h node.SignedHead) error   { m.last = h; return nil }
func (m *volatileMemory) KeepLevel(machine.Level) error  { return nil }

// Await waits until a condition has no error, for a minute at most.
func Await(condition func() error) error {
	deadline := time.Now().Add(time.Minute)
	for {
		err := condition()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("waited a minute: %w", err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// Eventually is Await for tests.
func Eventually(t testing.TB, condition func() error) {
	t.Helper()
	if err := Await(condition); err != nil {
		t.Fatal(err)
	}
}

// clockedMachine is a machine that goes by the clock of the test. The engine goes by that of this computer.
type clockedMachine struct {
	*machine.Machine
	now func() time.Time
}

func (m *clockedMachine) Check(command []byte, sender string, _ int64) error {
	return m.Machine.Check(command, sender, m.now().UnixMilli())
}
