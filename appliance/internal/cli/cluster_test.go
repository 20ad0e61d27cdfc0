package cli

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
)

// A node chooses its own address, and the text of its errors. It could erase the warnings before its own.
func TestANodeCantSteerTheTerminal(t *testing.T) {
	n := nodeStatus{ID: "n2", APIAddress: "\x1b[2J:1"}
	n.queryNode(t.Context(), nil)
	var said bytes.Buffer
	for _, trouble := range (&clusterStatus{Nodes: []nodeStatus{n}}).listTroubles(time.Now()) {
		(&term.Terminal{Err: &said}).Say("%s", trouble.Text)
	}
	if got := said.String(); strings.Contains(got, "\x1b") || !strings.Contains(got, "n2") {
		t.Errorf("the terminal gets %q", got)
	}
}

func TestStatusListsTroublesWorstFirst(t *testing.T) {
	now := time.Date(2026, 7, 1, 0, 0, 0, 0, time.UTC)
	each := func(change func(*nodeStatus)) func(*clusterStatus) {
		return func(s *clusterStatus) {
			for i := range s.Nodes {
				change(&s.Nodes[i])
			}
		}
	}
	doubt := func(n *nodeStatus) { n.Ready, n.failedChecks = false, []wire.FieldError{{Field: "clock"}} }
	expired := []wire.Trouble{{Cause: "disk-low", Severity: "warning"}, {Cause: "client-expired", Severity: "critical", Subject: "web"}}
	for name, c := range map[string]struct {
		change func(*clusterStatus)
		want   string // causes; critical ones with !
	}{
		"all is well":      {func(*clusterStatus) {}, ""},
		"a node is down":   {func(s *clusterStatus) { s.Nodes[1] = nodeStatus{ID: "n1", unreachableReason: "refused"} }, "node-down no-failover"},
		"no quorum":        {func(s *clusterStatus) { s.Quorum = false }, "no-quorum!"},
		"clocks in doubt":  {each(doubt), "no-node-ready! node-not-ready! node-not-ready! node-not-ready!"},
		"all were stepped": {each(func(n *nodeStatus) { doubt(n); n.ownView.Troubles = []wire.Trouble{{Cause: "clock-off", Node: n.ID}} }), "no-node-ready! node-not-ready! node-not-ready! node-not-ready!"},
		"no schedule":      {each(func(n *nodeStatus) { n.ownView.Backup = nil }), "no-backups"},
		"no backup yet":    {each(func(n *nodeStatus) { n.ownView.Backup = &wire.LastBackup{} }), "backup-old"},
		"just started":     {each(func(n *nodeStatus) { n.ownView.Backup = &wire.LastBackup{Unknown: true} }), ""},
		"a backup fails":   {func(s *clusterStatus) { s.Nodes[0].ownView.Backup.Problem = "full" }, "backup-failed"},
		"all report it":    {each(func(n *nodeStatus) { n.ownView.Troubles = expired }), "client-expired! disk-low"},
		"by a wrong clock": {func(s *clusterStatus) { doubt(&s.Nodes[0]); s.Nodes[0].ownView.Troubles = expired }, "node-not-ready"},
		"two logs":         {func(s *clusterStatus) { s.Nodes[2].logRoot = []byte{2} }, "logs-differ!"},
		"a learner":        {func(s *clusterStatus) { s.Nodes[2].Role = "learner" }, "too-few-nodes"},
		"no key of a day":  {func(s *clusterStatus) { s.Nodes[2].ownView.DayKeyProblem = "the TPM has no room" }, "setup"},
		"a weak module":    {func(s *clusterStatus) { s.Nodes[2].ownView.ModuleWarning = "its firmware leaks" }, "setup"},
	} {
		s := &clusterStatus{Quorum: true, Approvals: 2, FeatureLevel: 4}
		for i := range 3 {
			s.Nodes = append(s.Nodes, nodeStatus{
				ID: fmt.Sprint("n", i), Ready: true, Version: "1", KnownLevel: 4, logRoot: []byte{1},
				ownView: wire.Cluster{Backup: &wire.LastBackup{MadeAt: now.Add(-time.Hour)}},
			})
		}
		c.change(s)
		var got []string
		for _, trouble := range s.listTroubles(now) {
			got = append(got, trouble.Cause+map[string]string{"critical": "!", "warning": ""}[trouble.Severity])
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestManyTroublesOfOneCauseDontHideOthers(t *testing.T) {
	shown := abridgeTroubles(append(make([]wire.Trouble, maxTroublesPerKind+30), wire.Trouble{Cause: "disk-low"}))
	if len(shown) != maxTroublesPerKind+2 || !strings.HasPrefix(shown[maxTroublesPerKind].Text, "30 more") || shown[maxTroublesPerKind+1].Cause != "disk-low" {
		t.Errorf("people see %+v", shown)
	}
}
