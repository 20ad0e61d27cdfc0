package access

import (
	"cmp"
	"context"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// Decision is what the rules and the groups say about one sign-in.
type Decision struct {
	Refusal        // the zero value: the person goes on to their second factor
	List           *wire.AccessRules
	Steps          []Step
	AttributeGroup string // one of Application.AttributeGroups, or empty
}

// Refusal says why no second factor gets a person in.
type Refusal struct {
	Cause  Cause
	Rule   string // with DeniedByRule
	Reason string // for logs and operators
	// IsOfAccountChange says that the application is open, and only the change of the account on the way is refused.
	IsOfAccountChange bool
}

// Cause is as much of a refusal as the person is told.
type Cause int

// The causes.
const (
	NotRefused Cause = iota
	NotAllowed
	DeniedByRule
	BrokenGroup // operators have to mend a setting
)

// ReasonToLog returns the reason of the wire.Refusal to report. It is empty for a denial, which the cluster makes itself.
func (r Refusal) ReasonToLog() string {
	return map[Cause]string{NotAllowed: wire.RefusalNotInGroup, BrokenGroup: wire.RefusalBrokenGroup}[r.Cause]
}

// decide is pure.
func decide(list *wire.AccessRules, f facts) Decision {
	d := Decision{List: list, Steps: tryRules(list, f)}
	var byAttributes Refusal
	d.AttributeGroup, byAttributes = f.pickAttributeGroup()
	d.Refusal = cmp.Or(f.checkAllowedGroups(), findRefusingStep(d.Steps), f.checkRequiredGroups(), byAttributes)
	return d
}

func findRefusingStep(steps []Step) Refusal {
	doubts := ""
	for _, step := range steps {
		switch name := step.Rule.Name; {
		case step.Rule.ReportOnly || step.Match == NoMatch:
		case step.Match == LacksGroup:
			return Refusal{Cause: BrokenGroup, Reason: "the rule " + name + " can't be applied: " + step.Why}
		case step.Rule.Deny:
			return Refusal{Cause: DeniedByRule, Rule: name, Reason: "the rule " + name + " denies it: " + step.Why + doubts}
		case step.Match == MayMatch && step.Why != whyForSome:
			doubts += "; the rule " + name + " might have matched first, but " + step.Why
		}
	}
	return Refusal{}
}

// ListRuleNames lists the rules that the cluster is to enforce, or to report.
func (d Decision) ListRuleNames() (names []string) {
	for _, step := range d.Steps {
		if step.Match >= MayMatch {
			names = append(names, step.Rule.Name)
		}
	}
	return names
}

// AddTo has the cluster enforce the decision's rules for calls with the returned context.
func (d Decision) AddTo(ctx context.Context) context.Context {
	return client.WithRules(ctx, d.List.Version, d.ListRuleNames()...)
}

// FindRuleAgainst names the first rule that refuses a method, or wire.Waived; empty if none does.
func (d Decision) FindRuleAgainst(method string) string {
	for _, step := range d.Steps {
		switch rule := step.Rule; {
		case step.Match < MayMatch || rule.ReportOnly:
		case len(rule.Methods) > 0 && !slices.Contains(rule.Methods, method):
			return rule.Name
		case method == wire.MethodBrowser && rule.RememberDays != nil && *rule.RememberDays == 0:
			return rule.Name
		}
	}
	return ""
}

// KeepAllowed returns those of some methods that no rule refuses.
func (d Decision) KeepAllowed(methods []string) []string {
	return slices.DeleteFunc(slices.Clone(methods), func(method string) bool { return d.FindRuleAgainst(method) != "" })
}

// FindRuleAgainstAge names the first rule for which a browser became trusted too long ago; empty if there is none.
func (d Decision) FindRuleAgainstAge(browser *wire.Credential) string {
	for _, step := range d.Steps {
		days := step.Rule.RememberDays
		isTooOld := days != nil && time.Since(browser.AddedAt) >= time.Duration(*days)*24*time.Hour
		if isTooOld && step.Match >= MayMatch && !step.Rule.ReportOnly {
			return step.Rule.Name
		}
	}
	return ""
}
