package engine_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/engine"
)

// The promise: from handoverTime after a fault has begun, a sign-in takes at most signInLimit. It has up to three commands.
const (
	handoverTime     = 15 * time.Second
	signInLimit      = 5 * time.Second
	commandsOfSignIn = 3
)

// nodeParts are the parts of a node that a test can slow down.
type nodeParts struct {
	syncTime atomic.Int64
	fitness  atomic.Pointer[engine.Fitness]
}

func (p *nodeParts) slowDownDisk(sync time.Duration) { p.syncTime.Store(int64(sync)) }

func (p *nodeParts) setModule(command, check time.Duration) {
	p.fitness.Store(&engine.Fitness{Module: engine.Latency{Usual: command, Worst: check}})
}

func (p *nodeParts) blockWebhook() {
	p.fitness.Store(&engine.Fitness{Blocked: []engine.BlockedWebhook{{Name: "acme/gateway", HasBacklog: true}}})
}

func (p *nodeParts) reachWebhook() { p.fitness.Store(&engine.Fitness{Open: []string{"acme/gateway"}}) }

// slowDisk needs one sync for entries, and two for the term or the vote, as raft-wal does.
type slowDisk struct {
	engine.LogStore
	parts *nodeParts
}

func (d slowDisk) sync(times int64) { <-time.After(time.Duration(times * d.parts.syncTime.Load())) }

func (d slowDisk) StoreLogs(l []*raft.Log) error { d.sync(1); return d.LogStore.StoreLogs(l) }
func (d slowDisk) Set(key, value []byte) error   { d.sync(2); return d.LogStore.Set(key, value) }

func (d slowDisk) SetUint64(key []byte, value uint64) error {
	d.sync(2)
	return d.LogStore.SetUint64(key, value)
}

// slowCluster has the default times, and a user who signs in each second.
type slowCluster struct {
	*testCluster
	parts    []*nodeParts
	commands atomic.Int64
}

func inSlowCluster(t *testing.T, nodes int, test func(*testing.T, *slowCluster)) {
	inBubble(t, func(t *testing.T) {
		c, byID := &slowCluster{}, map[string]*nodeParts{}
		for i := range nodes {
			c.parts = append(c.parts, &nodeParts{})
			c.parts[i].setModule(time.Millisecond, 20*time.Millisecond)
			byID[fmt.Sprint("n", i)] = c.parts[i]
		}

		engine.SetTestStore(func(id string, s engine.LogStore) engine.LogStore { return slowDisk{s, byID[id]} })
		defer engine.SetTestStore(nil)
		c.testCluster = startCluster(t, nodes, Machine{}, func(cfg *engine.Config) {
			cfg.Heartbeat, cfg.StoreDeadline = 0, 0
			parts := byID[cfg.NodeID]
			cfg.Fitness = func() engine.Fitness { return *parts.fitness.Load() }
		})

		c.signInFor(t, 3*time.Second)
		test(t, c)
		c.forEach(func(p *nodeParts) { p.slowDownDisk(0) })
		<-time.After(10 * time.Second) // for the writes that are under way
	})
}

func (c *slowCluster) forEach(change func(*nodeParts)) {
	for _, p := range c.parts {
		change(p)
	}
}

// signInFor begins a sign-in each second, at each node in turn. It returns how many of them failed or took too long.
func (c *slowCluster) signInFor(t *testing.T, duration time.Duration) int64 {
	var failures atomic.Int64
	var users sync.WaitGroup
	for second := range int(duration.Seconds()) {
		users.Go(func() {
			if !c.signIn(t.Context(), second%len(c.parts)) {
				failures.Add(1)
			}
		})
		<-time.After(time.Second)
	}
	users.Wait()
	return failures.Load()
}

// signIn asks the next node if one knows no leader, as clients do.
func (c *slowCluster) signIn(ctx context.Context, node int) bool {
	ctx, cancel := context.WithTimeout(ctx, signInLimit)
	defer cancel()

	for done := 0; done < commandsOfSignIn; {
		_, err := c.engine(node).Propose(ctx, Add(id(int(c.commands.Add(1))), "x", 1))
		switch {
		case err == nil:
			done++
		case ctx.Err() != nil:
			return false
		default:
			node = (node + 1) % len(c.parts)
			<-time.After(100 * time.Millisecond)
		}
	}
	return true
}

