package engine_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"strongroom.internal/cluster/engine"
)

// pausing is a Machine that holds one command up. A leader checks a command after it has seen that it leads, and before Raft
// gets the command.
type pausing struct {
	Machine
	command []byte
	resume  chan struct{}
}

func (m pausing) Check(c []byte, sender string, now int64) error {
	if bytes.Equal(c, m.command) {
		<-m.resume
	}
	return m.Machine.Check(c, sender, now)
}

// A leader sleeps through an election with a command in its hands. The first thing that it hears is a heartbeat of the next
// leader. It must not append the command under that leader's term (hashicorp/raft issue 695).
func TestAPausedLeaderAppliesNothingThatWasNotCommitted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		late := pausing{command: Add(newID(), "x", 100), resume: make(chan struct{})}
		c := startCluster(t, 3, Machine{}, func(cfg *engine.Config) {
			if steady(cfg); cfg.NodeID == "n0" {
				cfg.Machine = late
				cfg.Heartbeat *= 20 // its lease outlasts the election, as with a clock that stands still
			}
		})
		paused, e := c.node(0)
		write(t, e, 1)
		for i := range 3 {
			catchUp(t, c.engine(i))
		}
		go e.Propose(t.Context(), late.command)
		synctest.Wait()

		c.cut(0)
		successor := c.engine(c.leader())
		write(t, successor, 2)
		c.net.heal()
		for _, other := range c.nodes[1:] { // no answer tells the paused node of the new term
			c.net.cut(paused.address + other.address)
		}
		if err := successor.Heartbeat(paused.id, paused.address); err != nil {
			t.Fatal(err)
		}
		close(late.resume)
		synctest.Wait()

		c.net.heal()
		write(t, successor, 3)
		eventually(t, "all nodes have applied the same entries", func() bool {
			return e.Status().Applied == successor.Status().Applied
		})
		_, want, _ := successor.StateHash()
		if _, got, err := e.StateHash(); err != nil || !bytes.Equal(got, want) {
			t.Errorf("the paused leader has another state: x is %d there, and %d on the leader (%v)",
				reads(t, e, "x"), reads(t, successor, "x"), err)
		}
	})
}

// Raft's main loop waits for the disk. If heartbeats waited too, the leader would lose its lease during each slow write, and a
// cluster that needs this follower would commit nothing.
func TestFollowersWithSlowDisksKeepTheirLeader(t *testing.T) {
	for name, down := range map[string]bool{"both are slow": false, "one is slow and one is down": true} {
		t.Run(name, func(t *testing.T) {
			diskOf := faultyDisks(t)
			inVirtualTime(t, func(t *testing.T, c *testCluster) {
				lead := c.leader()
				e, follower := c.engine(lead), c.engine((lead+1)%3)
				term := e.Status().Term
				for _, n := range []*testNode{c.nodes[(lead+1)%3], c.nodes[(lead+2)%3]} {
					diskOf(n.id).fail(func(write func() error) error {
						<-time.After(5 * time.Second / 2)
						if !follower.HearsLeader() {
							t.Error("a follower misses its leader while it writes")
						}
						return write()
					})
				}
				if down {
					c.crash((lead + 2) % 3)
				}
				for n := range 3 {
					if _, err := e.Propose(within(t), Add(id(n), "x", 1)); err != nil {
						t.Fatal(err)
					}
				}
				if now := e.Status(); now.Term != term || now.State != "leader" {
					t.Errorf("the leader of term %d is a %s in term %d", term, now.State, now.Term)
				}
			})
		})
	}
}
