package engine_test

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm/otp"
)

// faultSecondsVariable says how long each fault lasts, in virtual time. If it is set, each fault hits the leader and also a follower.
const faultSecondsVariable = "STRONGROOM_FAULT_SECONDS"

// The timeouts of the Go client.
const (
	callTimeout    = 10 * time.Second
	attemptTimeout = 3 * time.Second
)

// recoveryTime is how long after a fault a node may still fail: a connection that it has begun to open times out in 5 seconds.
const recoveryTime = 6 * time.Second

// The network of one node fails in part. Each right code is accepted before a client gives up, none works twice, the leader doesn't
// change again and again, and afterwards each node answers at once.
func TestPeopleSignInThoughANodeHasABadNetwork(t *testing.T) {
	lasts := time.Duration(fromEnvironment(t, faultSecondsVariable, 10)) * time.Second // a leader may serve nobody for 8
	keepFilesInMemory(t)
	roles := []string{"a follower", "the leader"}
	for i, fault := range networkFaults {
		victims := roles
		if os.Getenv(faultSecondsVariable) == "" {
			victims = []string{roles[i%2]}
		}
		for _, role := range victims {
			t.Run(role+" "+fault.name, func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					s := startSchedule(t, uint64(fromEnvironment(t, seedVariable, 1)))
					s.signInDuringFault(fault, role == "the leader", lasts)
				})
			})
		}
	}
}

func (s *schedule) signInDuringFault(fault networkFault, hitsLeader bool, lasts time.Duration) {
	clients := s.enrolClients()
	victim, maxElections := s.leader(), uint64(2)
	term := s.engine(victim).Status().Term
	if !hitsLeader {
		victim, maxElections = (victim+1)%nodes, 0
	}

	s.breakNetwork(fault, victim, lasts)
	longest := signInFor(clients, lasts)
	if longest >= callTimeout {
		s.t.Errorf("a client has waited %v", longest)
	}

	s.net.heal()
	signInFor(clients, recoveryTime)
	for _, c := range clients {
		if outcome, err := c.ask(c.firstNode, c.nextKey()); outcome != account.Accepted {
			s.t.Errorf("node %d hasn't recovered: %v, %v", c.firstNode, outcome, err)
		}
	}
	elections := s.engine(s.leader()).Status().Term - term
	if elections > maxElections {
		s.t.Errorf("there were %d elections, and %d are enough", elections, maxElections)
	}
	s.t.Logf("%s: longest wait %.1f s, elections %d", s.t.Name(), longest.Seconds(), elections)
	s.stopAndCompare()
}

// retryingClient sends a code to one node after the other, with one Idempotency-Key. Unlike the Go client, it begins with the same node
// each time, even if that has just failed.
type retryingClient struct {
	user
	firstNode int
	step      otp.Step // of the present code
}

// enrolClients returns a client for each node.
func (s *schedule) enrolClients() (clients []*retryingClient) {
	for i := range nodes {
		c := &retryingClient{user: user{schedule: s, name: fmt.Sprintf("user-%d", i)}, firstNode: i, step: -1}
		c.enrol()
		clients = append(clients, c)
	}
	return clients
}

// signInFor has all clients use one code after the other, and returns the longest wait.
func signInFor(clients []*retryingClient, lasts time.Duration) (longest time.Duration) {
	var mu sync.Mutex // guards longest
	var running sync.WaitGroup
	end := time.Now().Add(lasts)
	for _, c := range clients {
		running.Go(func() {
			for time.Now().Before(end) && !c.t.Failed() {
				waited := c.useNextCode()
				mu.Lock()
				longest = max(longest, waited)
				mu.Unlock()
				time.Sleep(time.Second)
			}
		})
	}
	running.Wait()
	return longest
}

// useNextCode returns how long it took until the code was accepted. Then it tries the code again, as an onlooker would.
func (c *retryingClient) useNextCode() (waited time.Duration) {
	began, key := time.Now(), c.nextKey()
	at := c.firstNode
	outcome, err := c.ask(at, key)
	for err != nil && time.Since(began) < patience {
		time.Sleep(20 * time.Millisecond)
		at = (at + 1) % nodes
		outcome, err = c.ask(at, key)
	}
	waited = time.Since(began)
	if outcome != account.Accepted {
		c.t.Errorf("%s: code %d was right, and is answered %v, %v", c.name, c.step, outcome, err)
	}
	if outcome, _ := c.ask((at+1)%nodes, ""); outcome == account.Accepted {
		c.t.Errorf("%s: code %d works twice", c.name, c.step)
	}
	return waited
}

// nextKey goes on to the next code, and returns an Idempotency-Key for it.
func (c *retryingClient) nextKey() string {
	c.step++
	return fmt.Sprint("code-", c.step)
}

// ask sends the present code to one node.
func (c *retryingClient) ask(at int, idempotencyKey string) (account.Outcome, error) {
	ctx, cancel := context.WithTimeout(context.Background(), attemptTimeout)
	defer cancel()
	return c.verify(ctx, at, idempotencyKey, c.codeAt(c.step))
}
