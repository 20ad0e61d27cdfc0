package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
)

const (
	// reconcileEvery is how often a node compares the state with what it has done about it.
	reconcileEvery = time.Second
	// addTimeout bounds how long one new member may hold up the next: it has to fetch the whole state.
	addTimeout = 10 * time.Minute
	// reachTimeout bounds the look whether a new member listens.
	reachTimeout = 2 * time.Second
)

// Run does a node's own upkeep until ctx ends. Some of it is the leader's alone, such as bringing Raft's members in line
// with the state's. It returns an error only when this node must not go on: ErrRolledBack.
func (n *Node) Run(ctx context.Context) error {
	working, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	var tasks sync.WaitGroup
	for _, task := range n.listStartTasks() {
		tasks.Go(func() { n.RunTask(working, task) })
	}
	for _, task := range n.listTasks() {
		task.Run = n.skipBelowFloor(task.Run)
		tasks.Go(func() { n.RunTask(working, task) })
	}
	tasks.Go(func() { n.evictChangedSeeds(working) })
	tasks.Go(func() { n.runNoticeDelivery(working) })
	tasks.Go(func() { stop(n.runLogSigning(working)) })

	<-working.Done()
	n.AwaitTasks(&tasks)
	if ctx.Err() != nil {
		return nil
	}
	return context.Cause(working)
}

// listStartTasks returns the tasks that run at every feature level.
func (n *Node) listStartTasks() []Task {
	return []Task{
		{Name: "installing the cluster's keys", Run: n.installClusterKeys},
		{Name: "checking the log's files", Run: n.recordLogHealth},
		{Name: "comparing the nodes' logs", Run: n.detectLogFork},
		{Name: "updating the feature level", Run: n.MaintainLevel},
	}
}

// listTasks returns the tasks that wait for the floor: see CheckFloor.
func (n *Node) listTasks() []Task {
	return []Task{
		{Name: "logging the node's start", Run: n.logKeysInstalled},
		{Name: "deriving the key for permits", Run: n.derivePermitKey},
		{Name: "updating Raft's members", Run: n.reconcileRaftMembers, IsLong: true},
		{Name: "pruning the log's files", Run: n.pruneLogFiles, IsLong: true},
		{Name: "deleting old log entries", Run: n.expireLogEntries, IsLong: true},
		{Name: "asking the witnesses", Run: n.collectCosignatures, IsLong: true},
		{Name: "updating the daily keys", Run: n.maintainDayKeys, IsLong: true},
		{Name: "logging refusals", Run: n.logAllRefusals},
		{Name: "logging reads", Run: n.logDueReads},
		{Name: "logging uses of the backup key", Run: n.logWaitingBackupUses},
		{Name: "indexing notices", Run: n.indexNotices},
		{Name: "updating the wrapping keys", Run: n.maintainWrappingKeys, IsLong: true},
		{Name: "counting seeds to re-wrap", Run: n.countOldSeals, IsLong: true},
		{Name: "counting secrets of old keys", Run: n.countLeftovers, IsLong: true},
		{Name: "recording the clients' roots", Run: n.commitRootReports},
		{Name: "recording the use of operators' keys", Run: n.commitWaitingSessions},
		{Name: "reporting its backup place", Run: n.reportBackupPlace},
		{Name: "announcing its addresses", Run: n.announceAddresses},
		{Name: "counting accounts", Run: n.countAccounts, IsLong: true},
		{Name: "erasing offboarded accounts", Run: n.eraseLeavers, IsLong: true},
		{Name: "erasing expired sessions", Run: n.eraseSessions, IsLong: true},
		{Name: "expiring undelivered logouts", Run: n.newLogoutAgeing()},
		{Name: "logging counted refusals", Run: n.logCountedRefusals},
		{Name: "forgetting expired names", Run: n.forgetExpiredNames},
		{Name: "removing expired notices", Run: n.removeExpiredNotices, IsLong: true},
		{Name: "probing webhooks", Run: n.probeWebhooks},
		{Name: "correcting the cluster's time", Run: n.voteForClockCorrection},
		{Name: "recording the cluster's uptime", Run: n.recordUptime},
		{Name: "logging the TPM's overload", Run: n.logOverload},
		{Name: "sweeping accounts", Run: n.advanceSweeps, IsLong: true},
	}
}

