package node

import (
	"testing"

	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
)

func TestReachableLevelWaitsForDeadMembersOnlyAboveTheFloor(t *testing.T) {
	newest, floor := machine.Known, uint32(machine.Floor)
	members := []machine.Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}, {ID: "removed", Retired: true}}

	for name, c := range map[string]struct {
		third    engine.MemberStatus
		noQuorum bool
		want     uint32
	}{
		"all run this release":            {third: engine.MemberStatus{IsHeard: true, Level: newest}, want: newest},
		"one runs the last release":       {third: engine.MemberStatus{IsHeard: true, Level: floor}, want: floor},
		"one is dead":                     {want: floor},
		"one runs an older release":       {third: engine.MemberStatus{IsHeard: true, Level: floor - 1}},
		"an older one has missed a ping":  {third: engine.MemberStatus{Level: floor - 1}},
		"one is too old to report levels": {third: engine.MemberStatus{IsHeard: true}},
		"no majority has answered":        {noQuorum: true},
	} {
		c.third.ID = "n3"
		status := engine.Status{HasQuorum: !c.noQuorum, Members: []engine.MemberStatus{
			{Member: engine.Member{ID: "n1"}, IsHeard: true, Level: newest},
			{Member: engine.Member{ID: "n2"}, IsHeard: true, Level: newest},
			{Member: engine.Member{ID: "removed"}, IsHeard: true, Level: 1},
			c.third,
		}}

		if got := findReachableLevel(members, status); got != c.want {
			t.Errorf("%s: got level %d, want %d", name, got, c.want)
		}
	}
}
