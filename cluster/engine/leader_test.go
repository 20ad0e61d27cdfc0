package engine_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/cluster/engine"
)

// picky is a Machine of one node. When the node has gone bad, it takes no command of the others, and may not even answer.
type picky struct {
	Machine
	node string
	bad  *atomic.Pointer[string]
	how  func() error
}

func (m picky) Check(c []byte, sender string, now int64) error {
	if bad := m.bad.Load(); sender != "" && bad != nil && *bad == m.node {
		return m.how()
	}
	return m.Machine.Check(c, sender, now)
}

// A leader says that it is well, and commits no command of the others. They replace it.
func TestALeaderThatServesNobodyIsReplaced(t *testing.T) {
	for name, how := range map[string]func(end <-chan struct{}) error{
		"it refuses":        func(<-chan struct{}) error { return errors.New("go away") },
		"it doesn't answer": func(end <-chan struct{}) error { <-end; return nil },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				var bad atomic.Pointer[string]
				end := make(chan struct{})
				c := startCluster(t, 3, nil, func(cfg *engine.Config) {
					cfg.Machine = picky{Machine{}, cfg.NodeID, &bad, func() error { return how(end) }}
					cfg.Heartbeat = 500 * time.Millisecond // so that it isn't replaced because the computer is busy
					cfg.StoreDeadline = 2 * time.Second    // a leader may take as long
				})
				defer close(end)
				at := c.leader()
				n, _ := c.node(at)
				bad.Store(&n.id)
				var clients sync.WaitGroup
				for i := range 3 {
					if i != at {
						clients.Go(func() {
							if err := decide(t, c.engine(i), Add(id(i), "x", 1)); err != nil {
								t.Error(err)
							}
						})
					}
				}
				clients.Wait()
			})
		})
	}
}

// A node that has led and served nobody can't win an election for a while. It still follows.
func TestANodeThatIsShunnedFollows(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3, Machine{}, steady)
		write(t, c.engine(c.leader()), 1)
		at := (c.leader() + 1) % 3
		n, e := c.node(at)
		for i := range 3 {
			if other, o := c.node(i); i != at {
				o.Shun(n.id, n.address)
				if e.AskVote(other.id, other.address, e.Status().Term+1) == nil {
					t.Errorf("%s lets it stand for election", other.id)
				}
			}
		}
		write(t, c.engine((at+1)%3), 2)
		if v := count(t, e); v != 2 {
			t.Errorf("it reads %d, not 2", v)
		}
		began, lead := time.Now(), c.leader()
		n, _ = c.node(lead)
		_, e = c.node((lead + 1) % 3)
		e.Shun(n.id, n.address) // the third node still follows it
		write(t, e, 3)
		if took := time.Since(began); took > 30*time.Second {
			t.Errorf("a node has no leader for %v", took)
		}
	})
}

func TestANodeThatIsBackGetsEntriesAtOnce(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *testCluster) {
		lead := c.leader()
		away := (lead + 1) % 3
		c.crash(away)
		write(t, c.engine(lead), 1)
		<-time.After(13 * time.Second) // Raft's own next try would come after 20
		began := time.Now()
		c.start(away)
		catchUp(t, c.engine(away))
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("it has caught up after %v", took)
		}
	})
}

// The node that is first in line has led before, and served nobody. Without it, there is no majority now.
func TestANodeThatIsShunnedIsElectedIfTheLeaderDies(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *testCluster) {
		lead := c.leader()
		first, second := min((lead+1)%3, (lead+2)%3), max((lead+1)%3, (lead+2)%3)
		n, _ := c.node(first)
		c.engine(second).Shun(n.id, n.address)
		<-time.After(3 * time.Second)
		began := time.Now()
		c.crash(lead)
		c.leader()
		if took := time.Since(began); took > time.Second {
			t.Errorf("there is a leader after %v", took)
		}
	})
}

// Raft's own election can end while a nomination is on its way. It then reaches the new leader, or a follower of it.
func TestALateNominationStartsNoElection(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *testCluster) {
		for ahead, who := range []string{"the leader", "a follower"} {
			lead := c.leader()
			write(t, c.engine((lead+1)%3), 1)
			term := c.engine(lead).Status().Term
			n, _ := c.node((lead + ahead) % 3)
			err := c.engine((lead+2)%3).Nominate(n.id, n.address)
			<-time.After(3 * time.Second)
			if now := c.engine(lead).Status().Term; err == nil || now != term {
				t.Errorf("%s was nominated: %v, and term %d became %d", who, err, term, now)
			}
		}
	})
}

// The third node still answers it, and the leader stays.
func TestAFollowerNoticesThatOnlyItsLeaderIsCutOff(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *testCluster) {
		lead := c.leader()
		a, _ := c.node(lead)
		b, _ := c.node((lead + 1) % 3)
		c.net.cut(a.address+b.address, b.address+a.address)
		for range 20 {
			<-time.After(time.Second / 2)
			for i := range 3 {
				if hears := c.engine((lead + i) % 3).HearsLeader(); hears != (i != 1) {
					t.Fatalf("node %d after the leader hears it: %v", i, hears)
				}
			}
		}
	})
}

// The outcome of a command that was sent to a silent leader is unknown. Only a node that has the next leader invites the retry.
func TestAFollowerSaysThatItsLeaderWasReplaced(t *testing.T) {
	for name, isReplaced := range map[string]bool{"the leader is cut off": true, "the follower is cut off": false} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, c *testCluster) {
				victim := c.leader()
				follower := (victim + 1) % 3
				if !isReplaced {
					victim = follower
				}
				c.cut(victim)
				command := Add(newID(), "x", 1)
				_, err := c.engine(follower).Propose(within(t), command)
				if !errors.Is(err, engine.ErrUnknown) || errors.Is(err, engine.ErrLeaderReplaced) != isReplaced {
					t.Fatalf("got %v", err)
				}
				if _, err := c.engine(follower).Propose(within(t), command); (err == nil) != isReplaced {
					t.Errorf("the retry got %v", err)
				}
			})
		})
	}
}
