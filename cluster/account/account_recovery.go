package account

import "slices"

func (q *StartRecovery) decide(policy Policy, prev *State, cmd *Command) Decision {
	result := verdict{outcome: RefusedByPolicy, subject: q.ID}
	if !policy.Recovery.Allow {
		return logOnly(prev, cmd, result)
	}
	if len(cmd.Salt) != SaltSize {
		return staleDecision
	}

	prev = prev.orPhantom(cmd)
	next := nextState(prev, cmd)
	switch old := &prev.Access.Recovery; {
	case policy.Level >= levelResetAwaitsOwner && prev.refusesRecovery(policy, next.Time):
		return saveAndRemember(next, cmd, result)
	case old.Running(next.Time):
		// it doesn't start again, nor become shorter
		result.outcome, result.subject, result.credential = Exists, old.ID, old.ID
		return saveAndRemember(next, cmd, result)
	case old.ID == q.ID:
		result.outcome = Conflict
		return saveAndRemember(next, cmd, result)
	case next.Time < prev.Access.Next:
		result.outcome, result.retryAt = TooSoon, prev.Access.Next
		return saveAndRemember(next, cmd, result)
	case policy.NoticesFull:
		result.outcome = Full
		return saveAndRemember(next, cmd, result)
	}

	next.Access.Recovery = Recovery{ID: q.ID, Nonce: q.Nonce, Started: next.Time, Terms: policy.Recovery.currentTerms()}
	next.Access.Next = next.Time + RecoveryGap
	next.revokeGrant(GrantRecovery)
	result.outcome, result.credential = Done, q.ID

	decision := saveAndRemember(next, cmd, result)
	if decision.Entry != nil {
		decision.Entry.Detail = next.Access.Recovery.logDetail()
	}
	decision.notifyOfRecovery(policy, cmd, prev, NoticeRecoveryStarted, prev.devicesToNotify(&SignIn{}))
	return decision
}

// refusesRecovery reports whether the account can't be recovered: the policy allows no recoveries, or only officers may
// restore access to it. A front-end's word is enough evidence for a recovery. So without the second rule, a front-end
// could use a recovery to bypass the invitation that officers issue with a reset.
func (s *State) refusesRecovery(policy Policy, at Time) bool {
	return !policy.Recovery.Allow || s.IsAwaitingOwner(policy) ||
		policy.Level >= levelPendingWaysEnd && s.needsOfficerReset(policy, at)
}

func (q *RecoveryAct) decide(policy Policy, prev *State, cmd *Command) Decision {
	result := verdict{outcome: NotFound, subject: q.Recovery, macs: q.macCount()} // it may have ended meanwhile
	if result.macs > 0 {
		result.clusterKey = CodeKey
	}
	if prev == nil || prev.Access.Recovery.ID != q.Recovery {
		return logOnly(prev, cmd, result)
	}

	if q.Attempt != nil && q.Act == RecoveryEvidence {
		if retryAt, locked := prev.LockedAt(cmd.Time); locked {
			result.outcome, result.retryAt = Locked, retryAt
			return refuseLocked(prev, cmd, result)
		}
	}

	next := nextState(prev, cmd)
	recovery := &prev.Access.Recovery
	if !recovery.Running(next.Time) {
		result.outcome = Ended
		if q.Signed != nil && q.Act == RecoveryCancel && recovery.End == RecoveryEndCancelled &&
			recovery.By == q.Signed.Device {
			_, result.outcome = prev.checkRecoverySignature(policy, cmd, q.Signed, true)
		}
		return saveAndRemember(next, cmd, result)
	}

	switch q.Act {
	case RecoverySend:
		return q.sendCode(policy, prev, cmd, result)
	case RecoveryWithdraw:
		result.outcome = Done
		next.endRecovery(RecoveryEndWithdrawn, "")
		decision := saveAndRemember(next, cmd, result)
		decision.notifyOfRecovery(policy, cmd, prev, NoticeRecoveryCancelled, prev.devicesToNotify(&SignIn{}))
		return decision
	case RecoveryClaim:
		return q.claimGrant(policy, prev, cmd, result)
	}

	by := ""
	switch q.Kind {
	case DeviceEvidence:
		if result.key, result.outcome = prev.checkRecoverySignature(
			policy, cmd, q.Signed, q.Act == RecoveryCancel,
		); result.outcome != Done {
			return saveAndRemember(next, cmd, result)
		}
		if q.Act == RecoveryEvidence && result.key.Added > recovery.Started {
			result.outcome = NotEligible // anyone who could enrol it since needs no recovery
			return saveAndRemember(next, cmd, result)
		}
		by = result.key.ID
	case PhoneCodeEvidence:
		live := prev.LiveRecoveryCode(policy, next.Time)
		switch {
		case live == 0:
			result.outcome = Ended // nothing was compared, so nothing is charged
			return saveAndRemember(next, cmd, result)
		case !q.Attempt.Evaluated || q.Attempt.Code != live || cmd.Time < prev.Time-MaxLag:
			return staleDecision
		case !q.Attempt.Matched || prev.Phantom || prev.isBarredByAccount(recovery.Phone):
			if q.Act == RecoveryEvidence {
				next.chargeFailure(costPerCode[CodeDigits], next.Time)
			} else {
				next.Access.Recovery.Tries++
			}
			result.outcome = wrongOrSuspended(q.Attempt.Matched && !prev.Phantom)
			return saveAndRemember(next, cmd, result)
		case q.Act == RecoveryEvidence && prev.Phone(recovery.Phone).Verified > recovery.Started:
			result.outcome = NotEligible // the same as for a device
			return saveAndRemember(next, cmd, result)
		}
		by = recovery.Phone
		next.Access.Recovery.clearCode()
		result.outcome = Accepted
	default:
		if q.Act == RecoveryCancel && policy.Level < LevelRecoveryChoices {
			result.outcome = RefusedByPolicy
			return saveAndRemember(next, cmd, result)
		}
		result.outcome = Done // the front-end vouches for it
	}

	if q.Act == RecoveryCancel {
		next.endRecovery(RecoveryEndCancelled, by)
		decision := saveAndRemember(next, cmd, result)
		decision.notifyOfRecovery(policy, cmd, prev, NoticeRecoveryCancelled, prev.devicesToNotify(&SignIn{}))
		return decision
	}

	before := recovery.ReadyAt()
	if !recovery.hasEvidence(q.Kind) {
		next.Access.Recovery.Evidence = append(slices.Clip(recovery.Evidence), Evidence{
			Kind: q.Kind, At: next.Time, By: by,
		})
	}

	decision := saveAndRemember(next, cmd, result)
	if decision.Entry != nil {
		decision.Entry.Detail = q.Kind.String() + ", " + next.Access.Recovery.logDetail()
	}
	if ready := next.Access.Recovery.ReadyAt(); ready != before && !prev.Phantom {
		decision.addNotices(cmd,
			recoveryNotice(NoticeRecoveryShortened, prev, &next.Access.Recovery, prev.devicesToNotify(&SignIn{})))
	}
	return decision
}

