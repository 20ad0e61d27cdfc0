package cli

import (
	"bytes"
	"regexp"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/appliance/internal/base/term"
)

func TestSummaryMergesNodesAndPutsTheWorstFirst(t *testing.T) {
	warn := func(node, cause, text string) wire.Trouble {
		return (&nodeStatus{ID: node}).attributeTrouble(wire.Trouble{Cause: cause, Severity: "warning", Text: text})
	}
	s := &clusterStatus{
		Troubles: []wire.Trouble{
			warn("n1", "setup", "no user"), warn("n2", "setup", "weak firmware"), warn("n3", "setup", "no user"),
			warn("n1", "disk-low", "5 MiB free"), warn("n2", "disk-low", "7 MiB free"), warn("n4", "node-down", "off"),
			{Severity: "critical", StopsSignIns: true, Text: "expired"},
		},
		Recovery: &wire.DisasterRecovery{
			Verdict: wire.VerdictNo, Reason: "no backup",
			Risks: []wire.Trouble{warn("n1", "pin", "PIN in clear"), warn("n2", "pin", "PIN in clear")},
		},
	}

	var got []string
	for _, problem := range s.summariseProblems() {
		got = append(got, problem.Text)
	}
	want := []string{
		"expired", "the cluster can't be restored, because no backup", "node n4: off",
		"node n1: 5 MiB free; node n2: 7 MiB free", "nodes n1, n2: PIN in clear",
		"nodes n1, n3: no user", "node n2: weak firmware",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}

	var said bytes.Buffer
	s.WaitingProposals = []wire.WaitingProposal{{ID: "k3x7"}}
	(&connection{Terminal: &term.Terminal{Err: &said}}).sayProblems(s)
	order := regexp.MustCompile(`(?s)1\. critical: expired.*2\. recovery: no,.*n4: off.*n1, n2: PIN.*n1, n3: no user.*8\. waiting: `)
	if !order.Match(said.Bytes()) {
		t.Errorf("the status says:\n%s", &said)
	}
}

func TestStrictStatusPassesOnlyWithoutAnyProblem(t *testing.T) {
	warning := []wire.Trouble{{Severity: wire.SeverityWarning}}
	for name, change := range map[string]func(*clusterStatus){
		"a warning":       func(s *clusterStatus) { s.Troubles = warning },
		"a risk":          func(s *clusterStatus) { s.Recovery.Risks = warning },
		"not proved":      func(s *clusterStatus) { s.Recovery.Verdict = wire.VerdictNotProved },
		"no verdict":      func(s *clusterStatus) { s.Recovery = nil },
		"a silent node":   func(s *clusterStatus) { s.Nodes[0].Version = "" },
		"a learner":       func(s *clusterStatus) { s.Nodes[0].Role = "learner" },
		"half an upgrade": func(s *clusterStatus) { s.Nodes[0].KnownLevel++ },
	} {
		s := &clusterStatus{
			Nodes: []nodeStatus{{Version: "1"}}, Recovery: &wire.DisasterRecovery{Verdict: wire.VerdictProved},
		}
		if err := s.checkStrictly(); err != nil {
			t.Fatal(err)
		}

		change(s)
		if err := s.checkStrictly(); exit.Code(err) != exit.Problems {
			t.Errorf("%s: %v", name, err)
		}
	}
}
