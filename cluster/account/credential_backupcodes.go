package account

func (q *MakeBackupCodes) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{clusterKey: PepperKey, subject: BackupCodesID, macs: q.MACs}
	switch {
	case policy.Level < levelBackupCodes:
		result.outcome = RefusedByPolicy
	case prev.Enrolment.Mode == TwoStep: // which has its recovery key
		result.outcome = TwoStepOn
	case !prev.Fresh(q.SignIn, policy.maxProofAge(), next.Time):
		result.outcome = StepUp
	default:
		next.removeBackupCodes()
		next.BackupCodes = BackupCodes{Left: q.Codes, Added: next.Time, Pepper: q.Pepper}
		if policy.Level >= levelProofsEndForGood { // the new set has the id of the old one
			next.endProofsOf(BackupCodesID, q.SignIn)
		}
		result.outcome, result.credential = Done, BackupCodesID
		decision := saveAndRemember(next, cmd, result)
		decision.addNotices(cmd, prev.backupCodesNotice(NoticeDeviceAdded))
		return decision
	}
	return saveAndRemember(next, cmd, result)
}
