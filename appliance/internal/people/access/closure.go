package access

import (
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
)

// Closure says why nobody can sign in to an application, whatever their groups, address and credentials.
type Closure struct{ Application, Why string }

func (c Closure) Error() string {
	return fmt.Sprintf("nobody can sign in to %q: %s. Change that, or remove the application", c.Application, c.Why)
}

// ListClosures names the applications that the rules and the policy close to everybody.
func ListClosures(list *wire.AccessRules, policy Policy, applications []Application) (closures []Closure) {
	for _, a := range applications {
		var reasons []string
		isOpen := false
		for _, d := range listPossibleDecisions(list, a) {
			c := Case{Application: a, Decision: d, Policy: policy}
			if len(c.ListOpenMethods()) > 0 {
				isOpen = true
			} else {
				reasons = append(reasons, c.explainClosure())
			}
		}

		closure := Closure{Application: a.Name, Why: strings.Join(slices.Compact(reasons), "; ")}
		if !isOpen && !slices.Contains(closures, closure) {
			closures = append(closures, closure)
		}
	}
	return closures
}

const whyForSome = "it is for some users or addresses"

// listPossibleDecisions has a decision for each rule that can be the first to match somebody, and one for those whom
// no rule matches.
func listPossibleDecisions(list *wire.AccessRules, a Application) (decisions []Decision) {
	var forEverybody []Step
	addDecision := func(more ...Step) {
		steps := slices.Concat(forEverybody, more)
		decisions = append(decisions, Decision{List: list, Steps: steps, Refusal: findRefusingStep(steps)})
	}

	for _, step := range tryRules(list, facts{application: a}) {
		rule := step.Rule
		lacksAddress := len(rule.Networks)+len(rule.ExceptNetworks) > 0 && a.IgnoresAddress
		switch {
		case step.Match == NoMatch || rule.ReportOnly:
		case step.Match == Matches, lacksAddress && len(rule.Groups)+len(rule.ExceptGroups) == 0:
			forEverybody = append(forEverybody, step)
		case !lacksAddress: // otherwise it spares nobody the later rules
			step.Why = whyForSome
			addDecision(step)
		}
	}

	addDecision()
	return decisions
}
