package account

import "slices"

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

// allowsNoCode reports whether the chosen rules refuse every kind of code. choice may be nil.
func (p AccessPolicy) allowsNoCode(choice *RuleChoice) bool {
	return !slices.ContainsFunc([]string{methodOTP, methodPhone, methodBackupCode}, func(method string) bool {
		return !p.refusesProof(choice, ruledProof{method: method})
	})
}

// findRefusingRule names the rule that has kept the person out, for the log; empty if none has.
func (d *Decision) findRefusingRule(policy Policy, prev *State, cmd *Command, proof ruledProof) string {
	hasNoMethod := cmd.ReportRefusal != nil && cmd.ReportRefusal.Reason == reasonNoMethod
	if d.Result.Outcome != RefusedByRule && !hasNoMethod {
		return ""
	}

	ofSignIn := &RuleChoice{}
	if signIn := prev.SignIn(cmd.findSignInToFinish()); signIn != nil {
		ofSignIn.Names = signIn.LimitingRules
	}
	proofs := []ruledProof{proof}
	switch now := committedTime(prev, cmd); {
	case hasNoMethod:
		proofs = prev.listPossibleProofs(policy, now)
		if policy.allowsNoCode(cmd.Rules) { // that closes an application without passkeys, whatever the account has
			proofs = append(proofs, ruledProof{method: methodOTP})
		}
	case proof.method == "": // a code that wasn't compared
		proofs = append(proofs, prev.listCodeProofs(policy, cmd, now)...)
	}

	for _, proof := range proofs {
		for _, choice := range []*RuleChoice{cmd.Rules, ofSignIn} {
			if name := policy.findRuleAgainst(choice, proof); name != "" {
				return name
			}
		}
	}
	return ""
}

// listPossibleProofs describes how access rules would see a sign-in with each seed, phone and passkey of the account. s
// may be nil.
func (s *State) listPossibleProofs(policy Policy, now Time) (proofs []ruledProof) {
	if s == nil {
		return nil
	}

	for i := range s.Credentials {
		proofs = append(proofs, s.describeProof(policy, methodOTP, s.Credentials[i].ID, now))
	}
	for _, phone := range s.Phones {
		proofs = append(proofs, s.describeProof(policy, methodPhone, phone.ID, now))
	}
	for i := range s.Passkeys.List {
		passkey, method := &s.Passkeys.List[i], methodPasskey
		if passkey.IsWaiting(now) {
			method = sessionMethodNewPasskey
		}
		proofs = append(proofs, s.describeProof(policy, method, passkey.ID, now))
	}
	return proofs
}
