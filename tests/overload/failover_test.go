//go:build e2e

package overload

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/rig"
)

// listFloods returns a flood of all nodes for each class of work that clients and strangers can cause.
func (s *site) listFloods() map[string]flood {
	frontend := s.newClient(s.issueKey("noisy"), s.Chassis)
	return map[string]flood{
		"sign-in":            sendWrongCodes(frontend, 40, 1_000_000),
		"guess":              sendWrongCodes(frontend, 40, 50),
		"change":             enrolInLoops(frontend, 128),
		"link":               sendVetoes(frontend, 60),
		"client-handshake":   openConnections(s.Chassis, (*firmwaresim.Chassis).APIAddr),
		"stranger-handshake": openConnections(s.Chassis, (*firmwaresim.Chassis).ClusterAddr),
	}
}

// awaitRefusals waits until some node's metrics show that it has refused a class of work.
func (s *site) awaitRefusals(t *testing.T, class string) {
	t.Helper()
	rig.Eventually(t, func(ctx context.Context) error {
		for _, c := range s.Chassis {
			page, _ := rig.Get(ctx, "http://"+c.MetricsAddr()+"/metrics") // the next look tries again
			for line := range strings.Lines(page) {
				if strings.Contains(line, `work="`+class+`"} `) && !strings.HasSuffix(line, " 0\n") {
					return nil
				}
			}
		}
		return fmt.Errorf("no node has refused work of the class %s", class)
	})
}

// signIn has a user of another front-end type their code until it is accepted, as they would after "busy".
func (s *site) signIn(t *testing.T, u *user) {
	t.Helper()
	frontend, key := s.tenant.Client(t), rand.Text()
	rig.Eventually(t, func(ctx context.Context) error {
		proof := wire.Verification{Code: wire.NewSecret(u.readCode())}
		answer, err := frontend.Verify(client.WithIdempotencyKey(ctx, key), u.name, proof)
		if err == nil && answer.Outcome != wire.Accepted {
			t.Fatalf("a right code is %s", answer.Outcome)
		}
		return err
	})
	u.counter++
}

func TestLeaderIsReplacedDuringEachKindOfFlood(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	alice := s.enrolUsers("user", 1, nil)[0]

	for class, f := range s.listFloods() {
		t.Run(class, func(t *testing.T) {
			s.setSpeed(swtpm.Speed{})
			s.Heal(t)
			s.setSpeed(rig.FindSpeed(t, "Nuvoton"))
			defer f.start(t.Context())()
			s.awaitRefusals(t, class)

			s.KillLeader(t)
			s.signIn(t, alice)
		})
	}
}

func TestNodeJoinsDuringFloods(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	alice, replaced := s.enrolUsers("user", 1, nil)[0], s.Chassis[2]
	floods := s.listFloods()
	rig.Check(t, replaced.PowerOff())
	s.setSpeed(rig.FindSpeed(t, "Infineon"))
	for _, class := range []string{"sign-in", "client-handshake", "stranger-handshake"} {
		defer floods[class].start(t.Context())()
	}
	s.awaitRefusals(t, "sign-in")

	ctx := rig.Deadline(t, 5*rig.Patience)
	rig.Check(t, s.Replace(ctx, replaced))
	rig.Check(t, s.Join(ctx, replaced))
	rig.Check(t, replaced.PowerOn(ctx))
	rig.Check(t, s.AwaitVoters(ctx))
	s.signIn(t, alice)
}
