//go:build e2e

package faults

import (
	"context"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// The power of all nodes fails. None of them lets a suspended client in afterwards, not even with its first answer.
func TestASuspendedClientStaysOutAfterARestart(t *testing.T) {
	r := rig.Power(t)
	alice, ctx := r.Tenant(t).Person(), rig.Deadline(t, rig.Patience)
	cluster, err := r.Operator.GetCluster(ctx)
	rig.Check(t, err)
	web := wire.Suspension{Client: "spiffe://" + cluster.TrustDomain + "/tenant/" + alice.Name + "/frontend/web"}
	rig.Check(t, r.Approved(ctx)(r.Operator.Suspend(ctx, web)))
	for _, c := range r.Chassis {
		rig.Check(t, c.Kill())
	}
	for _, c := range r.Chassis {
		rig.Check(t, c.PowerOn(ctx))
	}
	for node := range r.Chassis { // each request is repeated until the node answers
		if got := rig.Problem(alice.At(node).GetAccount(ctx, alice.Account)); got != "unknown-client" {
			t.Errorf("node %d answers a suspended client: %q", node, got)
		}
	}
	r.Heal(t)
	web.Reopen = true
	rig.Check(t, r.Approved(ctx)(r.Operator.Suspend(ctx, web)))
	rig.Eventually(t, func(ctx context.Context) error {
		_, err := alice.At(0).GetAccount(ctx, alice.Account)
		return err
	})
}
