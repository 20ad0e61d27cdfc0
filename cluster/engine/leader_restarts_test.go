package engine_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"strongroom.internal/tests/long"
)

// leaderLimit is the promise: whenever a healthy majority has run for this long, one of its nodes leads.
const leaderLimit = 5 * time.Second

// shutDown stops a node as SIGTERM does.
func (c *slowCluster) shutDown(t *testing.T, i int) {
	n, e := c.node(i)
	c.set(n, nil)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := e.Close(ctx); err != nil {
		t.Fatalf("stopping node %d: %v", i, err)
	}
}

// findLeader returns the node that leads in the newest term, or -1.
func (c *slowCluster) findLeader() int {
	for i := range c.parts {
		if status := c.engine(i).Status(); status.State == "leader" && status.Term == c.readTerm() {
			return i
		}
	}
	return -1
}

func TestSlowNodeHandsOverAgainAfterARestartBetweenTwoPings(t *testing.T) {
	inSlowCluster(t, 3, func(t *testing.T, c *slowCluster) {
		slow := c.leader()
		c.parts[slow].setModule(400*time.Millisecond, time.Second)
		c.signInFor(t, handoverTime)

		for range 12 { // the slow node wins only some elections
			victim := c.leader()
			c.crash(victim)
			c.start(victim)

			<-time.After(leaderLimit)
			if leader := c.findLeader(); leader < 0 || leader == slow {
				t.Fatalf("node %d is slow, and %d leads", slow, leader)
			}
			c.signInFor(t, 5*time.Second)
		}
	})
}

func TestReturningNodeDoesNotStandAgainstACandidateWithALongerLog(t *testing.T) {
	// After this long, the healthy node is a candidate, and still waits for the vote of the slow one.
	for away := 3600 * time.Millisecond; away <= 4200*time.Millisecond; away += 100 * time.Millisecond {
		inSlowCluster(t, 3, func(t *testing.T, c *slowCluster) {
			const slow = 0
			c.parts[slow].slowDownDisk(500 * time.Millisecond)
			c.signInFor(t, handoverTime)

			victim := c.leader()
			c.shutDown(t, victim)
			<-time.After(away)
			c.start(victim)

			<-time.After(3500 * time.Millisecond)
			if leader := c.findLeader(); leader < 0 || leader == slow {
				t.Errorf("node %d was away for %v, and now %d leads", victim, away, leader)
			}
		})
	}
}

func TestHealthyMajorityHasAHealthyLeaderBesideASlowPart(t *testing.T) {
	slowParts := []func(*nodeParts){
		func(p *nodeParts) { p.setModule(400*time.Millisecond, time.Second) },
		func(p *nodeParts) { p.setModule(1500*time.Millisecond, 3*time.Second) },
		func(p *nodeParts) { p.slowDownDisk(500 * time.Millisecond) },
		func(p *nodeParts) { p.slowDownDisk(2 * time.Second) },
	}

	for seed := range long.Times(8, 400) {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			inSlowCluster(t, 3, func(t *testing.T, c *slowCluster) {
				random := rand.New(rand.NewPCG(uint64(seed), 1))
				slow := random.IntN(3)
				slowParts[seed%len(slowParts)](c.parts[slow])
				c.signInFor(t, handoverTime)

				for range 4 {
					victim, isKilled := c.leader(), random.IntN(2) == 0
					if random.IntN(4) == 0 {
						victim = 3 - victim - slow // the healthy follower
					}
					if isKilled {
						c.crash(victim)
					} else {
						c.shutDown(t, victim)
					}
					away := time.Duration(random.IntN(6000)) * time.Millisecond
					<-time.After(away)
					c.start(victim)

					<-time.After(leaderLimit)
					if leader := c.findLeader(); leader < 0 || leader == slow {
						t.Fatalf("node %d is slow. Node %d (killed: %t) was away for %v, and now %d leads",
							slow, victim, isKilled, away, leader)
					}
					c.signInFor(t, 5*time.Second)
				}
			})
		})
	}
}
