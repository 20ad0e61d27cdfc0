package node_test

import (
	"errors"
	"testing"

	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

func TestNodeBelowTheFloorChangesNothingUntilTheLevelRises(t *testing.T) {
	t.Parallel()
	n, raiseLevel := nodetest.NewBelowFloor(t)
	sizeBefore := n.Members.Status().LogSize

	_, _, err := n.ProposeCluster(t.Context(), machine.Command{Install: &machine.Install{Node: n.NodeID}})
	if !errors.As(err, new(node.FloorError)) || !errors.Is(err, node.ErrUnavailable) {
		t.Errorf("a command below the floor: %v", err)
	}
	if size := n.Members.Status().LogSize; size != sizeBefore {
		t.Errorf("the log has grown from %d to %d entries", sizeBefore, size)
	}

	raiseLevel()
	if _, _, err := n.ProposeCluster(t.Context(), machine.Command{Install: &machine.Install{Node: n.NodeID}}); err != nil {
		t.Errorf("a command after the raise: %v", err)
	}
}

func TestNodeAtTheFloorServesAndRefusesOnlyWhatNeedsTheNewestLevel(t *testing.T) {
	t.Parallel()
	n, _ := nodetest.NewAtEarlierLevel(t)

	if err := n.Usable(); err != nil {
		t.Errorf("it doesn't serve: %v", err)
	}
	if err := n.NeedLevel(t.Context(), machine.Known); !errors.Is(err, node.ErrLevel) {
		t.Errorf("got %v, want ErrLevel", err)
	}
}

// anotherLeader reports that another node leads, which never proposes anything.
type anotherLeader struct{ node.Members }

func (m anotherLeader) Status() engine.Status {
	status := m.Members.Status()
	status.Leader = "n2"
	return status
}

func TestFollowerReachesTheFloorIfTheLeaderDoesNot(t *testing.T) {
	t.Parallel()
	n, raiseLevel := nodetest.NewBelowFloor(t, func(c *node.Config) { c.Members = anotherLeader{c.Members} })

	raiseLevel()
	if err := n.CheckFloor(); err != nil {
		t.Error(err)
	}
}
