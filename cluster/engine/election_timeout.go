package engine

import (
	"errors"
	"maps"
	"slices"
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

// adaptElectionTimeout lets a candidate wait for the disks of the fastest majority that it can reach, until the node stops.
// With a shorter time, a slow voter's answer would always come after the next term has begun. With a longer one, healthy
// nodes would wait for a vote that they don't need.
func (r *Raft) adaptElectionTimeout() {
	var running time.Duration // the timeout of the candidacy that is under way
	var lengthenedInTerm uint64

	for tick := time.Tick(r.cfg.Heartbeat / 4); ; {
		select {
		case <-tick:
		case <-r.stopping:
			return
		}

		state, timeout := r.raft.State(), r.cfg.Heartbeat
		if state != raft.Leader { // Raft also allows a handover this long, and commits nothing meanwhile
			timeout = max(timeout, findTimeToVote(r.findSlowestNeededDisk()))
		}

		// Small changes don't restart the timer, and a term is lengthened only once. Otherwise, it might never run out.
		term := r.raft.CurrentTerm()
		isMuchLonger := timeout >= 2*running && term != lengthenedInTerm
		switch {
		case state == raft.Candidate && (2*timeout <= running || isMuchLonger):
			r.restartElectionTimer(timeout)
			running = timeout
			if isMuchLonger {
				lengthenedInTerm = term
			}
		case timeout != r.raft.ReloadableConfig().ElectionTimeout:
			_ = r.reconfigure(func(c *raft.ReloadableConfig) { c.ElectionTimeout = timeout }) // any such time is valid
		}
		if state != raft.Candidate {
			running = timeout
		} else {
			running = max(running, timeout) // the next round takes the new one
		}
	}
}

// restartElectionTimer has a candidate use a new timeout at once. Raft looks at it only when its heartbeat timeout falls.
func (r *Raft) restartElectionTimer(timeout time.Duration) {
	_ = r.reconfigure(func(c *raft.ReloadableConfig) { c.HeartbeatTimeout++; c.ElectionTimeout++ })
	_ = r.reconfigure(func(c *raft.ReloadableConfig) { c.HeartbeatTimeout--; c.ElectionTimeout = timeout })
}

// findSlowestNeededDisk returns the longest write among this node and the fastest voters that make a majority with it.
func (r *Raft) findSlowestNeededDisk() time.Duration {
	voters := 0
	for _, m := range r.knownMembers() {
		if m.Voter {
			voters++
		}
	}

	others := slices.Sorted(maps.Values(r.listVotersDisks()))
	needed := others[:min(len(others), voters/2)]
	return slices.Max(append(needed, r.store.times.estimate(time.Now()).Worst))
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

// staysCandidate waits for a Heartbeat, and reports whether this node is still a candidate in a term.
func (r *Raft) staysCandidate(term uint64) bool {
	select {
	case <-time.After(r.cfg.Heartbeat):
		return r.isCandidateIn(term)
	case <-r.stopping:
		return false
	}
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
