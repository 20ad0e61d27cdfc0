package fence

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// catchUpTimeout is how long a node looks for a quorum before it stops. Without one, it can accept no code meanwhile.
const catchUpTimeout = 3 * time.Second

// maxCatchUps is how often a node that hears a leader tries to catch up. A starting node doesn't serve meanwhile, and
// may not be offered the notice again.
const maxCatchUps = 5

// errUndecided is the answer to a notice that the node can't judge yet. The sender offers it again.
var errUndecided = errors.New("the old node is still checking whether its cluster was down")

// openNode is the guard's node while its engine is open.
type openNode struct {
	*node.Node
	engine *engine.Raft
	ctx    context.Context // ends before the engine closes
}

// Attach lets the guard judge notices by a node's state until ctx ends, and lets the node report conflicts.
func (g *Guard) Attach(ctx context.Context, n *node.Node, raft *engine.Raft) {
	n.ListRestoreConflicts = g.conflicts.list
	g.open.Store(&openNode{Node: n, engine: raft, ctx: ctx})
}

// takeNotice stops the node, or says why the notice doesn't.
func (g *Guard) takeNotice(notice *machine.StopNotice) error {
	r := g.readRecord()
	if r.Stop != nil {
		return nil
	}
	order, epoch, err := notice.ReadOrder(r.Standing.Cluster)
	if err != nil {
		return err
	}

	refusal := g.checkSignatures(notice)
	isAuthentic := refusal == nil || slices.Contains(r.Standing.Resumed, epoch)
	if refusal == nil {
		refusal = g.stopIfReplaced(&stop{Epoch: epoch, Notice: *notice}, order.Act.BeginEpoch)
	}

	if isAuthentic && refusal != nil && !errors.Is(refusal, errUndecided) { // a stranger must not raise the alarm
		restored := order.Act.BeginEpoch.Member
		g.reportConflict(restored.ClusterAddr, fmt.Sprintf("the restored node %.64q at %.100q (epoch %d) "+
			"tries to stop this cluster, which keeps serving: %v", restored.ID, restored.ClusterAddr, epoch.Number, refusal))
	}
	return refusal
}

// checkSignatures is machine.Standing.CheckStop, with the undone stops that only this node knows of.
func (g *Guard) checkSignatures(notice *machine.StopNotice) error {
	r := g.readRecord()
	own := r.Standing
	own.Resumed = slices.Clone(own.Resumed)
	for _, resume := range r.Resumes {
		own.Resumed = append(own.Resumed, resume.Epoch)
	}
	return own.CheckStop(g.cfg.Node.ID, notice)
}

// stopIfReplaced stops the node for an authentic notice, unless the cluster's uptime contradicts the restore.
func (g *Guard) stopIfReplaced(next *stop, act *machine.BeginEpoch) error {
	n := g.open.Load()
	if n == nil || n.ctx.Err() != nil {
		return errUndecided
	}
	uptime, err := g.readUptime(n)
	if err != nil {
		return err
	}
	if err := uptime.CheckRestore(act, n.Time()); err != nil {
		return err
	}

	// By its own state, the node must stop. But the cluster may have been running without it.
	if !g.judging.TryLock() {
		return errUndecided
	}
	defer g.judging.Unlock()
	hasQuorum, isBehind := retryCatchUp(n.catchUp, n.engine.HearsLeader)
	if n.ctx.Err() != nil || isBehind {
		return errUndecided
	}

	if uptime, err = g.readUptime(n); err != nil {
		return err
	}
	now := n.Time()
	if hasQuorum {
		uptime = n.ExtendUptime(uptime, now)
	}
	if err := errors.Join(uptime.CheckRestore(act, now), g.checkSignatures(&next.Notice)); err != nil {
		n.RequestTimestamp() // so that all nodes give this answer, even after a power cut
		return err
	}

	g.stopNode(next)
	return nil
}

// retryCatchUp repeats catchUp while a leader is heard. A node that is still behind it then can't judge a notice.
func retryCatchUp(catchUp, hearsLeader func() bool) (hasQuorum, isBehind bool) {
	for range maxCatchUps {
		if catchUp() {
			return true, false
		}
		if !hearsLeader() {
			return false, false
		}
	}
	return false, true
}

// catchUp tries to bring the node's state up to date, and reports whether a quorum has confirmed that it is.
func (n *openNode) catchUp() bool {
	ctx, cancel := context.WithTimeout(n.ctx, catchUpTimeout)
	defer cancel()

	for ctx.Err() == nil {
		if n.Sync(ctx) == nil {
			return true
		}
		pause(ctx, tellInterval)
	}
	return false
}

// readUptime returns all that the node's disk knows of the cluster's uptime. Its error is errUndecided.
func (g *Guard) readUptime(n *openNode) (machine.Uptime, error) {
	applied := n.engine.Status().Applied
	uptime, err := node.View(n.Node, machine.State.Uptime)
	_ = g.CopyStanding(n.engine) // a full disk must not prevent a stop, and the next copy reports it

	if r := g.readRecord(); r.Applied > applied && r.Standing.Uptime.Last != 0 {
		uptime, applied = r.Standing.Uptime, r.Applied
	}
	if err == nil {
		err = n.engine.ScanCommandsAfter(applied, func(command []byte) { uptime = uptime.Replay(command) })
	}
	if err != nil {
		g.warnAbout(g.cfg.ClusterAddress(), "this node can't read when its cluster was running", err.Error())
		return uptime, errUndecided
	}
	return uptime, nil
}

func (g *Guard) stopNode(next *stop) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.record.Stop, g.isServing = next, false
	g.onStop(ErrStopped)
	if err := g.storeRecord(g.record); err != nil {
		g.log.Error("this node stops, but has to be told again after a restart", "error", err)
	}
}

// describe says which restore has caused a stop, and which operators have signed it.
func (s *stop) describe(own machine.Roster) string {
	order, _, errOrder := s.Notice.ReadOrder(s.Epoch.Cluster)
	roster, errRoster := own.FollowChanges(s.Epoch.Cluster, s.Notice.Changes)
	text, errText := roster.OrderText(s.Epoch.Cluster, &order)
	if errors.Join(errOrder, errRoster, errText) != nil {
		return fmt.Sprintf("the cluster continues in epoch %d, on other nodes", s.Epoch.Number)
	}

	var signers []string
	for _, operator := range roster.Operators {
		if operator.Signed(machine.ActNamespace, text, order.Signatures[operator.Name]) == nil {
			signers = append(signers, operator.Name)
		}
	}
	act := order.Act.BeginEpoch
	return fmt.Sprintf("%s signed the restore of %s, and the cluster continues in epoch %d on node %.64q at %.100q",
		strings.Join(signers, " and "), act.Off.RFC3339(), act.Number, act.Member.ID, act.Member.ClusterAddr)
}
