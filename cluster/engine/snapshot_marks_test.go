package engine_test

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/engine"
)

// signing is a Machine whose members sign states. A node is a member when the register of its name is 1.
type signing struct{ Machine }

func stateKey(node string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(node))
	return ed25519.NewKeyFromSeed(seed[:])
}

func (signing) StateSigners(r engine.Reader) (map[string]func(text, signature []byte) bool, error) {
	signers := map[string]func(text, signature []byte) bool{}
	for i := range 7 {
		name := fmt.Sprintf("n%d", i)
		if member, err := r.Get([]byte("r/" + name)); err != nil {
			return nil, err
		} else if len(member) == 8 && member[7] == 1 {
			key := stateKey(name).Public().(ed25519.PublicKey)
			signers[name] = func(text, signature []byte) bool { return ed25519.Verify(key, text, signature) }
		}
	}
	return signers, nil
}

func (signing) Fits(engine.Reader) error { return nil }

func (signing) Pruned(engine.Reader) (map[string]int64, error) { return nil, nil }

func (signing) Retired(r engine.Reader, node string) (bool, error) {
	member, err := r.Get([]byte("r/" + node))
	return len(member) == 8 && member[7] == 2, err
}

// Address is by the register that setAddress writes.
func (signing) Address(r engine.Reader, node string) (string, error) {
	at, err := r.Get([]byte("r/address/" + node))
	if len(at) != 8 {
		return "", err
	}
	return fmt.Sprintf("127.0.0.%d:%d", at[5], binary.BigEndian.Uint16(at[6:])), err
}

// setAddress is the command that tells a signing machine where a node is, in 127.0.0.0/24.
func setAddress(node, hostPort string) []byte {
	at := netip.MustParseAddrPort(hostPort)
	return Set(newID(), "address/"+node, int64(at.Addr().As4()[3])<<16|int64(at.Port()))
}

func (signing) Admission(_ engine.Reader, node string) ([]byte, error) {
	return []byte("let in: " + node), nil
}

func (m signing) Admitted(r engine.Reader, node string, admission []byte) ([]byte, error) {
	if retired, err := m.Retired(r, node); err != nil || retired || string(admission) != "let in: "+node {
		return nil, fmt.Errorf("%s was removed, or nobody has let it in: %w", node, err)
	}
	return nil, nil
}

// startSigning starts nodes that are members and sign their states.
func startSigning(t *testing.T, n int, snapshotEntries uint64) *testCluster {
	t.Helper()
	c := startCluster(t, n, signing{}, func(cfg *engine.Config) { cfg.SnapshotEntries = snapshotEntries })
	c.signStates(t)
	for i := range n {
		c.admit(t, i)
	}
	return c
}

// signStates has the nodes sign their states until the test ends.
func (c *testCluster) signStates(t *testing.T) {
	done := make(chan struct{})
	t.Cleanup(func() { close(done) })
	go func() {
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
			}
			c.mu.Lock()
			engines := map[string]*engine.Raft{} // a test can shorten c.nodes meanwhile
			for _, n := range c.nodes {
				engines[n.id] = n.engine
			}
			c.mu.Unlock()
			for id, e := range engines {
				if e != nil {
					_ = e.SignState(func(text []byte) ([]byte, error) { return ed25519.Sign(stateKey(id), text), nil })
				}
			}
		}
	}()
}

// admit makes a node a member for those who sign.
func (c *testCluster) admit(t *testing.T, i int) {
	t.Helper()
	if err := decide(t, c.engine(c.leader()), Set(id(1_000_000+i), fmt.Sprintf("n%d", i), 1)); err != nil {
		t.Fatal(err)
	}
}

// A member changes a record and gives its state to the others, as if it led. They keep their own.
func TestAForgedStateIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		testForged(t, startSigning(t, 3, 16))
	})
}

// The same, and a new member has signed the state too: the lying one may have given it a false state.
func TestANewMemberDoesntProveAState(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startSigning(t, 2, 16)
		for i := range 2 {
			eventually(t, "both members agree", func() bool { return c.engine(i).Agrees("n0") && c.engine(i).Agrees("n1") })
		}
		c.admit(t, 2)
		testForged(t, c, "n2")
	})
}

// A limit that the README names: a node without a state can't know who has to sign one.
func TestANewNodeTakesAForgedState(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startSigning(t, 2, 16)
		liar, evil := c.node(0)
		n := c.join()
		catchUp(t, evil)
		evil.Expect(n.id)
		alone := func(text []byte) map[string][]byte {
			return map[string][]byte{liar.id: ed25519.Sign(stateKey(liar.id), text)}
		}
		if err := evil.Forge(n.id, n.address, []byte("r/n1"), make([]byte, 8), alone); err != nil {
			t.Errorf("a state in which n1 is no member: %v", err)
		}
	})
}

