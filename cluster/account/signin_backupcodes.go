package account

import (
	"crypto/sha256"
	"slices"
	"strings"
)

// decide checks a backup code, and uses it up if it is accepted. It charges nothing and ignores the lock, because
// nobody can guess a backup code. A right one ends the lock.
func (q *VerifyBackupCode) decide(policy Policy, prev *State, cmd *Command) Decision {
	if prev = prev.orPhantom(cmd); prev == nil {
		return staleDecision
	}

	next := nextState(prev, cmd)
	result := verdict{clusterKey: PepperKey, subject: q.SignIn, macs: q.MACs}
	at, i := prev.signInIndex(q.SignIn), prev.BackupCodes.indexOfMAC(q.MAC)
	switch {
	case q.SignIn != "" && (at < 0 || !prev.SignIns[at].Open(next.Time)):
		result.outcome = Ended // the code stays good
		return saveAndRemember(next, cmd, result)
	case prev.Pass.HasCode(q.PassProof):
		return q.decideForPass(policy, prev, cmd, result)
	case i < 0 && (q.PassAdded != prev.Pass.Added || q.Pepper != prev.BackupCodes.Pepper):
		return staleDecision
	case i < 0 || prev.isBarredByAccount(BackupCodesID):
		result.outcome = wrongOrSuspended(i >= 0)
		return saveAndRemember(next, cmd, result)
	}

	codes := &next.BackupCodes
	codes.Left = slices.DeleteFunc(slices.Clone(codes.Left), func(mac []byte) bool { return slices.Equal(mac, q.MAC) })
	codes.LastUsed, result.credential = next.Time, BackupCodesID
	next.resetFailures()
	last := !next.hasFactor() && !policy.OpenEnrolment
	if last { // the account stays closed, and only this sign-in can add a factor: see startWaitIfNoFactor
		next.Removable = next.Time + policy.removalWait()
	}

	decision := new(Enter).completeSignIn(policy, prev, next, cmd, result, at, BackupCodesID)
	decision.addNotices(cmd, prev.backupCodesNotice(NoticeBackupCodeUsed))
	decision.notifyPhones(cmd, prev, Notice{About: NoticeBackupCodeUsed, Expires: next.Time + TellFor})
	if last {
		decision.notifyOfRemovalWait(cmd, prev)
	}
	return decision
}

// decideForPass decides an attempt with a code of the temporary pass. A code that is refused isn't used up. Like a
// backup code, it works even if the account is locked.
func (q *VerifyBackupCode) decideForPass(policy Policy, prev *State, cmd *Command, result verdict) Decision {
	next := nextState(prev, cmd)
	at := prev.signInIndex(q.SignIn)
	switch {
	case prev.isBarredByAccount(PassID):
		result.outcome = Suspended
	case !prev.Pass.IsOpen(next.Time):
		result.outcome = Expired
	case next.Time < prev.Pass.From:
		result.outcome, result.retryAt = NotYet, prev.Pass.From
	case at >= 0 && !takesPass(&prev.SignIns[at]):
		result.outcome = StepUp
	default:
		used := sha256.Sum256(q.PassProof)
		next.Pass.Left = copyWithout(prev.Pass.Left, func(code [sha256.Size]byte) bool { return code == used })
		next.Pass.LastUsed, result.credential = next.Time, PassID
		if at >= 0 && policy.Level >= levelEnforcedStepUps {
			next.Pass.SignIns = append(slices.Clip(prev.Pass.SignIns), q.SignIn)
		}
		decision := new(Enter).completeSignIn(policy, prev, next, cmd, result, at, PassID)
		decision.Entry.Detail = strings.TrimPrefix(decision.Entry.Detail+", "+PassDetail, ", ")
		decision.notifyDevicesAndPhones(cmd, next, Notice{Kind: NoticePassUsed, Credential: PassID}, next.Time+TellFor)
		return decision
	}

	result.detail = PassDetail
	return saveAndRemember(next, cmd, result)
}

// PassDetail is in the detail of each log entry about an attempt with a right code of a pass.
const PassDetail = "temporary pass"
