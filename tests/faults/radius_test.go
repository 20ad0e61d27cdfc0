//go:build e2e

package faults

import (
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

// TestAVPNAsksOnWithoutTheLeader: a code that opened a VPN stays spent, and the next code works.
func TestAVPNAsksOnWithoutTheLeader(t *testing.T) {
	x := rig.Power(t).Tenant(t)
	gateway, alice := x.Gateway("code"), x.Person()
	seed := alice.Import()
	now := time.Now()
	code, next := rig.TOTP(t, seed, now), rig.TOTP(t, seed, now.Add(30*time.Second))
	if got, _ := gateway.Ask(alice.Account, code); got != "Access-Accept" {
		t.Errorf("a right code: %s", got)
	}
	x.Rack.KillLeader(t)
	if got, _ := gateway.Ask(alice.Account, code); got != "Access-Reject" {
		t.Errorf("the same code after the leader was killed: %s", got)
	}
	if got, _ := gateway.Ask(alice.Account, next); got != "Access-Accept" {
		t.Errorf("the next code after the leader was killed: %s", got)
	}
}
