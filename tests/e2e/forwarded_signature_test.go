//go:build e2e

package e2e

import (
	"slices"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

func TestForwardingASignatureAddsNoOtherApproval(t *testing.T) {
	r, dir := rig.Power(t), t.TempDir()
	p, err := r.Operator.PutLogWitnesses(t.Context(), wire.LogWitnesses{Witnesses: []wire.LogWitness{}})
	rig.Check(t, err)
	run := func(operator string, args ...string) string {
		t.Helper()
		printed, err := r.RunAs(t.Context(), r.OperatorNamed(operator), "", args...)
		rig.Check(t, err)
		return printed
	}

	rig.Write(t, dir+"/act", run("carol", "proposal", "show", p.ID))
	rig.Shell(t, dir, "ssh-keygen -Y sign -n strongroom-act-v1 -f "+r.OperatorNamed("bob").Dir+"/operator act")
	run("carol", "proposal", "approve", p.ID, "--signature", dir+"/act.sig", "--yes")

	p, err = r.Operator.GetProposal(t.Context(), p.ID)
	rig.Check(t, err)
	if p.State != "open" || !slices.Equal(p.ApprovedBy, []string{"bob"}) {
		t.Fatalf("the proposal is %s, and approved by %q", p.State, p.ApprovedBy)
	}
	run("alice", "proposal", "reject", p.ID) // other tests share the rack
}
