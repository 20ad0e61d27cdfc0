package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

func newHealthyStatus(nodes int) *clusterStatus {
	s := &clusterStatus{ID: "c", Quorum: true, Approvals: 2, FeatureLevel: 4}
	for i := range nodes {
		s.Nodes = append(s.Nodes, nodeStatus{
			ID: fmt.Sprint("n", i), Ready: true, Version: "1", KnownLevel: 4,
			ownView: wire.Cluster{Backup: &wire.LastBackup{MadeAt: time.Now()}},
		})
	}
	return s
}

func TestStatusWarnsIfOneMoreFailureStopsTheCluster(t *testing.T) {
	for name, c := range map[string]struct {
		nodes         int
		down, unready []int
		cut           [][2]int
		want          string
	}{
		"healthy":                      {nodes: 3},
		"a link between followers":     {nodes: 3, cut: [][2]int{{1, 2}}, want: "n0"},
		"a node is down":               {nodes: 3, down: []int{2}, want: "n0 or n1"},
		"one node isn't ready":         {nodes: 3, unready: []int{2}},
		"only one is ready":            {nodes: 3, unready: []int{0, 2}, want: "n1"},
		"five nodes, one link":         {nodes: 5, cut: [][2]int{{1, 2}}},
		"five nodes, one is down":      {nodes: 5, down: []int{4}},
		"five nodes, two are down":     {nodes: 5, down: []int{3, 4}, want: "n0 or n1 or n2"},
		"five nodes, one down, a star": {nodes: 5, down: []int{4}, cut: [][2]int{{1, 2}, {2, 3}}, want: "n0"},
	} {
		s := newHealthyStatus(c.nodes)
		for _, i := range c.down {
			s.Nodes[i] = nodeStatus{ID: s.Nodes[i].ID, unreachableReason: "refused"}
		}
		for _, i := range c.unready {
			s.Nodes[i].Ready = false
		}
		var reports []wire.Trouble
		for _, link := range c.cut {
			reports = append(reports, wire.Trouble{Cause: "link-cut", Node: s.Nodes[link[0]].ID, Subject: s.Nodes[link[1]].ID})
		}

		got := ""
		for _, trouble := range s.failoverTroubles(reports) {
			got = strings.TrimSuffix(strings.TrimPrefix(trouble.Text, "the cluster stops if node "), " fails")
		}
		if got != c.want {
			t.Errorf("%s: the cluster needs %q, want %q", name, got, c.want)
		}
	}
}

func TestStatusTellsUnreachableFromDown(t *testing.T) {
	slowModule := []wire.Trouble{{Cause: "module-slow", Node: "n1"}}
	for name, c := range map[string]struct {
		contact    *wire.NodeContact
		sinceAsked time.Duration
		want       string
		isTooEarly bool
	}{
		"the others have lost it":      {nil, time.Second, "node-down no-failover", false},
		"it may just have ended":       {&wire.NodeContact{AgeMS: 900, Ready: true}, 100 * time.Millisecond, "node-down no-failover", true},
		"it hangs":                     {&wire.NodeContact{AgeMS: 3500, Ready: true}, 3 * time.Second, "node-down no-failover", false},
		"only this machine misses it":  {&wire.NodeContact{AgeMS: 500, Ready: true}, time.Second, "node-unreachable", false},
		"its TPM is too slow to greet": {&wire.NodeContact{Ready: true, Troubles: slowModule}, time.Second, "node-unreachable module-slow", false},
		"it runs without its module":   {&wire.NodeContact{AgeMS: 500}, time.Second, "node-not-ready", false},
	} {
		s, now := newHealthyStatus(3), time.Now()
		s.Nodes[1] = nodeStatus{ID: "n1", unreachableReason: "no answer", askedAt: now.Add(-c.sinceAsked)}
		isTooEarly := s.noteContacts(wire.Cluster{Nodes: []wire.Node{{ID: "n1", Contact: c.contact}}}, now)

		var causes []string
		for _, trouble := range s.listTroubles(now) {
			causes = append(causes, trouble.Cause)
		}
		if got := strings.Join(causes, " "); got != c.want || isTooEarly != c.isTooEarly {
			t.Errorf("%s: %q, want %q; too early to say: %v", name, got, c.want, isTooEarly)
		}
	}
}
