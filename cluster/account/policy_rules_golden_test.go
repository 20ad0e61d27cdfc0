package account

import "testing"

func init() {
	goldenCommands["command-waive"] = goldenCommand(func(c *Command) {
		c.Waive, c.Rules = &Waive{Application: "vpn", Person: "id-1"}, &RuleChoice{Version: "5f0c2a91d7e3b846", Names: []string{"office"}}
	})
	goldenCommands["command-report-refusal"] = goldenCommand(func(c *Command) {
		c.ReportRefusal, c.Claims.Occasion = &ReportRefusal{Reason: reasonNoMethod}, Occasion{"Wiki", "Norway", ForBrowser}
	})
	goldenCommands["command-count-refusals"] = goldenCommand(func(c *Command) { c.CountRefusals = &CountRefusals{} })
}

// Nodes of two releases must agree on both.
func TestWaiverIDsAndRuleVersionsNeverChange(t *testing.T) {
	s := &State{Salt: []byte("0123456789abcdef"), Person: Person{ID: "id-1"}, Management: Management{From: start}}
	p := Policy{ManagedPolicy: ManagedPolicy{Managed: true}, AccessPolicy: AccessPolicy{Rules: Rules{{Name: "a", RememberDays: new(0)}}}}
	if got := s.WaiverID(p, start) + " " + p.ComputeRulesVersion(); got != "DCvOnLxg 9574a2511727e6fa" {
		t.Errorf("the id and the version are %s", got)
	}
}
