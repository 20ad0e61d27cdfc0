//go:build e2e

package overload

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/rig"
)

const relyingParty, origin = "example.com", "https://example.com"

// passkeyUser signs in as a portal does it, with a receipt.
type passkeyUser struct {
	account string
	key     *passkeytest.Key
}

// enrolPasskeyUser needs a tenant that has the relying party.
func (s *site) enrolPasskeyUser() passkeyUser {
	p := s.tenant.Person()
	u := passkeyUser{p.Account, passkeytest.New(passkeytest.ES256, rand.Text())}
	passkeys := &client.Passkeys{Client: p.At(0)}
	_, attempt, err := passkeys.Begin(p.Context(), u.account, wire.NewSignIn{Purpose: wire.PurposeChange})
	rig.Check(s.t, err)

	made := u.key.Create(relyingParty, origin, attempt.Challenge).JSON()
	p.Add(0, wire.NewCredential{Passkey: &wire.NewPasskey{SignIn: attempt.SignIn, Response: made}})
	return u
}

func (u passkeyUser) signIn(passkeys *client.Passkeys) (took time.Duration, _ error) {
	ctx, began := context.Background(), time.Now()
	_, attempt, err := passkeys.Begin(ctx, u.account, wire.NewSignIn{Purpose: wire.PurposeBrowser})
	if err != nil {
		return 0, err
	}

	proof := wire.Verification{Passkey: u.key.Get(relyingParty, origin, attempt.Challenge).JSON(), Receipt: true}
	answer, err := passkeys.Verify(ctx, attempt, proof)
	if err == nil && (answer.Outcome != wire.Accepted || answer.Receipt == "") {
		err = fmt.Errorf("a passkey gets %+v", answer)
	}
	return time.Since(began), err
}

// passkeyBench is a site whose first node gets codes from an agent.
type passkeyBench struct {
	*site
	agent                    *path
	users                    []passkeyUser
	atBusyNode, atAnotherOne *client.Passkeys
}

// BenchmarkPasskeys prints a table. "Whole sign-ins" in tests/bench/README.md describes it.
func BenchmarkPasskeys(b *testing.B) {
	for _, version := range []struct{ name, program string }{{"before", rig.BinaryToCompareWith(b)}, {"now", rig.Binary(b)}} {
		b.Run(version.name, func(b *testing.B) {
			rig.UseBinary(b, version.program)
			p := newPasskeyBench(b)

			fmt.Printf("\nCodes at one node beside one passkey a second, %s\n  %-9s %12s %11s %18s %18s %8s\n", version.name,
				"chip", "idle passkey", "codes alone", "passkeys there", "at another node", "longest")
			for _, chip := range []string{"Intel", "Nuvoton", "Infineon"} {
				p.measureChip(rig.FindSpeed(b, chip))
			}
		})
	}
}

func newPasskeyBench(b *testing.B) *passkeyBench {
	p := &passkeyBench{site: newSite(b)}
	p.tenant.Policy(func(policy *wire.Policy) { policy.PasskeyRPID, policy.PasskeyOrigins = relyingParty, []string{origin} })
	p.agent = p.startAgent("agent", p.Chassis[:1])
	p.agent.addUsers(p.enrolUsers("agent", 50, nil))
	for range measuredTime / time.Second {
		p.users = append(p.users, p.enrolPasskeyUser())
	}

	connect := func(nodes []*firmwaresim.Chassis) *client.Passkeys {
		passkeys := &client.Passkeys{Client: p.newClient(p.tenant.Frontend, nodes)}
		_, err := p.users[0].signIn(passkeys)
		rig.Check(b, err)
		return passkeys
	}
	p.atBusyNode, p.atAnotherOne = connect(p.Chassis[:1]), connect(p.Chassis[1:2])
	return p
}

func (p *passkeyBench) measureChip(speed swtpm.Speed) {
	p.setUsualTiming(speed)
	var idle []time.Duration
	for _, u := range p.users[:7] {
		took, err := u.signIn(p.atBusyNode)
		rig.Check(p.t, err)
		idle = append(idle, took)
	}
	slices.Sort(idle)

	alone, _ := p.measureCodes(nil)
	there, longestThere := p.measureCodes(p.atBusyNode)
	elsewhere, longestElsewhere := p.measureCodes(p.atAnotherOne)
	fmt.Printf("  %-9s %12v %11.1f %12.1f %5.2f %12.1f %5.2f %8v\n", speed.Chip, idle[len(idle)/2].Round(time.Millisecond), alone,
		there, there/alone, elsewhere, elsewhere/alone, max(longestThere, longestElsewhere).Round(10*time.Millisecond))
}

// measureCodes returns the rate of four users who type codes without a pause. Unless passkeys is nil, it gets one sign-in
// a second meanwhile.
func (p *passkeyBench) measureCodes(passkeys *client.Passkeys) (perSecond float64, longestPasskey time.Duration) {
	ctx, result := rig.Deadline(p.t, warmUp+measuredTime), newTally()
	var running sync.WaitGroup
	for range 4 {
		running.Go(func() {
			for ctx.Err() == nil {
				p.agent.signInNextUser(result.record)
			}
		})
	}

	waits := newTally()
	for n, tick := 0, time.Tick(time.Second); passkeys != nil && ctx.Err() == nil; n++ {
		running.Go(func() {
			took, err := p.users[n%len(p.users)].signIn(passkeys)
			if err != nil {
				fmt.Println("  a passkey has failed:", err)
			}
			waits.record(accepted, took)
		})
		<-tick
	}
	running.Wait()
	return float64(result.answered) / measuredTime.Seconds(), waits.findWait(1)
}
