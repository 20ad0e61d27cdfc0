package engine_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/engine"
	"strongroom.internal/tests/long"
)

// Raft's own transport has the optional interfaces: without the first one, pre-vote would be off.
var (
	_ raft.WithPreVote = (*raft.NetworkTransport)(nil)
	_ raft.WithClose   = (*raft.NetworkTransport)(nil)
)

func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	for start := time.Now(); !is(); pauseSince(start) {
		if time.Since(start) > patience {
			t.Fatalf("not in time: %s", what)
		}
	}
}

// pauseSince is the pause between two polls of a condition. It grows with the wait: virtual time is free, and a poll isn't.
func pauseSince(start time.Time) {
	time.Sleep(min(2*time.Millisecond+time.Since(start)/8, 100*time.Millisecond))
}

func id(n int) (id ID) {
	binary.BigEndian.PutUint64(id[:], uint64(n))
	return id
}

// write proposes until it is acknowledged.
func write(t *testing.T, e *engine.Raft, n int) {
	t.Helper()
	eventually(t, fmt.Sprintf("command %d is acknowledged", n), func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err := e.Propose(ctx, Add(id(n), "x", 1))
		return err == nil
	})
}

func count(t *testing.T, e *engine.Raft) (v int64) {
	t.Helper()
	catchUp(t, e)
	if err := e.View(func(r engine.Reader) (err error) { v, err = ReadRegister(r, "x"); return }); err != nil {
		t.Fatal(err)
	}
	return v
}

// disk is a log under a node, that fails as it is told.
type disk struct {
	engine.LogStore
	mu    sync.Mutex // guards what follows
	fault func(write func() error) error
}

// faultyDisks puts a disk under each node that the test starts. The test can't run in parallel with others.
func faultyDisks(t *testing.T) (of func(node string) *disk) {
	var disks sync.Map
	engine.SetTestStore(func(node string, s engine.LogStore) engine.LogStore {
		d := &disk{LogStore: s}
		disks.Store(node, d)
		return d
	})
	t.Cleanup(func() { engine.SetTestStore(nil) })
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
			c := startCluster(t, 3, Machine{}, func(c *engine.Config) {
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
			if _, err := e.Propose(ctx, Add(id(2), "x", 1)); !errors.Is(err, engine.ErrUnknown) {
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
			if _, err := e.Propose(ctx, Add(id(3), "x", 1)); !errors.Is(err, engine.ErrNoEffect) {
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
	if _, err := e.Propose(ctx, Halt()); !errors.Is(err, engine.ErrUnknown) {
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
					if done = err == nil; !done && errors.Is(err, engine.ErrNoEffect) == errors.Is(err, engine.ErrUnknown) {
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