func (c *slowCluster) readTerm() (term uint64) {
	for i := range c.parts {
		term = max(term, c.engine(i).Status().Term)
	}
	return term
}

// countElections returns how many terms began while users signed in.
func (c *slowCluster) countElections(t *testing.T, duration time.Duration) uint64 {
	before := c.readTerm()
	c.signInFor(t, duration)
	return c.readTerm() - before
}

func TestSlowLeaderHandsOver(t *testing.T) {
	for name, slowDown := range map[string]func(leader *nodeParts, c *slowCluster){
		"disk of 0.5 s":   func(p *nodeParts, _ *slowCluster) { p.slowDownDisk(500 * time.Millisecond) },
		"disk of 2 s":     func(p *nodeParts, _ *slowCluster) { p.slowDownDisk(2 * time.Second) },
		"disk of 2.9 s":   func(p *nodeParts, _ *slowCluster) { p.slowDownDisk(2900 * time.Millisecond) },
		"module of 0.3 s": func(p *nodeParts, _ *slowCluster) { p.setModule(300*time.Millisecond, time.Second) },
		"blocked webhook": func(p *nodeParts, c *slowCluster) {
			c.forEach((*nodeParts).reachWebhook)
			p.blockWebhook()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inSlowCluster(t, 3, func(t *testing.T, c *slowCluster) {
				slow, term := c.leader(), c.readTerm()
				slowDown(c.parts[slow], c)
				go c.signInFor(t, handoverTime)
				<-time.After(handoverTime)

				if c.leader() == slow {
					t.Fatalf("it still leads after %v", handoverTime)
				}
				if failures := c.signInFor(t, 20*time.Second); failures > 0 {
					t.Errorf("%d of 20 sign-ins have failed", failures)
				}
				if elections := c.readTerm() - term; elections != 1 {
					t.Errorf("%d elections, want 1", elections)
				}
			})
		})
	}
}

func TestLeaderStaysUnlessAnotherIsClearlyBetter(t *testing.T) {
	for name, slowDown := range map[string]func(leader *nodeParts, c *slowCluster){
		"all disks are slow": func(_ *nodeParts, c *slowCluster) {
			c.forEach(func(p *nodeParts) { p.slowDownDisk(2 * time.Second) })
		},
		"its disk is a little slower": func(leader *nodeParts, c *slowCluster) {
			c.forEach(func(p *nodeParts) { p.slowDownDisk(200 * time.Millisecond) })
			leader.slowDownDisk(400 * time.Millisecond)
		},
		"the followers' disks are slow": func(leader *nodeParts, c *slowCluster) {
			c.forEach(func(p *nodeParts) { p.slowDownDisk(time.Second) })
			leader.slowDownDisk(0)
		},
		"all modules are slow": func(_ *nodeParts, c *slowCluster) {
			c.forEach(func(p *nodeParts) { p.setModule(time.Second, time.Second) })
		},
		"its chip is busy, and swaps slowly like the others": func(leader *nodeParts, c *slowCluster) {
			c.forEach(func(p *nodeParts) { p.setModule(4*time.Millisecond, 400*time.Millisecond) })
			leader.setModule(550*time.Millisecond, 550*time.Millisecond)
		},
		"nobody reaches the webhook": func(_ *nodeParts, c *slowCluster) { c.forEach((*nodeParts).blockWebhook) },
		"the faster disks have slow modules": func(leader *nodeParts, c *slowCluster) {
			c.forEach(func(p *nodeParts) { p.setModule(3*time.Second, 3*time.Second) })
			leader.setModule(time.Millisecond, 20*time.Millisecond)
			leader.slowDownDisk(300 * time.Millisecond)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inSlowCluster(t, 3, func(t *testing.T, c *slowCluster) {
				slowDown(c.parts[c.leader()], c)
				if elections := c.countElections(t, 30*time.Second); elections > 0 {
					t.Errorf("%d elections", elections)
				}
			})
		})
	}
}