func (n *Node) evictChangedSeeds(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case a := <-n.Hooks.changed:
			n.Pool.Forget(a.tenant, a.account)
		}
	}
}

// errorLogger logs the errors of a loop that tries again: each once, until another one comes or all is well.
type errorLogger struct{ last string }

func (t *errorLogger) warnOnce(ctx context.Context, log hclog.Logger, doing string, err error) {
	switch {
	case err == nil:
		t.last = ""
	case ctx.Err() == nil && err.Error() != t.last:
		t.last = err.Error()
		log.Warn(doing+": will try again", "error", err)
	}
}

// installClusterKeys gives the module the cluster's keys when the node starts. The Pool installs
// them again after a module's return.
func (n *Node) installClusterKeys(ctx context.Context) error {
	if n.cluster.Load() != nil {
		return nil
	}
	var known bool // a view must know the cluster, because the keys come from one
	info, err := View(n, func(s machine.State) (info machine.Cluster, err error) {
		info, known, err = s.Cluster()
		return info, err
	})
	if err != nil || !known {
		return err
	}
	if err := n.installKeys(ctx, machine.State.Keys); err != nil {
		return err
	}
	w, err := View(n, machine.State.Wrapping)
	if err != nil {
		return err
	}
	n.Pool.SealUnder(w.Active) // before this node answers anything
	n.cluster.Store(&info)
	n.Log.Info("the cluster's keys are installed", "cluster", info.ID, "version", n.installed.newest.Load())
	return nil
}

// logKeysInstalled puts on the log, once each time that this node starts, that its module holds the cluster's keys.
func (n *Node) logKeysInstalled(ctx context.Context) error {
	if n.cluster.Load() == nil || n.keysLogged {
		return nil
	}
	_, _, err := n.ProposeCluster(ctx, machine.Command{Install: &machine.Install{Node: n.NodeID}})
	n.keysLogged = err == nil
	return err
}

// reconcileRaftMembers runs on the leader. It adds the state's members that are not in Raft, removes retired ones, and gives
// those that have moved their new address.
func (n *Node) reconcileRaftMembers(ctx context.Context) error {
	status := n.Members.Status()
	if status.Leader != n.NodeID {
		return nil
	}
	inRaft := make(map[string]engine.Member, len(status.Members))
	for _, m := range status.Members {
		inRaft[m.ID] = m.Member
	}
	members, err := View(n, machine.State.Members)
	if err != nil {
		return err
	}
	var problems []error // one member's must not keep the others waiting
	for _, m := range members {
		is, known := inRaft[m.ID]
		switch {
		case m.Retired && known:
			if err := n.Members.RemoveNode(ctx, m.ID); err != nil {
				problems = append(problems, err)
				continue
			}
			n.Log.Info("removed a node", "node", m.ID)
		case !m.Retired && (!is.Voter || is.Address != m.ClusterAddr):
			problems = append(problems, n.addRaftMember(ctx, m))
		}
	}
	return errors.Join(problems...)
}

// addRaftMember marks the member as joined before Raft hears of it: an id that may have voted is never given again. Nobody listens
// at its address before it has its identity on disk: a join whose answer was lost costs no id.
func (n *Node) addRaftMember(ctx context.Context, m machine.Member) error {
	if !m.Joined {
		reaching, cancel := context.WithTimeout(ctx, reachTimeout)
		defer cancel()
		probe, err := n.Dial(reaching, "tcp", m.ClusterAddr)
		if err != nil {
			return reportedError{fmt.Errorf("waiting for node %s: %w", m.ID, err)}
		}
		_ = probe.Close()
		if _, _, err := n.ProposeCluster(ctx, machine.Command{Join: &machine.Join{ID: m.ID}}); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, addTimeout)
	defer cancel()
	if err := n.Members.AddNode(ctx, m.ID, m.ClusterAddr); err != nil {
		return err
	}
	n.Log.Info("a node is in the cluster", "node", m.ID, "address", m.ClusterAddr)
	return nil
}
