package node

import (
	"cmp"
	"context"
	"slices"
	"time"

	"strongroom.internal/cluster/machine"
)

// logoutAgeingInterval is how often the leader reads all waiting logouts.
const logoutAgeingInterval = time.Minute

// ProposeLogoutStep commits a step in the delivery of back-channel logouts. It fills in the time and the node.
func (n *Node) ProposeLogoutStep(ctx context.Context, cmd machine.LogoutCommand) (machine.Result, error) {
	if err := cmp.Or(n.checkNoFork(), n.OnTime()); err != nil {
		return machine.Result{}, err
	}

	cmd.Time, cmd.Node = n.Time(), n.NodeID
	result, _, err := proposeAndDecode[machine.Result](ctx, n, cmd.Encode())
	return result, err
}

// newLogoutAgeing returns the task in which the leader counts the hours of waiting logouts. So they expire even if no
// portal knows their client any more.
func (n *Node) newLogoutAgeing() func(context.Context) error {
	var lastRun time.Time

	return func(ctx context.Context) error {
		if n.Now().Round(0).Sub(lastRun).Abs() < logoutAgeingInterval || !n.isLeader() || n.OnTime() != nil {
			return nil
		}
		lastRun = n.Now()

		aged, err := View(n, func(s machine.State) ([]machine.LogoutRef, error) { return s.AgedLogouts(n.Time()) })
		if err != nil {
			return err
		}
		for part := range slices.Chunk(aged, machine.MaxLogoutsPerCommand) {
			if _, err := n.ProposeLogoutStep(ctx, machine.LogoutCommand{Step: machine.LogoutAged, Logouts: part}); err != nil {
				return err
			}
		}
		return nil
	}
}
