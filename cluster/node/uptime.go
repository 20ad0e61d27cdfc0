package node

import (
	"context"
	"sync"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
)

const (
	// timestampInterval is how often the leader commits a machine.Timestamp.
	timestampInterval = time.Minute
	// minOutage is how long a running node must be without a leader before that counts as an outage. An election is
	// shorter.
	minOutage = 10 * time.Second
)

// leaderContact is what a node has seen of the cluster's uptime since it started.
type leaderContact struct {
	mu         sync.Mutex   // guards what follows
	heardAt    time.Time    // when it last heard a leader; by the monotonic clock, which never jumps
	since      account.Time // since when it has had a leader without an outage; 0: never
	isRecorded bool         // the state knows of any outage before since

	heardSinceBoot time.Duration // heardAt by a clock that also counts the machine's sleep
	wokeAt         account.Time  // when the machine last woke; 0: it hasn't slept

	stampedAt   account.Time // of this node's last timestamp
	stampedTerm uint64
}

// markHeard records that the node has a leader, which may be itself. sinceBoot is engine.SinceBoot. The caller holds mu.
func (c *leaderContact) markHeard(now account.Time, sinceBoot time.Duration) {
	isSilenceLong := time.Since(c.heardAt) >= minOutage
	hasSlept := !isSilenceLong && sinceBoot-c.heardSinceBoot >= minOutage
	if isSilenceLong || hasSlept {
		c.since, c.isRecorded = now, false
	}
	if hasSlept {
		c.wokeAt = now
	}
	c.heardAt, c.heardSinceBoot = time.Now(), sinceBoot
}

// extendUptime is Node.ExtendUptime, after markHeard. The caller holds mu.
func (c *leaderContact) extendUptime(uptime machine.Uptime, term uint64, now account.Time) machine.Uptime {
	// A leader that loses its quorum also loses its term, unless they all sleep.
	if uptime.Term == term && uptime.Last >= c.wokeAt {
		return uptime.AddRun(uptime.Last, now)
	}
	return uptime.AddRun(c.since, now)
}

// recordUptime watches for outages. On the leader, it commits a timestamp each minute, and at once after an election.
func (n *Node) recordUptime(ctx context.Context) error {
	if !n.Members.HearsLeader() {
		return nil
	}
	stamp, err := n.findDueTimestamp()
	if err != nil || stamp == nil {
		return err
	}

	now := n.Time()
	if err := n.proposeLogCommand(ctx, machine.LogCommand{Timestamp: stamp}); err != nil {
		return err
	}

	n.contact.mu.Lock()
	defer n.contact.mu.Unlock()
	n.contact.stampedAt, n.contact.stampedTerm, n.contact.isRecorded = now, stamp.Term, true
	return nil
}

// findDueTimestamp notes that the node has a leader, and returns the timestamp that it has to commit, if any.
func (n *Node) findDueTimestamp() (*machine.Timestamp, error) {
	contact, now, raft := &n.contact, n.Time(), n.Members.Status()
	contact.mu.Lock()
	defer contact.mu.Unlock()
	contact.markHeard(now, engine.SinceBoot())

	if raft.Leader != n.NodeID {
		if contact.isRecorded {
			return nil, nil
		}
		uptime, err := View(n, machine.State.Uptime)
		contact.isRecorded = uptime.Term == raft.Term // so a rolling restart is no outage
		return nil, err
	}

	isRecent := Moment(now).Sub(Moment(contact.stampedAt)).Abs() < timestampInterval
	if isRecent && contact.isRecorded && contact.stampedTerm == raft.Term {
		return nil, nil
	}
	return &machine.Timestamp{Term: raft.Term, FollowsOutage: !contact.isRecorded}, n.OnTime()
}

// RequestTimestamp has this node commit its next timestamp within a second, if it is the leader.
func (n *Node) RequestTimestamp() {
	n.contact.mu.Lock()
	defer n.contact.mu.Unlock()
	n.contact.stampedTerm = 0
}

// ExtendUptime adds the time since the last timestamp to a record, as far as this node knows that the cluster has been
// running. Call it only after Sync has shown that the cluster is running now.
func (n *Node) ExtendUptime(uptime machine.Uptime, now account.Time) machine.Uptime {
	term := n.Members.Status().Term
	n.contact.mu.Lock()
	defer n.contact.mu.Unlock()

	n.contact.markHeard(now, engine.SinceBoot())
	return n.contact.extendUptime(uptime, term, now)
}