func testForged(t *testing.T, c *testCluster, helpers ...string) {
	write(t, c.engine(c.leader()), 1)
	at := (c.leader() + 1) % len(c.nodes)
	liar, evil := c.node(at)
	sign := func(text []byte) map[string][]byte {
		all := map[string][]byte{}
		for _, id := range append(helpers, liar.id) {
			all[id] = ed25519.Sign(stateKey(id), text)
		}
		return all
	}
	for i := range c.nodes {
		catchUp(t, c.engine(i))
	}
	for i := range c.nodes {
		if i == at {
			continue
		}
		n, e := c.node(i)
		if err := evil.Forge(n.id, n.address, []byte("r/x"), binary.BigEndian.AppendUint64(nil, 100), sign); err == nil {
			t.Fatalf("%s took a state that %v signed", n.id, append(helpers, liar.id))
		}
		if v := count(t, e); v != 1 {
			t.Errorf("%s reads %d, not 1", n.id, v)
		}
	}
	write(t, c.engine((at+1)%len(c.nodes)), 2)
}

// A node that was away for long, and a new one, get a state that most members have signed, and all that came after it.
func TestASignedStateIsTaken(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startSigning(t, 3, 16)
		next := 1
		more := func() { write(t, c.engine(c.leader()), next); next++ }
		more()
		c.crash(2)
		c.overrun(more)
		c.start(2)
		catchUp(t, c.engine(2))
		c.admit(t, 3) // the others take no other node
		added := c.add()
		for _, i := range []int{2, added} {
			if v := count(t, c.engine(i)); v != int64(next-1) {
				t.Errorf("node %d reads %d, not %d", i, v, next-1)
			}
		}
	})
}

// A new node gets a state that the members have signed because of it, and not all commands since the founding.
func TestANewNodeReplaysLittle(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startSigning(t, 3, 4096)
		const entries = 600                 // a state that is 256 entries old is new enough
		long := strings.Repeat("x", 12<<10) // so that the log has several files: of the newest one nothing can be taken off
		var writers sync.WaitGroup
		for n := range 8 {
			writers.Go(func() {
				for i := n; i < entries; i += 8 {
					err := untilDone(t.Context(), func(ctx context.Context) error {
						_, err := c.engine(c.leader()).ProposeAlone(ctx, Add(id(i), long, 1))
						return err
					})
					if err != nil {
						t.Error(err)
					}
				}
			})
		}
		writers.Wait()
		for next := 3; next < 7; next++ {
			c.admit(t, next) // the others take no other node
			term := c.engine(c.leader()).Status().Term
			added := c.add()
			if v := c.mustRead(t, added, long); v != entries {
				t.Errorf("it reads %d, not %d", v, entries)
			}
			first := c.engine(added).FirstEntry()
			if first >= entries/2 {
				return
			}
			if c.engine(added).Status().Term == term { // a leader that takes over meanwhile sends its whole log
				t.Fatalf("its log begins at entry %d", first)
			}
		}
		t.Error("no new node got the state")
	})
}

// erasing is a machine whose commands all erase something.
type erasing struct{ signing }

func (m erasing) Apply(tx engine.Tx, command []byte) (engine.Applied, error) {
	a, err := m.signing.Apply(tx, command)
	a.Erases = [][]byte{[]byte("nobody")}
	return a, err
}

// A front-end can delete an empty account every second. A large state takes longer than that until it is signed.
func TestErasuresDontKeepAStateFromBeingSigned(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1, erasing{}, func(cfg *engine.Config) { cfg.EraseEvery = 50 * time.Millisecond })
		c.admit(t, 0)
		e, n := c.engine(0), 0
		ctx, stop := context.WithCancel(within(t))
		var signer sync.WaitGroup
		defer signer.Wait()
		defer stop()
		signer.Go(func() {
			for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
				_ = e.SignState(func(text []byte) ([]byte, error) {
					for range 20 {
						n++
						_, _ = e.Propose(ctx, Add(id(n), "x", 1))
						<-tick
					}
					return ed25519.Sign(stateKey("n0"), text), nil
				})
			}
		})
		signed := errors.New("the state is signed")
		if err := e.Backup(ctx, 0, func(backup.About) (io.WriteCloser, error) { return nil, signed }); err != signed {
			t.Errorf("making a backup: %v", err)
		}
	})
}
