package account

import (
	"slices"
	"strings"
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

// Texts that name access rules in the detail of a log entry. They are signed: never change one.
const (
	ruleDetail         = "rule "
	reportedRuleDetail = "would be refused by rule "
	rulesOfSignIn      = "of the sign-in"
	maxLoggedRules     = 8
)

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

// spareRightCode keeps a right code that a rule refuses from counting towards the lockout, unless it was also compared
// with the codes of another credential. Otherwise, whoever holds a waiting credential could guess those for free.
// prover is the code's credential or channel, and charged is the refusal that counts.
func spareRightCode(prev *State, cmd *Command, prover string, charged Decision) Decision {
	if prev.wasComparedAlone(cmd, prover) {
		return logOnly(prev, cmd, verdict{outcome: RefusedByRule, macs: cmd.macCount()})
	}

	// The seed that was last right is compared first, so its next codes are spared.
	if i := prev.credentialIndex(prover); i >= 0 && !prev.Credentials[i].Unused && charged.Next != nil {
		charged.Next.cloneCredentials()
		charged.Next.Credentials[i].LastUsed = charged.Next.Time
	}
	return charged
}

// wasComparedAlone reports whether the module has found a right code without looking at any other credential. It
// compares all sent codes first, and then the seeds in the order of Candidates until one matches.
func (s *State) wasComparedAlone(cmd *Command, prover string) bool {
	credential, named := credentialOfChannel(prover), ""
	isOfAnother := func(code SignInCode) bool { return credentialOfChannel(code.Channel) != credential }

	switch {
	case cmd.Verify != nil:
		named = cmd.Verify.Device
	case slices.ContainsFunc(s.Live(cmd.Enter.SignIn, cmd.Time), isOfAnother):
		return false
	case prover != credential: // a sent code
		return true
	}

	candidates := s.Candidates(named, cmd.Time)
	return len(candidates) > 0 && candidates[0].Credential.ID == credential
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
