//go:build e2e

package faults

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// agentCallers send each code to two agents at once, and repeat a request without an answer at the other agent.
type agentCallers struct {
	t              *testing.T
	sockets        [2]rig.AgentSocket
	codes, repeats atomic.Int64
}

func (c *agentCallers) verifyUntilAnswered(agent int, a rig.Attempt) wire.Answer {
	for end := time.Now().Add(rig.Patience); ; agent++ {
		answer, err := c.sockets[agent%2].Verify(a)
		if err == nil {
			return answer
		}
		if c.repeats.Add(1); time.Now().After(end) {
			c.t.Errorf("no answer: %v", err)
			return answer
		}
	}
}

func (c *agentCallers) raceWithCode(account, code string) {
	var callers sync.WaitGroup
	var accepted atomic.Int64
	for agent := range c.sockets {
		callers.Go(func() {
			attempt := rig.Attempt{Account: account, Code: code, IdempotencyKey: rand.Text()}
			first, again := c.verifyUntilAnswered(agent, attempt), c.verifyUntilAnswered(agent+1, attempt)
			if first.Outcome == wire.Accepted {
				accepted.Add(1)
			}
			if again.Outcome != first.Outcome || first.Outcome == wire.Accepted && (again.Entry != first.Entry || !again.Replayed) {
				c.t.Errorf("the answer %+v is repeated as %+v", first, again)
			}
		})
	}
	callers.Wait()
	if c.codes.Add(1); accepted.Load() != 1 {
		c.t.Errorf("a right code was accepted %d times", accepted.Load())
	}
}

func (c *agentCallers) awaitMoreCodes() {
	want := c.codes.Load() + 64
	rig.Eventually(c.t, func(context.Context) error {
		if got := c.codes.Load(); got < want {
			return fmt.Errorf("%d of %d codes", got, want)
		}
		return nil
	})
}

func TestAgentsAcceptACodeOnceWhenTheLeaderAndAnAgentDie(t *testing.T) {
	x := rig.Power(t).Tenant(t)
	c := &agentCallers{t: t, sockets: [2]rig.AgentSocket{rig.NewAgentSocket(t), rig.NewAgentSocket(t)}}
	victim := x.StartAgent(c.sockets[0], "renew = false")
	x.StartAgent(c.sockets[1], "renew = false")
	const seed = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"
	codes := strings.Fields(rig.Shell(t, ".", "oathtool --hotp -b -d 8 -w 2000 "+seed))
	var people []rig.Person
	for range 32 {
		p := x.Person()
		p.Add(0, wire.NewCredential{Authenticator: &wire.Authenticator{URI: secret("otpauth://hotp/a?counter=0&digits=8&secret=" + seed)}})
		people = append(people, p)
	}
	var pairs sync.WaitGroup
	var isOver atomic.Bool
	defer pairs.Wait()
	defer isOver.Store(true)
	for _, p := range people {
		pairs.Go(func() {
			for i := 0; i < len(codes) && !isOver.Load(); i++ {
				c.raceWithCode(p.Account, codes[i])
			}
		})
	}
	c.awaitMoreCodes()
	x.Rack.KillLeader(t)
	c.awaitMoreCodes()
	t.Logf("after the leader's death: %d codes, and callers have repeated %d requests", c.codes.Load(), c.repeats.Load())
	victim.Kill()
	x.StartAgent(c.sockets[0], "renew = false")
	c.awaitMoreCodes()
	t.Logf("after the agent's death: %d codes, and callers have repeated %d requests", c.codes.Load(), c.repeats.Load())
}

func TestAgentContinuesNoticesOnAnotherNode(t *testing.T) {
	x, socket := rig.Power(t).Tenant(t), rig.NewAgentSocket(t)
	alice := x.Person()
	alice.Device()
	x.StartAgent(socket, "")
	stream, err := socket.Client().Get("http://agent/v1/notices")
	rig.Check(t, err)
	defer stream.Body.Close()
	lines := bufio.NewScanner(stream.Body)
	awaitLine := func(part string) {
		for !strings.Contains(lines.Text(), part) {
			if !lines.Scan() {
				t.Fatalf("the stream ends without %q: %v", part, lines.Err())
			}
		}
	}
	awaitLine("id: ")
	rig.Check(t, x.Rack.Chassis[0].Kill())
	signIn, err := x.Client(t).BeginSignIn(rig.Deadline(t, rig.Patience), alice.Account, wire.NewSignIn{})
	rig.Check(t, err)
	awaitLine("event: sign_in.begun")
	awaitLine(rig.ListedID(signIn))
}
