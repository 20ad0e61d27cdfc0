package account

func (q *TurnOff) decide(policy Policy, prev *State, cmd *Command) Decision {
	if refusal := q.checkPermission(policy, prev, cmd); refusal != Done {
		return logOnly(prev, cmd, verdict{outcome: refusal})
	}
	if prev.mustWaitToRemove(policy, cmd, q.SignIn) {
		return prev.deferRemoval(policy, cmd, verdict{})
	}

	next := nextState(prev, cmd)
	new(Reset).removeCredentials(policy, next)
	next.resetFailures() // nothing is left that could be guessed
	next.Enrolment.Lost, next.Removable, next.Management.Theft = nil, 0, 0

	decision := saveAndRemember(next, cmd, verdict{outcome: Done})
	decision.endPendingWaysIn(policy, cmd, prev, "", "by turning two-factor off")
	for _, id := range next.listRemovedSince(prev) {
		decision.logRevocation(new(Remove).operationName(), id, nil)
	}
	decision.addNotices(cmd, prev.listFactorRemovedNotices(policy, next.Time)...)
	return decision
}

// checkPermission returns Done if two-factor may be turned off, now or after a wait, and otherwise the refusal.
func (q *TurnOff) checkPermission(policy Policy, prev *State, cmd *Command) Outcome {
	switch {
	case policy.Level < LevelPermits:
		return RefusedByPolicy
	case q.WithoutOwner && prev.ManagedAt(policy, cmd.Time) && prev.HadFactor(policy, cmd.Time):
		return RefusedByPolicy // only officers open such an account
	case !q.WithoutOwner && policy.RequiresSecondFactor():
		return RefusedByPolicy
	case prev.Passkeys.Only:
		return KeysOnly
	case prev.Enrolment.Mode == TwoStep:
		return TwoStepOn
	case prev.Enrolment.Mode == TwoFactor:
		return AlreadyOn
	case !q.WithoutOwner && prev.HadFactor(policy, cmd.Time) && !prev.hasDeliberateProof(policy, cmd, q.SignIn):
		return StepUp
	}
	return Done
}

// listFactorRemovedNotices returns the notices that tell the owner that each of the account's factors was removed.
func (s *State) listFactorRemovedNotices(policy Policy, now Time) (notices []Notice) {
	for i := range s.Credentials {
		notices = append(notices, credentialRemovedNotice(s, &s.Credentials[i]))
	}
	for i := range s.Passkeys.List {
		notices = append(notices, s.passkeyNotice(NoticeDeviceRemoved, &s.Passkeys.List[i]))
	}
	for i := range s.Phones {
		if phone := &s.Phones[i]; phone.isFactor() {
			notices = append(notices, s.listPhoneRemovedNotices(policy, phone, now)...)
		}
	}
	if s.BackupCodes.isFactor() {
		notices = append(notices, s.backupCodesNotice(NoticeDeviceRemoved))
	}
	return notices
}
