package engine

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Status is a node's view of itself and its cluster.
type Status struct {
	ID        string         `json:"id"`
	State     string         `json:"state"`  // "leader", "follower", "candidate", "joining", "removed" or "stopped"
	Leader    string         `json:"leader"` // its id; empty when none is known
	Term      uint64         `json:"term"`
	Commit    uint64         `json:"commit"`     // last entry known to be committed
	Applied   uint64         `json:"applied"`    // last entry that views contain
	HasQuorum bool           `json:"has_quorum"` // a majority of the voters, this node counted, was heard in the last seconds
	LogSize   int64          `json:"log_size"`   // entries of the key-usage log, in all its trees
	Tree      string         `json:"tree"`       // that grows
	Root      [32]byte       `json:"root"`       // its RFC 6962 root: equal sizes must have equal roots
	Missing   int64          `json:"missing"`    // entries whose files this node has still to fetch from others
	Members   []MemberStatus `json:"members"`
	FreeBytes uint64         `json:"free_bytes"` // on the disk of DataDir
	DiskBytes uint64         `json:"disk_bytes"`
	Refused   uint64         `json:"refused"` // handshakes, since the start
	// LogTime is the time of the log's last entry, in Unix milliseconds.
	LogTime int64 `json:"-"`
	// ClockSteps is the sum of the clock steps that this node has followed by itself. It stays within two minutes either way, and
	// shrinks by ten seconds a day.
	ClockSteps time.Duration `json:"clock_steps"`
	// MinFreeBytes is the limit for FreeBytes: see Config.
	MinFreeBytes uint64 `json:"min_free_bytes"`
	// RolledBack are the members that lack committed data which this node has. They keep it from taking part in Raft.
	RolledBack []string `json:"rolled_back,omitempty"`
}

// ListVoters returns the sorted ids of the members that vote.
func (s Status) ListVoters() (ids []string) {
	for _, m := range s.Members {
		if m.Voter {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// MemberStatus is what a node knows of a member.
type MemberStatus struct {
	Member
	LastContact time.Time     `json:"last_contact"` // when it last answered this node; zero: not since this node started
	ClockOffset time.Duration `json:"clock_offset"` // its clock minus this node's, in nanoseconds
	Applied     uint64        `json:"applied"`
	Level       uint32        `json:"level"` // Config.Level; 0: this node hasn't heard it in the last seconds

	// IsHeard says that it is this node, or has answered the last ping. Only then do the next two fields count.
	IsHeard bool     `json:"-"`
	IsReady bool     `json:"-"` // Config.Ready
	Fitness *Fitness `json:"-"` // nil if it has reported none; callers must not change it
	// OnlyReachedBy names a member that reaches this one, while this node can't. So the link between the two is cut.
	OnlyReachedBy string `json:"-"`
	// SlowRoundTrip is the least time that it has lately needed to answer a ping, or 0 unless that is slow.
	SlowRoundTrip time.Duration `json:"-"`
}

// Status tells how this node sees things now. It asks nobody.
func (r *Raft) Status() Status {
	_, leader := r.raft.LeaderWithID()
	s := Status{
		ID: r.cfg.NodeID, State: r.stateName(), Leader: string(leader), Term: r.raft.CurrentTerm(),
		Commit: r.raft.CommitIndex(), Applied: r.fsm.progress.load(), MinFreeBytes: r.cfg.MinFreeBytes,
	}
	if heads, err := r.Log().Heads(); err == nil { // of a node that stops: zero
		h := heads[len(heads)-1]
		s.LogSize, s.Tree, s.Root = h.First+h.Size, h.Tree, h.Root
	}
	s.LogTime, s.RolledBack = r.fsm.time.Load(), r.listRolledBackMembers()
	s.Missing = r.writer.countMissingEntries()
	s.FreeBytes, s.DiskBytes, _ = diskSpace(r.cfg.DataDir)
	s.Refused, s.ClockSteps = r.link.Refusals(), time.Duration(r.clock.stepsUsed.Load())
	voters, heardOf := 0, 0
	members := r.knownMembers()
	for _, m := range members {
		ms := MemberStatus{Member: m}
		fresh := m.ID == r.cfg.NodeID
		if fresh {
			ms.LastContact, ms.Applied, ms.Level = r.cfg.Clock(), s.Applied, r.cfg.Level
			ms.IsHeard, ms.IsReady, ms.Fitness = true, r.isReady(), r.measureFitness()
		}
		r.watch.mu.Lock()
		if report, isHeard := r.watch.findCurrentReport(m.ID); isHeard {
			ms.IsHeard, ms.IsReady, ms.Fitness = true, report.isReady, report.fitness
			ms.SlowRoundTrip = report.link.findSlowRoundTrip()
		}
		ms.OnlyReachedBy = r.watch.findWitnessOfCutLink(m.ID, members)
		if h, ok := r.watch.reports[m.ID]; ok && !fresh {
			age := time.Since(h.at)
			ms.LastContact, ms.ClockOffset, ms.Applied = r.cfg.Clock().Add(-age), h.offset-r.clockAdjustment(), h.applied
			if fresh = age < pongValidFor; fresh {
				ms.Level = h.level
			}
		}
		r.watch.mu.Unlock()
		if m.Voter {
			voters++
			if fresh {
				heardOf++
			}
		}
		s.Members = append(s.Members, ms)
	}
	s.HasQuorum = voters > 0 && 2*heardOf > voters
	return s
}

func (r *Raft) isReady() bool { return r.cfg.Ready == nil || r.cfg.Ready() }

func (r *Raft) stateName() string {
	all := r.knownMembers()
	switch {
	case r.life.Err() != nil:
		return "stopped"
	case len(all) == 0:
		return "joining"
	case !hasMember(all, r.cfg.NodeID):
		return "removed"
	}
	switch r.raft.State() {
	case raft.Leader:
		return "leader"
	case raft.Candidate:
		return "candidate"
	case raft.Follower:
		return "follower"
	}
	return "stopped"
}

// Health returns nil when this node can serve: it is a member, knows a leader and has disk space. All that is wrong is
// reported, joined. The clock has a report of its own, ClockError.
func (r *Raft) Health() error {
	if cause := r.fatalErr.Load(); cause != nil {
		return fmt.Errorf("this node has failed: %w", *cause)
	}
	var errs []error
	switch state := r.stateName(); state {
	case "joining":
		errs = append(errs, errors.New("this node waits to be added to a cluster"))
	case "removed":
		errs = append(errs, errors.New("this node was removed from the cluster"))
	case "stopped":
		return errStopped
	default:
		if leader, _ := r.raft.LeaderWithID(); leader == "" {
			errs = append(errs, errors.New("no leader is known"))
		}
	}
	return errors.Join(append(errs, r.cfg.checkFreeSpace())...)
}
