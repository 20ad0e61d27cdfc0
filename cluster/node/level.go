package node

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
)

// leaderRaisePatience is how long a follower leaves it to the leader to reach the floor. Otherwise, a leader that can't
// propose, because its clock is wrong, would keep all nodes from serving.
const leaderRaisePatience = 5 * time.Second

// levelState is what a node knows about the cluster's feature level.
type levelState struct {
	hasReachedFloor atomic.Bool // the level never falls, so it needs no second look

	// The other fields are of MaintainLevel's goroutine alone.
	persisted         machine.Level // in Memory
	isWaitLogged      bool
	raisePendingSince time.Time // zero: the level can't rise
}

// FloorError says that the cluster's feature level is below machine.Floor. It is ErrUnavailable.
type FloorError struct{ Level uint32 }

func (e FloorError) Error() string {
	return fmt.Sprintf("the cluster has feature level %d, and this release serves only from level %d. "+
		"Upgrade all nodes to %s first, or restart all of them with this release. "+
		`See "From an older release" in upgrade.md`, e.Level, machine.Floor, machine.FloorRelease)
}

func (FloorError) Unwrap() error { return ErrUnavailable }

// CheckFloor returns a FloorError while this node's state is below machine.Floor. Until then, the node votes, applies
// commands, signs checkpoints and raises the level, but it serves no request and proposes nothing else.
func (n *Node) CheckFloor() error {
	if n.level.hasReachedFloor.Load() {
		return nil
	}

	level, err := n.newestState().Level()
	if err != nil {
		return fmt.Errorf("%w: %w", err, ErrUnavailable)
	}
	if level.Number >= machine.Floor {
		n.level.hasReachedFloor.Store(true)
		return nil
	}

	// A node that has just joined, or crashed early, has an empty state. That says nothing about the cluster's level.
	_, hasCluster, err := n.newestState().Cluster()
	if err != nil {
		return fmt.Errorf("%w: %w", err, ErrUnavailable)
	}
	if !hasCluster {
		return errNoKeys
	}
	return FloorError{Level: level.Number}
}

// skipBelowFloor returns a task's function that does nothing until the cluster has reached the floor.
func (n *Node) skipBelowFloor(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if n.CheckFloor() != nil {
			return nil
		}
		return run(ctx)
	}
}

// NeedLevel returns ErrLevel while the cluster's feature level is lower. Ask before you propose a command of a level
// above the floor. It asks the other nodes only if this one, which may be behind, would refuse.
func (n *Node) NeedLevel(ctx context.Context, level uint32) error {
	if n.hasReachedLevel(level) {
		return nil
	}

	if err := n.Sync(ctx); err != nil {
		return err
	}
	if !n.hasReachedLevel(level) {
		return ErrLevel
	}
	return nil
}

// hasReachedLevel reports whether this node knows that the cluster has reached a feature level.
func (n *Node) hasReachedLevel(level uint32) bool {
	reached, err := n.newestState().Level()
	return err == nil && reached.Number >= level
}

// MaintainLevel notes the state's feature level on this node's disk, and raises it when the members allow that.
// Run repeats it. Call it only before that, if a command has to be proposed first.
func (n *Node) MaintainLevel(ctx context.Context) error {
	members, err := View(n, machine.State.Members)
	if err != nil {
		return err
	}
	if len(members) == 0 || n.Memory == nil {
		return nil
	}

	level, err := View(n, machine.State.Level)
	if err != nil {
		return err
	}
	n.logWaitForFloor(level.Number)
	if err := n.persistLevel(level); err != nil {
		return err
	}

	if level.Number >= machine.Known {
		return nil
	}
	return n.raiseLevel(ctx, level.Number, members)
}

// logWaitForFloor logs once that the node waits for the floor, and once that the wait is over.
func (n *Node) logWaitForFloor(level uint32) {
	isWaiting := level < machine.Floor
	if isWaiting == n.level.isWaitLogged {
		return
	}

	n.level.isWaitLogged = isWaiting
	if isWaiting {
		n.Log.Warn("this node waits for a higher feature level", "why", FloorError{Level: level}.Error())
	} else {
		n.Log.Info("the feature level is high enough for this node to serve", "level", level)
	}
}

// persistLevel notes a level in Memory, so that a program that is too old ends before it writes anything. A level below
// the floor isn't noted: the oldest releases refuse such a note, and the operator may have to go back to one of them.
func (n *Node) persistLevel(level machine.Level) error {
	if level.Number < machine.Floor || level == n.level.persisted {
		return nil
	}

	if err := n.Memory.KeepLevel(level); err != nil {
		return err
	}
	n.level.persisted = level
	return nil
}

// raiseLevel proposes the highest level that the members allow, if that is above the current one.
func (n *Node) raiseLevel(ctx context.Context, current uint32, members []machine.Member) error {
	status := n.Members.Status()
	next := findReachableLevel(members, status)
	if next <= current || status.Leader == "" {
		n.level.raisePendingSince = time.Time{}
		return nil
	}

	if n.level.raisePendingSince.IsZero() {
		n.level.raisePendingSince = time.Now()
	}
	isLeaderOverdue := current < machine.Floor && time.Since(n.level.raisePendingSince) >= leaderRaisePatience
	if status.Leader != n.NodeID && !isLeaderOverdue {
		return nil
	}

	raise, err := n.encodeClusterCommand(machine.Command{Raise: &machine.Level{Number: next, Release: n.Version}})
	if err != nil {
		return err
	}
	committed, err := n.Engine.Propose(ctx, raise)
	if err != nil {
		return translateEngineError(err)
	}
	return translateEngineError(n.Engine.WaitApplied(ctx, committed.Position))
}

// findReachableLevel returns the highest feature level that the members allow, or 0 if that is below the floor.
//
// A member that is down may come back with any program, so a level above the floor waits for it. The floor doesn't,
// because only nodes that serve can remove a dead member. It needs a majority, and no member with an older program.
func findReachableLevel(members []machine.Member, status engine.Status) uint32 {
	if !status.HasQuorum {
		return 0
	}

	reachable := machine.Known
	for _, member := range members {
		if member.Retired {
			continue
		}

		level, hasAnswered := findReportedLevel(status, member.ID)
		if !hasAnswered {
			level = machine.Floor
		}
		reachable = min(reachable, level)
	}

	if reachable < machine.Floor {
		return 0
	}
	return reachable
}

// findReportedLevel returns the highest level that a member's program knows. The oldest programs answer without one.
func findReportedLevel(status engine.Status, id string) (level uint32, hasAnswered bool) {
	i := slices.IndexFunc(status.Members, func(m engine.MemberStatus) bool { return m.ID == id })
	if i < 0 {
		return 0, false
	}

	member := status.Members[i]
	return member.Level, member.IsHeard || member.Level > 0
}
