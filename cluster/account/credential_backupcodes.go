package account

import (
	"crypto/subtle"
	"slices"
)

// BackupCodesID is the id of an account's backup codes. All of them together are one credential.
const BackupCodesID = "backup-codes"

// BackupCodes are codes on paper, for a person who has lost their phone. Each works once. They are a factor while one is
// left. They need feature level 4.
type BackupCodes struct {
	Left     [][]byte `cbor:"1,keyasint,omitempty"` // their MACs under the pepper
	Added    Time     `cbor:"2,keyasint,omitempty"` // 0: the account has no set
	LastUsed Time     `cbor:"3,keyasint,omitempty"`

	Pepper uint32 `cbor:"120,keyasint,omitempty"` // the version of the pepper; 0: the first
}

func (b *BackupCodes) validate(v *validation) {
	v.check(len(b.Left) <= BackupCodesInSet, "backup codes", "too many")
	for _, mac := range b.Left {
		v.check(len(mac) == MACSize, "backup code", "its MAC must have 32 bytes")
	}
	v.check(b.Added >= 0 && b.Added <= MaxTime && b.LastUsed >= 0 && b.LastUsed <= MaxTime,
		"backup codes", "their times are out of bounds")
}

// indexOfMAC finds the code with this MAC; -1: there is none. It always makes BackupCodesInSet comparisons.
func (b *BackupCodes) indexOfMAC(mac []byte) int {
	found := -1
	for i := range BackupCodesInSet {
		stored, there := decoyMAC[:], 0
		if i < len(b.Left) {
			stored, there = b.Left[i], 1
		}
		found = subtle.ConstantTimeSelect(subtle.ConstantTimeCompare(stored, mac)&there, i, found)
	}
	return found
}

// removeBackupCodes removes the backup codes, and reports whether there were any. s is the new state.
func (s *State) removeBackupCodes() (had bool) {
	had, s.BackupCodes = s.BackupCodes.Added != 0, BackupCodes{}
	s.liftSuspensions(func(id string) bool { return id == BackupCodesID })
	return had
}

func (s *State) backupCodesNotice(kind NoticeKind) Notice {
	return Notice{
		Kind: kind, Credential: BackupCodesID, Device: NewDevice{Kind: "backup_codes"},
		Devices: s.devicesToNotify(&SignIn{}),
	}
}

// MakeBackupCodes gives the account a set of backup codes, in place of the old one. It always needs a fresh second factor.
type MakeBackupCodes struct {
	Codes  [][]byte `cbor:"1,keyasint"` // their MACs
	SignIn string   `cbor:"2,keyasint,omitempty"`
	MACs   uint32   `cbor:"3,keyasint,omitempty"`

	Pepper uint32 `cbor:"120,keyasint,omitempty"` // the version of the pepper; 0: the first
}

func (*MakeBackupCodes) operationName() string { return "make-backup-codes" }

func (q *MakeBackupCodes) validate(v *validation) {
	v.check(len(q.Codes) > 0, "backup codes", "missing")
	(&BackupCodes{Left: q.Codes}).validate(v)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (*MakeBackupCodes) fingerprint() (kind uint8, about uint64) { return requestMakeBackupCodes, 0 }

func (q *MakeBackupCodes) macCount() uint32 { return q.MACs }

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

// VerifyBackupCode is one attempt with a backup code or a code of a temporary pass (see Pass). If it names a sign-in, a
// right code finishes that sign-in. Every node makes the comparison itself.
type VerifyBackupCode struct {
	MAC    []byte `cbor:"1,keyasint"`
	SignIn string `cbor:"2,keyasint,omitempty"`
	MACs   uint32 `cbor:"3,keyasint,omitempty"`
	// PassAdded is Pass.Added of the temporary pass that the node saw, or 0 if it saw none. PassProof is set if the
	// code belongs to that pass.
	PassAdded Time   `cbor:"4,keyasint,omitempty"`
	PassProof []byte `cbor:"5,keyasint,omitempty"`

	Pepper uint32 `cbor:"120,keyasint,omitempty"` // the version of the pepper; 0: the first
}

func (*VerifyBackupCode) operationName() string { return "verify-backup-code" }

func (q *VerifyBackupCode) validate(v *validation) {
	v.check(len(q.MAC) == MACSize, "MAC", "must have 32 bytes")
	v.check(len(q.PassProof) == 0 || len(q.PassProof) == MACSize, "pass", "its proof must have 32 bytes")
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (q *VerifyBackupCode) fingerprint() (kind uint8, about uint64) {
	return requestVerifyBackupCode, digest(q.SignIn, string(q.MAC))
}

func (q *VerifyBackupCode) macCount() uint32 { return q.MACs }

func (*VerifyBackupCode) decidesAnyName() {}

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
	case i < 0 || prev.isBarred(BackupCodesID):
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
