package nodetest

import (
	"slices"
	"sync/atomic"
	"testing"

	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// NewAtEarlierLevel is New for a cluster that stays at the last release's feature level, until raiseLevel is called.
func NewAtEarlierLevel(t testing.TB, options ...func(*node.Config)) (n *Node, raiseLevel func()) {
	t.Helper()
	return newHeldBack(t, machine.Floor, options)
}

// NewBelowFloor is New for a cluster whose feature level is too low for the node to serve, until raiseLevel is called.
func NewBelowFloor(t testing.TB, options ...func(*node.Config)) (n *Node, raiseLevel func()) {
	t.Helper()
	return newHeldBack(t, machine.Floor-1, options)
}

// newHeldBack is New for a cluster that stays at a feature level, until raiseLevel raises it to the newest one.
func newHeldBack(t testing.TB, level uint32, options []func(*node.Config)) (n *Node, raiseLevel func()) {
	t.Helper()
	members := &olderMembers{level: level}
	n = newNode(t, level, append(options, func(c *node.Config) {
		members.Members, c.Members = c.Members, members
	}))
	return n, func() {
		t.Helper()
		members.isUpgraded.Store(true)
		Eventually(t, func() error { return n.NeedLevel(t.Context(), machine.Known) })
	}
}

// olderMembers reports that the members run an earlier release, until they are upgraded.
type olderMembers struct {
	node.Members
	level      uint32
	isUpgraded atomic.Bool
}

func (m *olderMembers) Status() engine.Status {
	level := m.level
	if m.isUpgraded.Load() {
		level = machine.Known
	}
	status := m.Members.Status()
	status.Members = slices.Clone(status.Members)
	for i := range status.Members {
		status.Members[i].Level = level
	}
	return status
}

// withFoundingLevel changes the feature level in the first command of a cluster.
func withFoundingLevel(founding []byte, level uint32) ([]byte, error) {
	var command machine.Command
	if err := machine.Decode(founding[1:], &command); err != nil { // the first byte says that it is about the cluster
		return nil, err
	}
	command.Found.Level.Number = level
	return command.Encode(), nil
}
