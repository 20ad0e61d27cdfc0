package engine_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"strongroom.internal/cluster/engine"
)

// nodes is how many a cluster has at the start of a test of the contract.
const nodes = 3

// TestConformance tests the contract of engine.Engine.
func TestConformance(t *testing.T) {
	for name, test := range map[string]func(*testing.T, *testCluster){
		"Basics":       testBasics,
		"Concurrent":   testConcurrent,
		"Errors":       testErrors,
		"Restart":      testRestart,
		"LeaderCrash":  testLeaderCrash,
		"Linearizable": testLinearizable,
		"Minority":     testMinority,
		"Lagging":      testLagging,
		"Members":      testMembers,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// With the short heartbeat of other tests, a busy machine has one election after the other under this load.
			test(t, startCluster(t, nodes, Machine{}, func(c *engine.Config) { c.SnapshotEntries, c.Heartbeat = 16, time.Second }))
		})
	}
}

func newID() (id ID) {
	for i := range id {
		id[i] = byte(rand.Uint32())
	}
	return id
}

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// checkClass fails the test unless the error is of exactly one class.
func checkClass(t *testing.T, err error) {
	t.Helper()
	if errors.Is(err, engine.ErrNoEffect) == errors.Is(err, engine.ErrUnknown) {
		t.Errorf("the error is not of exactly one class: %v", err)
	}
}

// do proposes a command until its outcome is known: again after an error, with the same id.
func (c *testCluster) do(ctx context.Context, node int, command []byte) (Answer, engine.Result, error) {
	for {
		e := c.engine(node)
		if e != nil {
			try, cancel := context.WithTimeout(ctx, 3*time.Second)
			r, err := e.Propose(try, command)
			cancel()
			if err == nil {
				a, err := ParseAnswer(r.Data)
				return a, r, err
			}
			if errors.Is(err, engine.ErrNoEffect) == errors.Is(err, engine.ErrUnknown) {
				return Answer{}, r, fmt.Errorf("not of one class: %w", err)
			}
		}
		node = (node + 1) % nodes
		select {
		case <-ctx.Done():
			return Answer{}, engine.Result{}, ctx.Err()
		case <-time.After(5 * time.Millisecond): // a node that is down answers at once
		}
	}
}

func (c *testCluster) must(t *testing.T, node int, command []byte) (Answer, engine.Result) {
	t.Helper()
	a, r, err := c.do(within(t), node, command)
	if err != nil {
		t.Fatalf("proposing on node %d: %v", node, err)
	}
	return a, r
}

// read reads a register on a node, with everything that was committed before.
func (c *testCluster) read(ctx context.Context, node int, register string) (v int64, err error) {
	e := c.engine(node)
	if e == nil {
		return 0, fmt.Errorf("%w: node %d is down", engine.ErrNoEffect, node)
	}
	if err := e.Sync(ctx); err != nil {
		return 0, err
	}
	if node == 0 { // both ways of reading have to know the newest value
		return ReadRegister(newest{Engine: e}, register)
	}
	err = e.View(func(r engine.Reader) error {
		v, err = ReadRegister(r, register)
		return err
	})
	return v, err
}

// newest reads single records.
type newest struct {
	engine.Engine
	engine.Reader // nil: nothing is scanned
}

func (n newest) Get(key []byte) ([]byte, error) { return n.Engine.Get(key) }

// mustRead is read, until it succeeds.
func (c *testCluster) mustRead(t *testing.T, node int, register string) int64 {
	t.Helper()
	ctx := within(t)
	var v int64
	eventually(t, fmt.Sprintf("node %d reads %s", node, register), func() (ok bool) {
		var err error
		v, err = c.read(ctx, node, register)
		return err == nil
	})
	return v
}
