package engine

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// syncsOfVote is what a voter may need before it answers: one for a pending entry, two for the term, four for the vote,
	// and one to spare.
	syncsOfVote = 8
	// maxElectionTimeout bounds what a node gains that lies about its disk: a longer pause after a split vote.
	maxElectionTimeout = 20 * time.Second
)

// adaptElectionTimeout lets a candidate wait for the slowest voter's disk, until the node stops. Otherwise, that voter's
// answer would always come after the next term has begun, and one more failure would leave the cluster without a leader.
func (r *Raft) adaptElectionTimeout() {
	for tick := time.Tick(r.cfg.Heartbeat / 4); ; {
		select {
		case <-tick:
		case <-r.stopping:
			return
		}

		timeout := r.cfg.Heartbeat
		if r.raft.State() != raft.Leader { // Raft also allows a handover this long, and commits nothing meanwhile
			slowest := r.store.times.estimate(time.Now()).Worst
			for _, write := range r.listVotersDisks() {
				slowest = max(slowest, write)
			}
			timeout = max(timeout, findTimeToVote(slowest))
		}
		if timeout != r.raft.ReloadableConfig().ElectionTimeout {
			_ = r.reconfigure(func(c *raft.ReloadableConfig) { c.ElectionTimeout = timeout }) // any such time is valid
		}
	}
}

func findTimeToVote(write time.Duration) time.Duration {
	return min(write, maxElectionTimeout/syncsOfVote) * syncsOfVote
}

// listVotersDisks returns the time for a write that each other voter reports, by its id.
func (r *Raft) listVotersDisks() map[string]time.Duration {
	members, disks := r.knownMembers(), map[string]time.Duration{}
	r.watch.mu.Lock()
	defer r.watch.mu.Unlock()

	for _, m := range members {
		if report, isHeard := r.watch.findCurrentReport(m.ID); m.Voter && isHeard && report.fitness != nil {
			disks[m.ID] = report.fitness.Disk.Worst
		}
	}
	return disks
}

var errYields = errors.New("this node's disk is slow, so it lets a faster one stand for election first")

// yieldsElection reports whether this node should wait for a faster candidate. Its own vote would take so long that they
// split the term. It waits only for a while, because its log may be the longest.
func (r *Raft) yieldsElection() bool {
	own := r.store.times.estimate(time.Now()).Worst
	if !r.started.Load() || own < slowLatency || time.Since(r.raft.LastContact()) > 2*findTimeToVote(own) {
		return false
	}

	for _, other := range r.listVotersDisks() {
		if other <= own/diskFactor {
			return true
		}
	}
	return false
}

func (r *Raft) isCandidateIn(term uint64) bool {
	return r.started.Load() && r.raft.State() == raft.Candidate && r.raft.CurrentTerm() == term
}

// findSlowDisks returns 1 for each voter whose disk is slow, by its id.
func (r *Raft) findSlowDisks() map[string]int {
	disks, slow := r.listVotersDisks(), map[string]int{}
	disks[r.cfg.NodeID] = r.store.times.estimate(time.Now()).Worst
	for id, write := range disks {
		if write >= slowLatency {
			slow[id] = 1
		}
	}
	return slow
}

// reconfigure changes some of Raft's settings, and keeps the others.
func (r *Raft) reconfigure(change func(*raft.ReloadableConfig)) error {
	r.reconfiguring.Lock()
	defer r.reconfiguring.Unlock()

	settings := r.raft.ReloadableConfig()
	change(&settings)
	return r.raft.ReloadConfig(settings)
}
