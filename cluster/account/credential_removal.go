package account

import "slices"

func (q *Remove) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	i := prev.credentialIndex(q.Credential)
	switch {
	case i < 0 && q.Credential == BackupCodesID && prev.hasCredential(BackupCodesID):
		return q.decideForBackupCodes(policy, prev, cmd)
	case i < 0 && q.Credential == PassID && prev.hasCredential(PassID):
		return prev.cancelPass(cmd, verdict{outcome: Done, credential: PassID})
	case i < 0 && prev.Passkey(q.Credential) != nil:
		return prev.decidePasskeyRemoval(policy, cmd, prev.Passkey(q.Credential), q.SignIn, nil)
	case i < 0:
		return q.decideForLostDevice(prev, cmd)
	}

	credential := prev.Credentials[i]
	next.removeCredential(policy, i)
	if credential.isFactor() && !next.hasFactor() && prev.mustWaitToRemove(policy, cmd, q.SignIn) {
		return prev.deferRemoval(policy, cmd, verdict{key: &credential})
	}

	decision := saveAndRemember(next, cmd, verdict{outcome: Done, credential: credential.ID, key: &credential})
	decision.addNotices(cmd, credentialRemovedNotice(prev, &credential))
	return decision
}

// decideForBackupCodes removes the backup codes. If they are the account's last factor, the removal needs a recent
// second-factor proof or a waiting period, as for any other last factor.
func (q *Remove) decideForBackupCodes(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{subject: BackupCodesID}
	next.removeBackupCodes()
	if !next.hasFactor() && prev.hasFactor() && prev.mustWaitToRemove(policy, cmd, q.SignIn) {
		return prev.deferRemoval(policy, cmd, result)
	}
	result.outcome, result.credential = Done, BackupCodesID
	decision := saveAndRemember(next, cmd, result)
	decision.addNotices(cmd, prev.backupCodesNotice(NoticeDeviceRemoved))
	return decision
}

// decideForLostDevice removes a lost device from the list.
func (q *Remove) decideForLostDevice(prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	i := prev.lostDeviceIndex(q.Credential)
	if i < 0 {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound})
	}
	next.Enrolment.Lost = slices.Delete(slices.Clone(prev.Enrolment.Lost), i, i+1)
	if len(next.Enrolment.Lost) == 0 {
		next.Enrolment.Lost = nil
	}
	return saveAndRemember(next, cmd, verdict{outcome: Done, credential: q.Credential, subject: q.Credential})
}

// decidePasskeyRemoval removes a passkey. With lost set, it remembers the passkey as lost, and never waits: see
// startWaitIfNoFactor.
func (s *State) decidePasskeyRemoval(
	policy Policy, cmd *Command, passkey *Passkey, signInID string, lost *Lose,
) Decision {
	next := nextState(s, cmd)
	next.removePasskeys(func(id string) bool { return id == passkey.ID })
	result := verdict{subject: passkey.ID}
	switch {
	case s.Passkeys.Only && !s.hasPasskeyApproval(policy, cmd, signInID):
		result.outcome = StepUp
		return saveAndRemember(nextState(s, cmd), cmd, result)
	case s.Passkeys.Only && next.UsablePasskeys(policy) == 0:
		result.outcome = FewPasskeys
		return saveAndRemember(nextState(s, cmd), cmd, result)
	case lost == nil && !next.hasFactor() && s.mustWaitToRemove(policy, cmd, signInID):
		return s.deferRemoval(policy, cmd, result)
	}

	kind, waitStarted := NoticeDeviceRemoved, false
	if lost != nil {
		next.recordLostDevice(LostDevice{
			ID: passkey.ID, Name: passkey.Name, Added: passkey.Added, LastUsed: passkey.LastUsed,
			Erased: lost.Erased, Passkey: true,
		})
		// its finder may have signed in
		next.SignIns = copyWithout(next.SignIns, func(x SignIn) bool { return x.By == passkey.ID })
		kind, waitStarted = NoticeDeviceLost, next.startWaitIfNoFactor(policy, s, cmd, signInID)
	}

	result.outcome, result.credential = Done, passkey.ID
	decision := saveAndRemember(next, cmd, result)
	decision.addNotices(cmd, s.passkeyNotice(kind, passkey))
	if waitStarted {
		decision.notifyOfRemovalWait(cmd, s)
	}
	return decision
}