func TestSlowLeaderHandsOverOnceInFiveMinutes(t *testing.T) {
	inSlowCluster(t, 3, func(t *testing.T, c *slowCluster) {
		slow := c.leader()
		c.parts[slow].setModule(time.Second, time.Second)
		eventually(t, "it hands over", func() bool { return c.leader() != slow })
		handedOver := time.Now()

		for c.leader() != slow { // as a fault that follows the lead would do
			c.forEach(func(p *nodeParts) { p.setModule(2*time.Second, 2*time.Second) })
			c.parts[slow].setModule(time.Second, time.Second)
			_ = c.engine(c.leader()).TransferLeadershipToReadyVoter(t.Context())
			c.forEach(func(p *nodeParts) { p.setModule(time.Millisecond, 20*time.Millisecond) })
			c.parts[slow].setModule(time.Second, time.Second)
			<-time.After(time.Second)
		}
		<-time.After(time.Until(handedOver.Add(5*time.Minute - 2*time.Second)))
		if c.leader() != slow {
			t.Fatal("it has handed over twice in five minutes")
		}

		<-time.After(5 * time.Second)
		if c.leader() == slow {
			t.Error("it still leads after five minutes")
		}
	})
}

// An election needs the vote of the slow disk if the leader is gone.
func TestSlowVoterStillElectsALeader(t *testing.T) {
	for _, sync := range []time.Duration{300 * time.Millisecond, 600 * time.Millisecond, time.Second, 2 * time.Second} {
		for state, signInsBefore := range map[string]time.Duration{"measured": 5 * time.Second, "unmeasured": 0} {
			t.Run(fmt.Sprint(sync, " ", state), func(t *testing.T) {
				inSlowCluster(t, 3, func(t *testing.T, c *slowCluster) {
					dead := c.leader()
					slow, fast := (dead+1)%3, (dead+2)%3
					c.parts[slow].slowDownDisk(sync)
					c.signInFor(t, signInsBefore)
					c.crash(dead)

					began, limit := time.Now(), 5*time.Second+12*sync
					if signInsBefore == 0 { // the first terms are lost, until their writes have measured the disk
						limit = 3 * time.Minute
					}
					for {
						_, err := c.engine(fast).Propose(t.Context(), Add(id(int(c.commands.Add(1))), "x", 1))
						if took := time.Since(began); took > limit {
							t.Fatalf("nothing is committed within %v: %v", limit, err)
						} else if err == nil {
							t.Logf("a command is committed after %v", took)
							return
						}
						<-time.After(100 * time.Millisecond)
					}
				})
			})
		}
	}
}

// One voter that only claims to be fast must not get every handover.
func TestSlowLeaderChoosesAmongTheFasterVotersAtRandom(t *testing.T) {
	chosen := map[int]bool{}
	for tries := 0; len(chosen) < 2 && tries < 30; tries++ {
		inSlowCluster(t, 4, func(t *testing.T, c *slowCluster) {
			slow := c.leader()
			c.parts[slow].setModule(time.Second, time.Second)
			c.parts[(slow+1)%4].setModule(time.Second, time.Second)
			c.parts[(slow+2)%4].setModule(time.Nanosecond, time.Nanosecond)

			eventually(t, "it hands over", func() bool { return c.leader() != slow })
			chosen[(c.leader()+4-slow)%4] = true
		})
	}

	if len(chosen) != 2 || chosen[1] {
		t.Errorf("it has chosen the voters %v after it, want 2 and 3", chosen)
	}
}

func TestStatusHasAPeersDiskTimeUntilTheFaultEnds(t *testing.T) {
	inSlowCluster(t, 3, func(t *testing.T, c *slowCluster) {
		leader := c.leader()
		follower := (leader + 1) % 3
		readDisk := func() engine.Latency { return c.engine(leader).Status().Members[follower].Fitness.Disk }

		c.parts[follower].slowDownDisk(400 * time.Millisecond)
		c.signInFor(t, 5*time.Second)
		if disk := readDisk(); disk.Usual != 400*time.Millisecond || !disk.IsSlow() {
			t.Errorf("during the fault: %+v", disk)
		}

		c.parts[follower].slowDownDisk(0)
		c.signInFor(t, 3*time.Second)
		if disk := readDisk(); disk.IsSlow() {
			t.Errorf("after the fault: %+v", disk)
		}
	})
}
