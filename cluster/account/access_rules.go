package account

import (
	"slices"
	"strings"
)

// RuleChoice names the access rules that a connector has selected for a request. If the connector lacks a fact, such as
// the person's IP address, it names several, and all of them are enforced.
type RuleChoice struct {
	Version string   `cbor:"1,keyasint,omitempty"` // the AccessPolicy.RulesVersion that the connector has
	Names   []string `cbor:"2,keyasint,omitempty"`
}

// validate checks the lengths of the choice's fields. q may be nil.
func (q *RuleChoice) validate(v *validation) {
	if q == nil {
		return
	}
	v.checkText("version of the rules", q.Version, 0, MaxID)
	v.check(len(q.Names) <= maxRules, "rules", "too many")
	for _, name := range q.Names {
		v.checkText("rule", name, 1, maxRuleName)
	}
}

// KnowsChoice reports whether choice has the current version of the rules, and names only rules that exist.
func (p AccessPolicy) KnowsChoice(choice *RuleChoice) bool {
	return choice.Version == p.RulesVersion &&
		!slices.ContainsFunc(choice.Names, func(name string) bool { return p.findRule(name) == nil })
}

// listChosenRules returns the rules that choice names, skipping unknown names. choice may be nil.
func (p AccessPolicy) listChosenRules(choice *RuleChoice) (rules []*Rule) {
	for i := 0; choice != nil && i < len(choice.Names); i++ {
		if rule := p.findRule(choice.Names[i]); rule != nil {
			rules = append(rules, rule)
		}
	}
	return rules
}

// MethodLimits records which methods the access rules refused, or only reported, when a sign-in began.
type MethodLimits struct {
	Refused  MethodSet `cbor:"1,keyasint,omitempty"`
	Reported MethodSet `cbor:"2,keyasint,omitempty"` // would be refused by rules with report_only
}

// MethodSet is a set of sign-in methods. Bit i stands for ruleMethods[i].
type MethodSet uint8

func (m MethodSet) has(method string) bool {
	i := slices.Index(ruleMethods, method)
	return i >= 0 && m&(1<<i) != 0
}

// refuses reports whether m, a set of forbidden sign-in methods, contains the method that was used, or one that its
// credential also counts as (see InheritedMethod).
func (m MethodSet) refuses(proof ruledProof) bool {
	return m.has(proof.method) || slices.ContainsFunc(proof.inherited, m.has)
}

func (p AccessPolicy) findMethodLimits(choice *RuleChoice) (limits MethodLimits) {
	for _, rule := range p.listChosenRules(choice) {
		for i, method := range ruleMethods {
			switch {
			case !rule.refuses(ruledProof{method: method}):
			case rule.ReportOnly:
				limits.Reported |= 1 << i
			default:
				limits.Refused |= 1 << i
			}
		}
	}
	return limits
}

// ruledProof holds the properties of a second-factor proof that access rules check. The zero value means that nothing
// has been proved yet.
type ruledProof struct {
	method     string   // one of ruleMethods, or methodWaived
	inherited  []string // see ListInheritedMethods
	browserAge Time
}

func (r *Rule) refuses(proof ruledProof) bool {
	isUnlisted := func(method string) bool { return !slices.Contains(r.Methods, method) }

	switch {
	case r.Deny:
		return true
	case proof.method != "" && len(r.Methods) > 0 && isUnlisted(proof.method):
		return true
	case slices.ContainsFunc(proof.inherited, isUnlisted) && slices.ContainsFunc(r.Methods, isFactorMethod):
		return true // a rule for app passwords or browsers alone prefers no factor, and one has to add them
	}
	return proof.method == methodBrowser && r.RememberDays != nil && proof.browserAge >= Time(*r.RememberDays)*dayLength
}

// refusesProof reports whether one of the chosen rules refuses a proof. Report-only rules are ignored.
func (p AccessPolicy) refusesProof(choice *RuleChoice, proof ruledProof) bool {
	return p.findRuleAgainst(choice, proof) != ""
}

// ruleMethodOfSession maps a session's method to its name in access rules, where the two differ.
var ruleMethodOfSession = map[string]string{"device": methodBrowser, "sms": methodPhone, "tel": methodPhone, sessionMethodNewPasskey: methodOTP}

func (s *State) describeProof(policy Policy, sessionMethod, credential string, now Time) ruledProof {
	proof := ruledProof{method: sessionMethod}
	if method, differs := ruleMethodOfSession[sessionMethod]; differs {
		proof.method = method
	}
	proof.inherited, _ = s.ListInheritedMethods(policy, credential, now)

	if browser := s.Browser(credential); browser != nil {
		proof.browserAge = max(now-browser.Added, 0)
	} else if device := s.Find(credential); device != nil && policy.Level >= levelInheritedMethods {
		proof.browserAge = max(now-device.Added, 0)
	}
	return proof
}

