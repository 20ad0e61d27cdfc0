package node_test

import (
	"bytes"
	"testing"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// The leader refuses a follower's command whose time is too old.
func TestLeaderAcceptsAnAttemptAfterALongComparison(t *testing.T) {
	r, tenant := newRig(t), newTenant()
	r.create(t, tenant, "alice")
	var refusal error
	checkAsLeader := func(command []byte) bool {
		if bytes.Contains(command, []byte(tenant)) {
			refusal = r.Machine.Check(command, r.NodeID, int64(r.Time()))
		}
		return false
	}
	r.lossy.lose.Store(&checkAsLeader)

	caller := node.Caller{Identity: "spiffe://test/tenant/" + tenant + "/frontend/web", Tenant: tenant}
	result, _, err := r.Attempt(t.Context(), caller, "", "alice", func(s *account.State, c *account.Command) error {
		c.Verify = &account.Verify{Keys: s.Keys, Evaluated: true}
		r.wait(30 * time.Second)
		return nil
	})
	if err != nil || refusal != nil || result.Outcome != account.Wrong {
		t.Errorf("the outcome is %v, %v; a leader would say: %v", result.Outcome, err, refusal)
	}
}
