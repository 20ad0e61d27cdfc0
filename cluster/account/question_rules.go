package account

import "slices"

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

// refuses reports whether m, a set of forbidden sign-in methods, contains the method that was used, or one that its
// credential also counts as (see InheritedMethod).
func (m MethodSet) refuses(proof ruledProof) bool {
	return m.has(proof.method) || slices.ContainsFunc(proof.inherited, m.has)
}

// refusesProof reports whether one of the chosen rules refuses a proof. Report-only rules are ignored.
func (p AccessPolicy) refusesProof(choice *RuleChoice, proof ruledProof) bool {
	return p.findRuleAgainst(choice, proof) != ""
}

// findRuleAgainst names the first of the chosen access rules that refuses this second factor, or returns "". It ignores
// report-only rules.
func (p AccessPolicy) findRuleAgainst(choice *RuleChoice, proof ruledProof) string {
	for _, rule := range p.listChosenRules(choice) {
		if !rule.ReportOnly && rule.refuses(proof) {
			return rule.Name
		}
	}
	return ""
}

// RefusesEveryProof reports whether one of the chosen rules denies access outright. choice may be nil.
func (p AccessPolicy) RefusesEveryProof(choice *RuleChoice) bool {
	return p.refusesProof(choice, ruledProof{})
}

// RefusesPasswordAlone reports whether one of the chosen rules denies access, or demands a method. choice may be nil.
func (p AccessPolicy) RefusesPasswordAlone(choice *RuleChoice) bool {
	return p.refusesProof(choice, ruledProof{method: methodWaived})
}

// allowsNoCode reports whether the chosen rules refuse every kind of code. choice may be nil.
func (p AccessPolicy) allowsNoCode(choice *RuleChoice) bool {
	return !slices.ContainsFunc([]string{methodOTP, methodPhone, methodBackupCode}, func(method string) bool {
		return !p.refusesProof(choice, ruledProof{method: method})
	})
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

// listLimitingRules names the access rules that restrict a sign-in: for each method, the first of the chosen rules that
// refuses it. choice may be nil.
func (p AccessPolicy) listLimitingRules(choice *RuleChoice) (names []string) {
	for _, method := range ruleMethods {
		if name := p.findRuleAgainst(choice, ruledProof{method: method}); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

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

// ruleMethodOfSession maps a session's method to its name in access rules, where the two differ.
var ruleMethodOfSession = map[string]string{"device": methodBrowser, "sms": methodPhone, "tel": methodPhone, sessionMethodNewPasskey: methodOTP}

// ListInheritedMethods returns the methods that an access rule must allow, besides the credential's own, to accept the
// credential. waitsUntil is when the last temporary one expires, or 0 if there is none. policy.Level must be set.
func (s *State) ListInheritedMethods(policy Policy, credentialID string, now Time) (methods []string, waitsUntil Time) {
	if policy.Level < levelInheritedMethods {
		return nil, 0
	}

	hasRecord := false
	for _, inherited := range s.Inherited {
		if inherited.Until = s.findEndOfWait(inherited, now); inherited.Credential != credentialID ||
			now >= inherited.Until {
			continue
		}
		hasRecord = true
		if inherited.Method != methodPasskey {
			methods = append(methods, inherited.Method)
		}
		if inherited.Until != MaxTime {
			waitsUntil = max(waitsUntil, inherited.Until)
		}
	}

	// A device's signature is worth what its codes are. So is a browser that became trusted at an earlier level.
	if credential := s.Find(credentialID); credential != nil && credential.Kind == Device ||
		s.Browser(credentialID) != nil && !hasRecord {
		methods = append(methods, methodOTP)
	}
	return methods, waitsUntil
}

// findEndOfWait returns when a new credential stops counting as the sign-in method that authorised its addition. For a
// seed, the time only starts to run with its first code, because only then is the owner told of it.
func (s *State) findEndOfWait(inherited InheritedMethod, now Time) Time {
	if credential := s.Find(inherited.Credential); credential != nil && credential.Unused && now > credential.Added {
		return min(inherited.Until+now-credential.Added, MaxTime)
	}
	return inherited.Until
}

// IsSessionRefusedByRules reports whether one of the chosen access rules refuses the second factor with which the
// session was opened. policy.Level must be set.
func (s *State) IsSessionRefusedByRules(policy Policy, choice *RuleChoice, session *Session, now Time) bool {
	return policy.refusesProof(choice, s.describeProof(policy, session.Method, session.Credential, now))
}

// IsEveryCodeRefusedByRules reports whether cmd is an attempt with a code that the access rules would refuse even if it
// were right. The node then skips the comparison, so the refusal doesn't count towards the lockout. Otherwise, right
// codes that one application refuses would lock the account for all the others. s may be nil, and policy.Level must be
// set.
func (s *State) IsEveryCodeRefusedByRules(policy Policy, cmd *Command) bool {
	if policy.Level < levelRulesRefuseUncompared || cmd.Verify == nil && cmd.Enter == nil {
		return false
	}

	now, signInID := committedTime(s, cmd), cmd.findSignInToFinish()
	var limits MethodLimits
	if signIn := s.SignIn(signInID); signIn != nil && signIn.Open(now) {
		limits = signIn.Limits
	} else if signInID != "" { // it has ended, and that is the answer
		return false
	}
	if _, isLocked := s.LockedAt(cmd.Time); isLocked || cmd.Rules == nil && limits.Refused == 0 {
		return false
	}

	return !slices.ContainsFunc(s.listCodeProofs(policy, cmd, now), func(proof ruledProof) bool {
		return !limits.Refused.refuses(proof) && !policy.refusesProof(cmd.Rules, proof)
	})
}

// listCodeProofs lists what a submitted code could count as under the access rules: a code of each seed, and each live
// code that was sent to a phone. A name without a seed is treated as if it had one.
func (s *State) listCodeProofs(policy Policy, cmd *Command, now Time) (proofs []ruledProof) {
	for i := 0; s != nil && i < len(s.Credentials); i++ {
		proofs = append(proofs, s.describeProof(policy, methodOTP, s.Credentials[i].ID, now))
	}
	if len(proofs) == 0 {
		proofs = append(proofs, ruledProof{method: methodOTP})
	}

	if cmd.Enter != nil {
		for _, code := range s.Live(cmd.Enter.SignIn, now) {
			if CodeMethod(code.Channel) == methodPhone {
				proofs = append(proofs, s.describeProof(policy, methodPhone, credentialOfChannel(code.Channel), now))
			}
		}
	}
	return proofs
}
