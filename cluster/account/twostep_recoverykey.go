package account

import "crypto/subtle"

// MakeRecoveryKey gives the account a recovery key, in place of the old one. The MAC is empty if the node expected a
// refusal, and so didn't compute it. If the key is allowed after all, the outcome is Stale, and the node tries again.
type MakeRecoveryKey struct {
	MAC  []byte `cbor:"1,keyasint,omitempty"`
	MACs uint32 `cbor:"2,keyasint,omitempty"`

	Pepper uint32 `cbor:"120,keyasint,omitempty"` // the version of the pepper; 0: the first
}

func (*MakeRecoveryKey) operationName() string { return "make-recovery-key" }

func (q *MakeRecoveryKey) validate(v *validation) {
	v.check(len(q.MAC) == 0 || len(q.MAC) == MACSize, "recovery key", "its MAC must have 32 bytes")
}

func (*MakeRecoveryKey) fingerprint() (kind uint8, about uint64) { return requestMakeRecoveryKey, 0 }

func (q *MakeRecoveryKey) macCount() uint32 { return q.MACs }

func (q *MakeRecoveryKey) decide(_ Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{outcome: prev.RecoveryKeyable(cmd.Time), clusterKey: PepperKey, macs: q.MACs}
	switch {
	case result.outcome != Done:
		return saveAndRemember(next, cmd, result)
	case len(q.MAC) == 0:
		return staleDecision
	}
	next.TwoStep.Key, next.TwoStep.KeyAt, next.TwoStep.KeyPepper, next.TwoStep.KeyUsed = q.MAC, next.Time, q.Pepper, 0
	next.liftSuspensions(func(id string) bool { return id == RecoveryKeyID }) // that was another key
	decision := saveAndRemember(next, cmd, result)
	decision.addNotices(cmd, next.twoStepNotice(NoticeRecoveryKeyMade))
	return decision
}

// RecoveryKeyable checks whether a recovery key can be made now. It returns Done, or the outcome that prevents it.
func (s *State) RecoveryKeyable(at Time) Outcome {
	switch {
	case s.Enrolment.Mode != TwoStep:
		return NotFound
	case !s.StepFresh(at):
		return StepUp
	}
	return Done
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
	if right := subtle.ConstantTimeCompare(stored, q.Key)&there == 1; !right || prev.isBarred(RecoveryKeyID) {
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
