package engine_test

import (
	"crypto"
	"crypto/tls"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/engine"
)

// A node whose disk was put back from a copy could vote twice. If another node is up that knows better, it doesn't
// start. If none is up, it waits for them. Its newest disk starts as always, also if all nodes start at once.
func TestADiskThatWasSetBackIsRefused(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, Machine{}, nil)
	write(t, c.engine(c.leader()), 1)
	n, _ := c.node(2)
	copied := n.dir + "-copy"
	restart := func() error {
		e, err := engine.Open(t.Context(), c.config(n))
		if err == nil {
			c.set(n, e)
		}
		return err
	}
	c.crash(2)
	if err := os.CopyFS(copied, os.DirFS(n.dir)); err != nil {
		t.Fatal(err)
	}
	if err := restart(); err != nil {
		t.Fatalf("after a power cut: %v", err)
	}
	write(t, c.engine(c.leader()), 2)
	catchUp(t, c.engine(2))
	now := c.engine(2).Status().Applied
	eventually(t, "another node knows how far this one is", func() bool { return c.engine(0).KnownOf("n2") >= now })

	c.crash(2)
	newest := n.dir + "-newest"
	if err := errors.Join(os.Rename(n.dir, newest), os.CopyFS(n.dir, os.DirFS(copied))); err != nil {
		t.Fatal(err)
	}
	c.crash(1) // one that knows is enough
	if err := restart(); !errors.Is(err, engine.ErrSetBack) {
		t.Fatalf("the old copy: %v", err)
	}
	c.close(0) // which remembers
	c.start(0)
	if err := restart(); !errors.Is(err, engine.ErrSetBack) {
		t.Fatalf("after the other node has started again: %v", err)
	}
	c.close(0)
	disk := n.dir
	n.dir = copied
	if err := restart(); err != nil {
		t.Fatalf("while the others are down: %v", err)
	}
	c.start(0)
	select {
	case err := <-n.fatal:
		if !errors.Is(err, engine.ErrSetBack) {
			t.Fatal(err)
		}
	case <-time.After(patience):
		t.Fatal("the old copy goes on though another node is up again")
	}
	c.crash(2)
	n.dir = disk
	if err := errors.Join(os.RemoveAll(n.dir), os.Rename(newest, n.dir)); err != nil {
		t.Fatal(err)
	}
	c.crash(0)
	started := make(chan error, 3)
	for i := range 3 {
		go func() {
			n, _ := c.node(i)
			e, err := engine.Open(t.Context(), c.config(n))
			c.set(n, e)
			started <- err
		}()
	}
	for range 3 {
		if err := <-started; err != nil {
			t.Fatalf("all at once: %v", err)
		}
	}
	write(t, c.engine(c.leader()), 3)
}

// A member can't keep another one from starting: it would need its signature.
func TestNobodyCanMakeUpHowFarANodeWas(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3, Machine{}, nil)
		c.crash(2)
		for i := range 2 {
			if err := c.engine(i).MakeUp("n2"); err != nil {
				t.Fatal(err)
			}
		}
		c.start(2)
		write(t, c.engine(2), 1)
	})
}

// slowKey takes as long for a signature as a slow TPM does.
type slowKey struct {
	crypto.Signer
	signatures *atomic.Int64
}

func (k slowKey) Sign(random io.Reader, digest []byte, options crypto.SignerOpts) ([]byte, error) {
	k.signatures.Add(1)
	time.Sleep(200 * time.Millisecond)
	return k.Signer.Sign(random, digest, options)
}

// A single node has no handshakes, so its key signs only positions.
func TestPositionsTakeATenthOfASlowModule(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var signatures atomic.Int64
		c := startCluster(t, 1, Machine{}, func(cfg *engine.Config) {
			own := cfg.Certificate
			cfg.Certificate = func() (*tls.Certificate, error) {
				certificate, err := own()
				slow := *certificate
				slow.PrivateKey = slowKey{certificate.PrivateKey.(crypto.Signer), &signatures}
				return &slow, err
			}
		})
		leader := c.engine(c.leader())
		signatures.Store(0)
		for began := time.Now(); time.Since(began) < 20*time.Second; time.Sleep(100 * time.Millisecond) {
			write(t, leader, 1)
		}
		if n := signatures.Load(); n < 8 || n > 11 {
			t.Errorf("a busy node has signed %d positions in 20 s, want about 10", n)
		}
	})
}

// Two nodes whose disks are rolled back confirm each other. Their leader must not overwrite the third node's newer data.
func TestThirdNodeKeepsItsDataWhenTwoDisksAreRolledBack(t *testing.T) {
	for name, x := range map[string]struct {
		laterWrites int
		losesPower  bool
	}{
		"their log is shorter":                  {laterWrites: 1},
		"their log is longer":                   {laterWrites: 300},
		"their log is shorter, and a power cut": {laterWrites: 1, losesPower: true},
		"their log is longer, and a power cut":  {laterWrites: 300, losesPower: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) { testTwoDisksRolledBack(t, x.laterWrites, x.losesPower) })
		})
	}
}

func testTwoDisksRolledBack(t *testing.T, laterWrites int, losesPower bool) {
	var lastSigned audit.Head
	c := startCluster(t, 3, Machine{}, func(cfg *engine.Config) {
		if cfg.NodeID == "n2" {
			cfg.LastSigned = lastSigned
		}
	})
	restartTwo := func(changeDisk func(n *testNode)) {
		for i := range 2 {
			n, running := c.node(i)
			if running != nil {
				c.close(i)
			}
			changeDisk(n)
		}
		c.start(0)
		c.start(1)
	}

	write(t, c.engine(c.leader()), 1)
	restartTwo(func(n *testNode) {
		if err := os.CopyFS(n.dir+"-old", os.DirFS(n.dir)); err != nil {
			t.Fatal(err)
		}
	})
	writeMany(t, c.engine(c.leader()), 2, 20)
	catchUp(t, c.engine(2))
	if status := c.engine(2).Status(); losesPower {
		lastSigned = audit.Head{Tree: status.Tree, Size: status.LogSize, Root: status.Root}
		c.crash(2)
	} else {
		c.close(2)
	}

	restartTwo(func(n *testNode) { n.dir += "-old" })
	writeMany(t, c.engine(c.leader()), 101, 100+laterWrites)
	c.start(2)
	isKeptOut := func() bool { return slices.Equal(c.engine(2).Status().RolledBack, []string{"n0", "n1"}) }
	eventually(t, "the third node names the others", isKeptOut)

	exchange := func(i int) map[string][]byte { return c.engine(i).Exchange([]byte("checkpoint")) }
	for i := range 3 {
		exchange(i)
	}
	time.Sleep(5 * time.Second) // in the bubble
	if first, third := exchange(0), exchange(2); first["n1"] == nil || first["n2"] != nil || len(third) > 0 {
		t.Errorf("only the two nodes that serve may exchange checkpoints, but n0 has %q, and n2 has %q", first, third)
	}

	c.close(0)
	time.Sleep(5 * time.Second) // in the bubble
	if !isKeptOut() {
		t.Fatal("the third node has joined a rolled-back node that has lost its leader")
	}

	restartTwo(func(n *testNode) { n.dir = strings.TrimSuffix(n.dir, "-old") })
	eventually(t, "it takes part with the newest disks", func() bool { return c.engine(2).Status().Leader != "" })
	if got := count(t, c.engine(2)); got != 20 {
		t.Errorf("the third node knows of %d commands, want 20", got)
	}
}
