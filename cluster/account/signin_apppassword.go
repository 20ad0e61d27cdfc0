package account

import (
	"crypto/subtle"
	"slices"
)

// decide checks an app password. A right one doesn't reset the count of wrong codes. Otherwise a mail program that asks
// every five minutes would give somebody who guesses codes a new budget each time. From feature level 4 on, it ignores
// the lock and charges nothing, because nobody can guess an app password: see ENROLMENT.md.
func (q *VerifyAppPassword) decide(policy Policy, prev *State, cmd *Command) Decision {
	if prev = prev.orPhantom(cmd); prev == nil {
		return staleDecision
	}
	if retryAt, locked := prev.LockedAt(cmd.Time); locked && policy.Level < levelAppPasswordsIgnoreLock {
		return refuseLocked(prev, cmd, verdict{outcome: Locked, retryAt: retryAt, macs: q.MACs, clusterKey: PepperKey})
	}
	if len(q.MAC) == 0 {
		return staleDecision
	}

	next := nextState(prev, cmd)
	i := prev.AppPasswords.indexOfMAC(q.MAC)
	if i < 0 {
		next.chargeWrongAppPassword(policy, q.MAC)
		return saveAndRemember(next, cmd, verdict{outcome: Wrong, macs: q.MACs, clusterKey: PepperKey})
	}

	password := &prev.AppPasswords.List[i]
	outcome := Accepted
	switch {
	case !policy.AllowAppPasswords:
		outcome = RefusedByPolicy
	case password.Expires != 0 && next.Time >= password.Expires:
		outcome = Expired
	case !password.isInScope(q.Service, q.Source):
		outcome = OutOfScope
	case prev.isBarredByAccount(password.ID):
		outcome = Suspended
	}

	if outcome != Accepted {
		// It is treated like a wrong one. Otherwise, the account's counts would tell that it was right.
		next.chargeWrongAppPassword(policy, q.MAC)
		return saveAndRemember(next, cmd, verdict{
			outcome: outcome, macs: q.MACs, clusterKey: PepperKey, subject: password.ID,
		})
	}

	next.AppPasswords.List = slices.Clone(prev.AppPasswords.List)
	used := &next.AppPasswords.List[i]
	used.LastUsed, used.LastFrom = next.Time, q.Source
	if used.IsForOneService {
		used.Service = q.Service
	}
	return saveAndRemember(next, cmd, verdict{
		outcome: Accepted, credential: password.ID, macs: q.MACs, clusterKey: PepperKey, subject: password.ID,
	})
}

// chargeWrongAppPassword counts a wrong app password towards the lockout, unless it repeats the last one. It does
// nothing from feature level 4 on. s is the new state.
func (s *State) chargeWrongAppPassword(policy Policy, mac []byte) {
	if policy.Level >= levelAppPasswordsIgnoreLock ||
		subtle.ConstantTimeCompare(s.AppPasswords.Wrong, mac[:WrongSize]) == 1 {
		return
	}
	s.AppPasswords.Wrong = slices.Clone(mac[:WrongSize])
	s.chargeMinorFailure(appPasswordCost)
}