// findAcceptedProof describes the second factor with which a decision lets somebody in, so that access rules can check
// it.
func (d *Decision) findAcceptedProof(policy Policy, prev *State, cmd *Command) ruledProof {
	now := committedTime(prev, cmd)
	switch {
	case cmd.IssueToken != nil && d.Result.Outcome == Done:
		session := prev.Sessions.FindByKey(cmd.IssueToken.Grant.KeyID)
		return prev.describeProof(policy, session.Method, session.Credential, now)
	case d.Result.Outcome == Waived:
		return ruledProof{method: methodWaived}
	case d.Result.Outcome != Accepted:
		return ruledProof{}
	case cmd.VerifyAppPassword != nil:
		return prev.describeProof(policy, methodAppPassword, d.Result.Credential, now)
	case cmd.VerifyTwoStep != nil:
		return ruledProof{method: methodPhone}
	}

	signIn := d.Next.SignIn(cmd.findSignInToFinish())
	if signIn == nil {
		signIn = &SignIn{By: d.Result.Credential}
	}
	return prev.describeProof(policy, d.Next.findSessionMethod(cmd, signIn), signIn.Prover(), now)
}

// IsSessionRefusedByRules reports whether one of the chosen access rules refuses the second factor with which the
// session was opened. policy.Level must be set.
func (s *State) IsSessionRefusedByRules(policy Policy, choice *RuleChoice, session *Session, now Time) bool {
	return policy.refusesProof(choice, s.describeProof(policy, session.Method, session.Credential, now))
}

// Texts that name access rules in the detail of a log entry. They are signed: never change one.
const (
	ruleDetail         = "rule "
	reportedRuleDetail = "would be refused by rule "
	rulesOfSignIn      = "of the sign-in"
	maxLoggedRules     = 8
)

// enforceRules returns the decision, or a refusal if the access rules of the command or of its sign-in forbid it. It
// names the rules in the log entry. Apply calls it for every command, so that no kind of proof can forget it.
func enforceRules(policy Policy, prev *State, cmd *Command, decision Decision) Decision {
	var limits MethodLimits
	if signIn := prev.SignIn(cmd.findSignInToFinish()); signIn != nil {
		limits = signIn.Limits
	}
	switch {
	case cmd.Rules == nil && limits == MethodLimits{}, decision.Entry == nil, decision.Result.Outcome == Locked:
		return decision
	case cmd.Rules != nil && !policy.KnowsChoice(cmd.Rules):
		return refuseIgnoringProof(policy, prev, cmd, RulesChanged)
	}

	proof := decision.findAcceptedProof(policy, prev, cmd)
	isRefused := limits.Refused.refuses(proof)
	var details []string
	for _, rule := range policy.listChosenRules(cmd.Rules) {
		if rule.ReportOnly && rule.refuses(proof) {
			details = append(details, reportedRuleDetail+rule.Name)
			continue
		}
		details = append(details, ruleDetail+rule.Name)
		isRefused = isRefused || rule.refuses(proof)
	}

	if len(details) == 0 && limits.Reported.refuses(proof) {
		details = append(details, reportedRuleDetail+rulesOfSignIn)
	}
	if isRefused {
		decision = refuseByRule(policy, prev, cmd, decision)
	}
	decision.refusingRule = decision.findRefusingRule(policy, prev, cmd, proof)
	if decision.Entry != nil {
		decision.Entry.Detail = addRuleDetails(decision.Entry.Detail, details[:min(len(details), maxLoggedRules)])
	}
	return decision
}

// refuseByRule returns the RefusedByRule decision that replaces the original decision. The new log entry
// keeps what the original entry says about the application. It omits a passkey's challenge, because front-ends look for
// the challenge in a receipt as evidence that the sign-in succeeded.
func refuseByRule(policy Policy, prev *State, cmd *Command, original Decision) Decision {
	decision := refuseIgnoringProof(policy, prev, cmd, RefusedByRule)
	if original.Result.Outcome == Accepted {
		prover := original.findProver(cmd)
		if policy.Level >= levelRightCodeIsNoGuess && cmd.hasComparedCode() {
			decision = spareRightCode(prev, cmd, prover, decision)
		}
		decision.refusedProver = prover
	}
	if decision.Entry != nil {
		decision.Entry.Subject = original.Entry.Subject
		if cmd.Begin != nil || cmd.IssueToken != nil || cmd.Waive != nil {
			decision.Entry.Detail = original.Entry.Detail
		}
	}
	return decision
}

// addRuleDetails inserts the texts about rules into a log entry's detail. They go before the service, which is a
// client's own text and so comes last.
func addRuleDetails(detail string, added []string) string {
	parts := strings.Split(detail, ", ")
	at := slices.IndexFunc(parts, func(part string) bool { return strings.HasPrefix(part, ServiceDetail) })
	switch {
	case detail == "":
		return strings.Join(added, ", ")
	case at < 0:
		at = len(parts)
	}
	return strings.Join(slices.Insert(parts, at, added...), ", ")
}
