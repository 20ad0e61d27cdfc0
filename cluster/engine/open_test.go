package engine_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"strongroom.internal/cluster/engine"
)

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
		refused := func(what string, want error, open func(engine.Config) (*engine.Raft, error), change func(*engine.Config)) {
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
		open := func(cfg engine.Config) (*engine.Raft, error) { return engine.Open(ctx, cfg) }
		join := func(cfg engine.Config) (*engine.Raft, error) { return engine.OpenJoining(ctx, cfg) }
		refused("creating twice", engine.ErrExists, engine.Create, nil)
		refused("joining with a disk", engine.ErrExists, join, nil)
		refused("another id", nil, open, func(c *engine.Config) { c.NodeID = "other" })
		refused("another cluster", nil, open, func(c *engine.Config) { c.TrustDomain = "other.test" })
		refused("nothing there", engine.ErrNoNode, open, func(c *engine.Config) { c.DataDir = t.TempDir() })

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
			refused("no "+lost, engine.ErrNoNode, open, nil)
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			refused("an empty "+lost, engine.ErrNoNode, open, nil)
		}
	})
}

func TestConfigReportsEverything(t *testing.T) {
	err := (&engine.Config{NodeID: "No", Heartbeat: time.Nanosecond, CacheBytes: -1}).Validate()
	for _, want := range []string{
		"NodeID", "DataDir", "Listen", "Certificate", "Roots", "TrustDomain", "Machine", "Heartbeat",
		"CacheBytes",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s is not reported: %v", want, err)
		}
	}
}

// A leader that closes hands over: the next command waits for no election timeout.
func TestCloseHandsOver(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3, Machine{}, func(c *engine.Config) { c.Heartbeat = 3 * time.Second })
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
		if _, err := e.Propose(ctx, Add(id(9), "x", 1)); !errors.Is(err, engine.ErrNoEffect) {
			t.Errorf("a closed node: %v", err)
		}
		if err := e.View(func(engine.Reader) error { return nil }); err == nil {
			t.Error("a closed node serves views")
		}
	})
}
