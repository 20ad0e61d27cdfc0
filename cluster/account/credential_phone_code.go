package account

import "slices"

func (q *SendPhone) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{outcome: NotFound, subject: q.Phone}
	i := prev.phoneIndex(q.Phone)
	switch {
	case i < 0:
		return saveAndRemember(next, cmd, result)
	case prev.Phones[i].Verified != 0:
		result.outcome = Exists
		return saveAndRemember(next, cmd, result)
	case policy.isTooLateToConfirm(cmd, prev.Phones[i].Added, next.Time):
		result.outcome = Ended
		return saveAndRemember(next, cmd, result)
	case prev.isBarredByAccount(q.Phone):
		result.outcome = Suspended
		return saveAndRemember(next, cmd, result)
	case !policy.Gateway:
		result.outcome = RefusedByPolicy
		return saveAndRemember(next, cmd, result)
	case policy.NoticesFull:
		result.outcome = Full
		return saveAndRemember(next, cmd, result)
	}

	if retryAt, ok := next.recordSendIfAllowed(policy, prev.Phones[i].Number); !ok {
		result.outcome, result.retryAt = TooSoon, retryAt
		return saveAndRemember(nextState(prev, cmd), cmd, result)
	}

	next.Phones = slices.Clone(prev.Phones)
	phone := &next.Phones[i]
	next.Channels.Made++
	phone.Code, phone.CodeAt = next.Channels.Made, next.Time
	result.outcome = Done

	decision := saveAndRemember(next, cmd, result)
	decision.addEntry(opMakeCode, CodeKey, phone.ID)
	decision.addNotices(cmd, Notice{
		Kind: NoticeSend, Phone: phone.ID, Number: phone.Number, Voice: q.Voice, N: phone.Code,
		Expires: next.Time + policy.signInLifetime(),
	})
	return decision
}

// LivePhoneCode returns the sequence number of the code that would verify a pending phone now, or 0 if there is none.
func (s *State) LivePhoneCode(policy Policy, id string, now Time) uint32 {
	phone := s.Phone(id)
	if phone == nil || s.Phantom || phone.Verified != 0 || max(now, s.Time)-phone.CodeAt >= policy.signInLifetime() {
		return 0
	}
	return phone.Code
}

// decide marks the phone as verified if the code is right. That doesn't reset the failed attempts: the code only proves
// that somebody has this phone, and that may be the person who guesses.
func (q *VerifyPhone) decide(policy Policy, prev *State, cmd *Command) Decision {
	result := verdict{subject: q.Phone, macs: q.MACs, clusterKey: CodeKey}
	if retryAt, locked := prev.LockedAt(cmd.Time); locked {
		result.outcome, result.retryAt = Locked, retryAt
		return refuseLocked(prev, cmd, result)
	}

	next := nextState(prev, cmd)
	i := prev.phoneIndex(q.Phone)
	code := prev.LivePhoneCode(policy, q.Phone, next.Time)
	switch {
	case i < 0:
		result.outcome = NotFound
		return saveAndRemember(next, cmd, result)
	case prev.Phones[i].Verified != 0:
		result.outcome = Exists
		return saveAndRemember(next, cmd, result)
	case code == 0,
		policy.Level >= levelPendingPhoneCodesExpire && policy.isTooLateToConfirm(cmd, prev.Phones[i].Added, next.Time):
		result.outcome = Ended // whatever was typed, so nothing is charged
		return saveAndRemember(next, cmd, result)
	}

	if q.Protect != nil { // before the code is looked at, so that the answer tells nothing about it
		if result.outcome = next.withPhoneVerified(i).Protectable(policy, q.Protect, cmd); result.outcome == Exists {
			result.outcome = AlreadyOn
		}
		if result.outcome != Done {
			return saveAndRemember(next, cmd, result)
		}
	}

	switch {
	case !q.Evaluated || q.Code != code || cmd.Time < prev.Time-MaxLag:
		return staleDecision
	case !q.Matched || prev.isBarredByAccount(q.Phone):
		next.chargeFailure(costPerCode[CodeDigits], next.Time)
		result.outcome = wrongOrSuspended(q.Matched)
		return saveAndRemember(next, cmd, result)
	}

	next = next.withPhoneVerified(i)
	phone := &next.Phones[i]
	added := Notice{
		Kind: NoticePhoneAdded, Phone: phone.ID, Masked: phone.Masked(), Devices: prev.devicesToNotify(&SignIn{}),
	}
	result.outcome, result.credential = Accepted, phone.ID
	if q.Protect != nil {
		return q.protectWithVerifiedPhone(policy, prev, next, cmd, result, added)
	}

	decision := saveAndRemember(next, cmd, result)
	decision.completePendingProtection(cmd, next)
	decision.addNotices(cmd, added)
	return decision
}

// withPhoneVerified returns a copy of the state in which the pending phone at i is verified.
func (s *State) withPhoneVerified(i int) *State {
	next := *s
	next.Phones = slices.Clone(s.Phones)
	phone := &next.Phones[i]
	phone.Verified, phone.Code, phone.CodeAt = s.Time, 0, 0
	return &next
}

// VerifiedWith returns the state as it would be if a pending phone were verified now, so that the caller can check
// whether protection could be turned on. If there is no such phone, it is the account itself.
func (s *State) VerifiedWith(id string, at Time) *State {
	i := s.phoneIndex(id)
	if i < 0 {
		return s
	}
	next := *s
	next.Time = max(s.Time, at)
	return next.withPhoneVerified(i)
}

// protectWithVerifiedPhone turns two-factor protection on with the phone that was just verified. next is the new state,
// which has the phone.
func (q *VerifyPhone) protectWithVerifiedPhone(
	policy Policy, prev, next *State, cmd *Command, result verdict, added Notice,
) Decision {
	change := turnOnProtection(policy, next, cmd, q.Protect)
	switch change.outcome {
	case Stale:
		return staleDecision
	case Done:
	default:
		result.outcome, result.credential = change.outcome, ""
		return saveAndRemember(nextState(prev, cmd), cmd, result)
	}

	result.credential = change.device
	decision := saveAndRemember(change.next, cmd, result)
	decision.addEntry(opProtect, "", change.device)
	entry := decision.Also[len(decision.Also)-1]
	entry.KeyVersion, entry.MACs, entry.Outcome, entry.Detail = 0, 0, Done.String(), change.logDetail()
	decision.addNotices(cmd, added)
	change.addEntriesAndNotices(&decision, cmd)
	return decision
}
