package account

func (q *Verify) decide(policy Policy, prev *State, cmd *Command) Decision {
	if refusal := prev.CheckConfirmation(q); refusal != Done {
		return refuseIgnoringProof(policy, prev, cmd, refusal)
	}
	if prev = prev.orPhantom(cmd); prev == nil {
		return staleDecision
	}

	// A locked account gives its answer before anyone looks at what matched.
	if retryAt, locked := prev.LockedAt(cmd.Time); locked {
		return refuseLocked(prev, cmd, verdict{
			outcome: Locked, retryAt: retryAt, key: prev.lastUsedCredential(q.Device), macs: q.MACs,
		})
	}
	if prev.wrongTextIndex(q.Repeat) >= 0 {
		return refuseRepeatedText(prev, q.Repeat, q.MACs)
	}
	if prev.lacksRepeatMAC(q.Repeat) {
		return staleDecision
	}
	if !q.Evaluated || q.Keys != prev.Keys || cmd.Time < prev.Time-MaxLag {
		return staleDecision
	}

	next := nextState(prev, cmd)
	spent := policy.Level >= levelSpentForAllCredentials && prev.isCodeSpent(q.Matches, cmd.Time)
	for _, match := range q.Matches {
		i := prev.credentialIndexOfMatch(q.Device, match, cmd.Time)
		if i < 0 || spent || match.Step <= prev.Credentials[i].Watermark {
			continue
		}
		if prev.isBarredByAccountOrPolicy(policy, match.Credential) {
			next.chargeFailure(prev.attemptCost(q.Device), next.Time)
			return recordWrongCode(policy, next, cmd,
				verdict{outcome: Suspended, key: &prev.Credentials[i], macs: q.MACs}, q.Repeat)
		}
		next.acceptCode(policy, i, match.Step, cmd)
		credential := &next.Credentials[i]
		return saveAndRemember(next, cmd, verdict{
			outcome: Accepted, credential: credential.ID, key: credential, macs: q.MACs,
		})
	}

	// A spent code costs as much as a wrong one. Otherwise somebody who saw it over a shoulder could try similar codes
	// for free, or learn from the lock that it was right.
	next.chargeFailure(prev.attemptCost(q.Device), next.Time)
	for _, match := range q.Matches {
		if i := prev.credentialIndexOfMatch(q.Device, match, cmd.Time); i >= 0 {
			if prev.needsRepeatMAC(policy, q.Repeat, q.Matches) {
				return staleDecision
			}
			return recordWrongCode(policy, next, cmd,
				verdict{outcome: Spent, key: &prev.Credentials[i], macs: q.MACs}, q.Repeat)
		}
	}
	return recordWrongCode(policy, next, cmd,
		verdict{outcome: Wrong, key: prev.lastUsedCredential(q.Device), macs: q.MACs}, q.Repeat)
}