// sendCode sends a code with which the phone's owner supports or cancels the recovery. For a name without an account it
// counts the code and sends nothing.
func (q *RecoveryAct) sendCode(policy Policy, prev *State, cmd *Command, result verdict) Decision {
	next := nextState(prev, cmd)
	phone := prev.phoneOrPhantom(q.Phone)
	if !prev.isPhoneOffered(phone) {
		result.outcome = NotFound
		return saveAndRemember(next, cmd, result)
	}

	switch {
	case !policy.Gateway:
		result.outcome = RefusedByPolicy
		return saveAndRemember(next, cmd, result)
	case policy.NoticesFull:
		result.outcome = Full
		return saveAndRemember(next, cmd, result)
	}

	if retryAt, ok := next.recordSendIfAllowed(policy, phone.Number); !ok {
		result.outcome, result.retryAt = TooSoon, retryAt
		return saveAndRemember(nextState(prev, cmd), cmd, result)
	}

	next.Channels.Made++
	recovery := &next.Access.Recovery
	recovery.Phone, recovery.Code, recovery.CodeAt, recovery.Tries = phone.ID, next.Channels.Made, next.Time, 0
	result.outcome = Done

	decision := saveAndRemember(next, cmd, result)
	decision.addEntry(opMakeCode, CodeKey, phone.ID)
	if !prev.Phantom && prev.Suspended == 0 {
		decision.addNotices(cmd, Notice{
			Kind: NoticeSend, Phone: phone.ID, Number: phone.Number, Voice: q.Voice, N: recovery.Code,
			Expires:  next.Time + policy.signInLifetime(),
			Recovery: recovery.ID,
		})
	}
	return decision
}

// LiveRecoveryCode returns the sequence number of the recovery code that would be accepted now, or 0 if there is none.
// Removing its phone invalidates the code.
func (s *State) LiveRecoveryCode(policy Policy, now Time) uint32 {
	if s == nil {
		return 0
	}
	recovery := &s.Access.Recovery
	now = max(now, s.Time)
	if !recovery.Running(now) || recovery.Code == 0 || recovery.Tries >= RecoveryTries ||
		now-recovery.CodeAt >= policy.signInLifetime() {
		return 0
	}
	if phone := s.phoneOrPhantom(recovery.Phone); phone == nil || phone.Verified == 0 {
		return 0
	}
	return recovery.Code
}

// checkRecoverySignature checks a device's signature about the account's recovery.
func (s *State) checkRecoverySignature(
	policy Policy, cmd *Command, signed *RecoverySigned, cancel bool,
) (*Credential, Outcome) {
	device := s.Find(signed.Device)
	if device == nil || device.Kind != Device {
		return nil, NotFound
	}
	if !device.hasSigned(RecoveryMessage(cmd.Tenant, cmd.Account, &s.Access.Recovery, signed, cancel),
		signed.Signature) {
		return device, BadSignature
	}
	if s.isBarredByAccountOrPolicy(policy, device.ID) {
		return device, Suspended
	}
	return device, Done
}

// claimGrant issues the single-use grant that completes an account recovery, once its wait is over. It can be asked for
// again until it is redeemed: a lost answer must not cost another two weeks.
func (q *RecoveryAct) claimGrant(policy Policy, prev *State, cmd *Command, result verdict) Decision {
	next := nextState(prev, cmd)
	recovery := &next.Access.Recovery
	switch {
	case prev.refusesRecovery(policy, next.Time):
		result.outcome = RefusedByPolicy
	case next.Time < recovery.ReadyAt():
		result.outcome, result.retryAt = NotYet, recovery.ReadyAt()
	case len(recovery.Evidence) == 0:
		result.outcome = NoEvidence
	case prev.Phantom:
		result.outcome = NotFound // there is no account to get back
	case prev.Suspended != 0:
		result.outcome = Suspended
	case policy.NoticesFull:
		result.outcome = Full
	default:
		result.outcome = Done
		first := recovery.Granted == 0
		if first {
			recovery.Granted = next.Time
		}
		result.credential = next.issueGrant(GrantRecovery, recovery.ID, q.Random)
		decision := saveAndRemember(next, cmd, result)
		decision.addEntry(opMakeGrant, PepperKey, recovery.ID)
		if first {
			decision.notifyOfRecovery(policy, cmd, next, NoticeRecoveryGranted, prev.devicesToNotify(&SignIn{}))
		}
		return decision
	}
	return saveAndRemember(next, cmd, result)
}
