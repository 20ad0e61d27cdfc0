package account

import "slices"

// levelRulesRefuseUncompared is the feature level from which a code is refused without being compared if the access
// rules would refuse it anyway.
const levelRulesRefuseUncompared = 7

// levelRightCodeIsNoGuess is the feature level from which spareRightCode applies.
const levelRightCodeIsNoGuess = 8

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
