package node

import (
	"testing"

	"strongroom.internal/cluster"
	"strongroom.internal/cluster/machine"
)

func TestReachableLevelWaitsForDeadMembersOnlyAboveTheFloor(t *testing.T) {
	newest, floor := machine.Known, uint32(machine.Floor)
	members := []machine.Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}, {ID: "removed", Retired: true}}

	for name, c := range map[string]struct {
		third    cluster.MemberStatus
		noQuorum bool
		want     uint32
	}{
		"all run this release":            {third: cluster.MemberStatus{IsHeard: true, Level: newest}, want: newest},
		"one runs the last release":       {third: cluster.MemberStatus{IsHeard: true, Level: floor}, want: floor},
		"one is dead":                     {want: floor},
		"one runs an older release":       {third: cluster.MemberStatus{IsHeard: true, Level: floor - 1}},
		"an older one has missed a ping":  {third: cluster.MemberStatus{Level: floor - 1}},
		"one is too old to report levels": {third: cluster.MemberStatus{IsHeard: true}},
		"no majority has answered":        {noQuorum: true},
	} {
		c.third.ID = "n3"
		status := cluster.Status{HasQuorum: !c.noQuorum, Members: []cluster.MemberStatus{
			{Member: cluster.Member{ID: "n1"}, IsHeard: true, Level: newest},
			{Member: cluster.Member{ID: "n2"}, IsHeard: true, Level: newest},
			{Member: cluster.Member{ID: "removed"}, IsHeard: true, Level: 1},
			c.third,
		}}

		if got := findReachableLevel(members, status); got != c.want {
			t.Errorf("%s: got level %d, want %d", name, got, c.want)
		}
	}
}
