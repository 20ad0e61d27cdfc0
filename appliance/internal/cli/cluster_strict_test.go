package cli

import (
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
)

func TestRemainingStepsEndWithTheDrill(t *testing.T) {
	pinInClear := func(node string) wire.Trouble {
		return wire.Trouble{Cause: "pin-in-clear", Node: node, Text: "node " + node + ": PIN in clear", Fix: "Seal it."}
	}
	s := &clusterStatus{
		Nodes:    []nodeStatus{{ID: "n1", Version: "1"}, {ID: "n2", Version: "1", Role: "learner"}},
		Troubles: []wire.Trouble{{Cause: "software-module", Text: "in software", Fix: "Accept it."}},
		Recovery: &wire.DisasterRecovery{
			Verdict: wire.VerdictNo, Reason: "no backup", Next: "Run the drill.",
			Risks: []wire.Trouble{pinInClear("n1"), pinInClear("n2")},
		},
	}

	got := strings.Join(strings.Fields(strings.Join(s.listRemainingSteps(), " ")), " ")
	want := regexp.MustCompile(`^1\. nodes n1, n2: PIN in clear\. Seal it\. 2\. in software\. Accept it\. ` +
		`3\. node n2 doesn't vote yet\. .* 4\. .*no backup\. Run the drill\.$`)
	if !want.MatchString(got) {
		t.Error(got)
	}
}
