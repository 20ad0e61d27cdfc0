package node

import (
	"context"

	"strongroom.internal/cluster/machine"
)

// persistAndRaiseLevel notes the feature level of the state on this node's disk. On the leader, it raises the level when all
// members know the next one. A member that is down may come back with any program, so it is waited for.
func (n *Node) persistAndRaiseLevel(ctx context.Context) error {
	if n.cluster.Load() == nil || n.Memory == nil {
		return nil
	}
	level, err := View(n, machine.State.Level)
	if err != nil {
		return err
	}
	if level != n.levelKept && level.Number >= levelKeptOnDisk { // level 1 is that of programs which refuse a note
		if err := n.Memory.KeepLevel(level); err != nil {
			return err
		}
		n.levelKept = level
	}
	status := n.Members.Status()
	if status.Leader != n.NodeID || level.Number >= machine.Known {
		return nil
	}
	known := map[string]uint32{}
	for _, m := range status.Members {
		known[m.ID] = m.Level
	}
	members, err := View(n, machine.State.Members)
	if err != nil {
		return err
	}
	next := machine.Known
	for _, m := range members {
		if !m.Retired {
			next = min(next, known[m.ID])
		}
	}
	if next <= level.Number {
		return nil
	}
	_, _, err = n.ProposeCluster(ctx, machine.Command{Raise: &machine.Level{Number: next, Release: n.Version}})
	return err
}
