package cluster

import (
	"time"
)

// This file has what only a cluster with nodes of an earlier release needs.

// canMajorityApplyMarks reports whether most voters know marks. A node of an earlier release stops at one, so most nodes have
// to be upgraded first. No single node can keep the others from signing.
func (r *Raft) canMajorityApplyMarks() bool {
	voters, know := 0, 0
	r.watch.mu.Lock()
	defer r.watch.mu.Unlock()
	for _, m := range r.knownMembers() {
		if !m.Voter {
			continue
		}
		voters++
		if h := r.watch.reports[m.ID]; m.ID == r.cfg.NodeID || h.knowsMarks && time.Since(h.at) < pongValidFor {
			know++
		}
	}
	return 2*know > voters
}
