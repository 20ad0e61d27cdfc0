package cluster

import (
	"time"
)

// This file has what only a cluster with nodes of an earlier release needs.

// marksKnown says whether most voters know marks. A node of an earlier release stops at one, so that most nodes have to be
// upgraded first; and no single one can keep the others from signing.
func (r *Raft) marksKnown() bool {
	voters, know := 0, 0
	r.watch.mu.Lock()
	defer r.watch.mu.Unlock()
	for _, m := range r.known() {
		if !m.Voter {
			continue
		}
		voters++
		if h := r.watch.heard[m.ID]; m.ID == r.cfg.NodeID || h.marks && time.Since(h.at) < heardFor {
			know++
		}
	}
	return 2*know > voters
}
