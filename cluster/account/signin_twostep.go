package account

import (
	"crypto/subtle"
	"slices"
)

func (q *SendTwoStep) decide(policy Policy, prev *State, cmd *Command) Decision {
	if len(cmd.Salt) != SaltSize {
		return staleDecision
	}

	prev = prev.orPhantom(cmd)
	next := nextState(prev, cmd)
	result := verdict{outcome: NotFound, subject: q.Phone}
	phone, real := prev.StepPhone(q.Phone)
	if phone == nil {
		return saveAndRemember(next, cmd, result)
	}

	result.subject = phone.ID
	switch {
	case real && prev.Enrolment.Mode != TwoStep && policy.isTooLateToConfirm(cmd, phone.Added, next.Time):
		result.outcome = Ended
		return saveAndRemember(next, cmd, result)
	case !policy.Gateway:
		result.outcome = RefusedByPolicy
		return saveAndRemember(next, cmd, result)
	case policy.NoticesFull:
		result.outcome = Full
		return saveAndRemember(next, cmd, result)
	case !prev.hasTwoStepGuessesLeft():
		result.outcome = TooMany
		return saveAndRemember(next, cmd, result)
	}

	if retryAt, ok := next.recordTwoStepSendIfAllowed(policy); !ok {
		result.outcome, result.retryAt = TooSoon, retryAt
		return saveAndRemember(next, cmd, result)
	}

	next.TwoStep.Made++
	next.TwoStep.Code, next.TwoStep.To, next.TwoStep.Until =
		next.TwoStep.Made, phone.ID, next.Time+policy.signInLifetime()
	next.startDelayIfOverBudget()
	result.outcome, result.credential = Done, phone.ID

	decision := saveAndRemember(next, cmd, result)
	decision.addEntry(opMakeCode, CodeKey, phone.ID)
	if real && !prev.isBarredByAccount(phone.ID) {
		decision.addNotices(cmd, Notice{
			Kind: NoticeSend, Phone: phone.ID, Number: phone.Number, Voice: q.Voice, N: next.TwoStep.Code,
			Expires: next.TwoStep.Until,
			TwoStep: true,
		})
	}
	return decision
}

// recordTwoStepSendIfAllowed applies the rate limits for codes of two-step verification. It records a code that is sent now, or
// returns the time from which one is allowed. s is the new state.
func (s *State) recordTwoStepSendIfAllowed(policy Policy) (retryAt Time, ok bool) {
	recent := s.TwoStep.Sent
	for len(recent) > 0 && s.Time-recent[0] >= SendsWithin {
		recent = recent[1:]
	}
	if n := len(recent); n > 0 {
		retryAt = recent[n-1] + policy.sendCooldown()
		if most := policy.sendsPerPhone(); n >= most {
			retryAt = max(retryAt, recent[n-most]+SendsWithin)
		}
	}

	if retryAt > s.Time {
		return retryAt, false
	}
	s.TwoStep.Sent = append(slices.Clone(recent), s.Time)
	return 0, true
}

// decide checks a two-step code or the recovery key. A code allows one attempt: right or wrong, it is invalid
// afterwards.
func (q *VerifyTwoStep) decide(policy Policy, prev *State, cmd *Command) Decision {
	result := verdict{macs: q.MACs, clusterKey: CodeKey}
	if q.Recovery {
		result.clusterKey = PepperKey
	}

	if prev == nil && !q.Recovery {
		result.outcome = Ended
		return logOnly(nil, cmd, result)
	}
	if prev = prev.orPhantom(cmd); prev == nil {
		return staleDecision
	}
	if retryAt, locked := prev.LockedAt(cmd.Time); locked {
		result.outcome, result.retryAt = Locked, retryAt
		return refuseLocked(prev, cmd, result)
	}
	if q.Recovery {
		return q.decideRecoveryKey(prev, cmd, result)
	}

	next := nextState(prev, cmd)
	code, to := prev.LiveStepCode(next.Time)
	phone, real := prev.StepPhone(to)
	pending := real && phone != nil && prev.Enrolment.Mode != TwoStep
	switch {
	case code == 0,
		policy.Level >= levelPendingPhoneCodesExpire && pending &&
			policy.isTooLateToConfirm(cmd, phone.Added, next.Time):
		result.outcome = Ended // whatever was typed, so nothing is charged
		return saveAndRemember(next, cmd, result)
	case !q.Evaluated || q.Code != code || cmd.Time < prev.Time-MaxLag:
		return staleDecision
	}

	result.subject = to
	next.clearTwoStepCode()
	if !q.Matched || !real || prev.isBarredByAccount(to) {
		next.TwoStep.Wrong++
		next.chargeFailure(twoStepCodeCost, next.Time)
		result.outcome = wrongOrSuspended(q.Matched && real)
		return saveAndRemember(next, cmd, result)
	}

	result.outcome, result.credential = Accepted, to
	if prev.Enrolment.Mode == TwoStep {
		next.recordTwoStepProof()
		return saveAndRemember(next, cmd, result)
	}

	// The pending phone is verified. As with other phones, that doesn't end a series of failures: the phone may belong
	// to the person who guesses.
	next.turnOnTwoStep()
	next.TwoStep.Proved, next.TwoStep.Wrong = next.Time, 0

	decision := saveAndRemember(next, cmd, result)
	decision.addEntry(opTurnOnTwoStep, "", to)
	if decision.Entry != nil {
		entry := decision.Also[len(decision.Also)-1]
		entry.KeyVersion, entry.MACs, entry.Outcome = 0, 0, Done.String()
	}
	decision.addNotices(cmd, next.twoStepNotice(NoticeTwoStepOn))
	return decision
}

// decideRecoveryKey checks a typed recovery key. It compares the key's MAC with the stored one, or with a decoy if the
// account has none. A wrong key costs the smallest unit of the guessing budget, although the chance of guessing a key
// is only 2^-130. It doesn't count as one of MaxFailures, because NIST SP 800-63B, Section 5.1.2.2, requires that limit
// only for secrets of less than 64 bits.
func (q *VerifyTwoStep) decideRecoveryKey(prev *State, cmd *Command, result verdict) Decision {
	if len(q.Key) == 0 || q.Pepper != prev.TwoStep.KeyPepper {
		return staleDecision
	}

	stored, there := decoyMAC[:], 0
	if len(prev.TwoStep.Key) == MACSize {
		stored, there = prev.TwoStep.Key, 1
	}

	next := nextState(prev, cmd)
	if right := subtle.ConstantTimeCompare(stored, q.Key)&there == 1; !right || prev.isBarredByAccount(RecoveryKeyID) {
		next.chargeMinorFailure(recoveryKeyCost)
		result.outcome = wrongOrSuspended(right)
		return saveAndRemember(next, cmd, result)
	}

	next.clearTwoStepCode()
	next.recordTwoStepProof()
	result.outcome = Accepted
	decision := saveAndRemember(next, cmd, result)
	decision.addNotices(cmd, next.twoStepNotice(NoticeRecoveryKeyUsed))
	return decision
}

// recordTwoStepProof records a right code or recovery key, which ends every series of failures. s is the new state.
func (s *State) recordTwoStepProof() {
	s.resetFailures()
	s.TwoStep.Proved, s.TwoStep.Wrong = s.Time, 0
}
