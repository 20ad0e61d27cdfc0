package account

import (
	"bytes"
	"slices"
	"strings"
)

// decide redeems the grant if its token is right, which completes a password reset or a recovery. It charges nothing
// for a wrong token, because 160 bits can't be guessed.
func (q *RedeemGrant) decide(policy Policy, prev *State, cmd *Command) Decision {
	if prev == nil || prev.Phantom { // the answer of an account that has no grant
		return logOnly(prev, cmd, verdict{outcome: Wrong, subject: q.Recovery, macs: q.MACs})
	}

	next := nextState(prev, cmd)
	result := verdict{macs: q.MACs, subject: q.Recovery}
	if q.MACs > 0 {
		result.clusterKey = PepperKey
	}

	grant := prev.Grant(q.Purpose, cmd.Time)
	switch {
	case grant == nil || q.Purpose == GrantRecovery && grant.By != q.Recovery:
		result.outcome = Wrong // used, late, revoked or never given: the answer is the same
		old := prev.Access.findGrant(q.Purpose)
		if old != nil && next.Time >= old.Expires && q.Matched && bytes.Equal(old.Random, q.Random) {
			result.outcome = Expired
		}
	case !bytes.Equal(q.Random, grant.Random):
		return staleDecision
	case !q.Matched:
		result.outcome = Wrong
	case q.Purpose == GrantRecovery && prev.refusesRecovery(policy, next.Time):
		result.outcome = RefusedByPolicy
	case q.Purpose == GrantRecovery:
		return q.completeRecovery(policy, prev, cmd, result)
	case prev.refusesWebGrant(policy, grant, next.Time):
		result.outcome = RefusedByPolicy
	default:
		result.outcome, result.credential = Done, grant.By
		next.revokeGrant(GrantReset)
		revoked := prev.AppPasswords.listIDs()
		cancelled := next.cancelSignIns(prev)
		decision := saveAndRemember(next, cmd, result)
		if len(revoked) > 0 && decision.Entry != nil {
			decision.Entry.Detail = "app passwords revoked: " + strings.Join(revoked, " ")
		}
		decision.addNotices(cmd, cancelled...)
		event := next.settlePasswordChange(policy, next.Time, eventPortalPasswordChange)
		decision.revokeAccess(policy, cmd, prev, event, prev.findSignInOfGrant(grant))
		decision.addNotices(cmd, Notice{
			Kind: NoticePasswordReset, Credential: grant.By, Devices: prev.devicesToNotify(&SignIn{}),
		})
		return decision
	}
	return saveAndRemember(next, cmd, result)
}

// refusesWebGrant reports whether a grant for a password reset was given to a web app that the current policy no longer
// allows to use it.
func (s *State) refusesWebGrant(policy Policy, grant *Grant, now Time) bool {
	credential := s.Find(credentialOfChannel(grant.By))
	return policy.refusesWebApp(credential) || !policy.Reset.ByCode && s.refusesWebReset(policy, credential, true, now)
}

// findSignInOfGrant returns the id of the sign-in that has led to a password reset, and so didn't begin with the old password.
func (s *State) findSignInOfGrant(grant *Grant) string {
	for _, signIn := range slices.Backward(s.SignIns) {
		if signIn.Granted && signIn.By == grant.By {
			return signIn.ID
		}
	}
	return ""
}

// completeRecovery completes an account recovery. It adds the new device and, in the same step, removes what a stranger
// may have: all other credentials, passkeys, backup codes, app passwords, trusted browsers, and verified sign-ins, with
// which one could add a device.
//
// It also turns off two-step verification, the older scheme. The person has no other way to do that: if they still had
// that scheme's phones or recovery key, they wouldn't need a recovery. The phones of two-factor protection stay,
// because that protection needs a phone. The new device can remove them.
func (q *RedeemGrant) completeRecovery(policy Policy, prev *State, cmd *Command, result verdict) Decision {
	if q.Device == nil {
		return staleDecision // the node didn't know yet that the token is right
	}

	next := nextState(prev, cmd)
	told := prev.devicesToNotify(&SignIn{})
	var dropped []string
	for len(next.Credentials) > 0 {
		dropped = append(dropped, next.Credentials[0].ID)
		next.removeCredential(policy, 0)
	}
	next.removePasskeys(func(id string) bool {
		dropped = append(dropped, id)
		return true
	})

	next.resetFailures() // NIST SP 800-63B, Section 5.2.2: a new credential is bound
	if next.removeBackupCodes() {
		dropped = append(dropped, BackupCodesID)
	}
	passwords := next.revokeAppPasswords()
	browsers := next.removeBrowsers(everyBrowser) // a stranger may have their tokens
	stepped := next.Enrolment.Mode == TwoStep
	next.turnOffTwoStep()

	cancelled := next.cancelSignIns(prev)
	next.removeVerifiedSignIns("")
	if cmd.Strict {
		next.removePendingPhones()
	}
	next.revokeGrant(GrantReset)
	next.revokeGrant(GrantRecovery)
	next.Removable = 0
	recovery := &next.Access.Recovery
	recovery.End, recovery.Ended = RecoveryEndCompleted, next.Time

	before := prev.Refused // they go into the first entry
	next.Refused = Refused{}
	enrolled := dispatch(policy, next, cmd.enrolCommandFor(q.Device))
	if enrolled.Result.Outcome != Done {
		result.outcome = enrolled.Result.Outcome
		return saveAndRemember(nextState(prev, cmd), cmd, result)
	}
	next = enrolled.Next
	next.Refused = before

	result.outcome, result.credential = Done, q.Device.ID
	decision := saveAndRemember(next, cmd, result)
	if decision.Entry != nil {
		decision.Entry.Detail = "credentials removed: " + strings.Join(dropped, " ")
		if len(browsers) > 0 {
			decision.Entry.Detail += ", browsers: " + strings.Join(browsers, " ")
		}
		if len(passwords) > 0 {
			decision.Entry.Detail += ", app passwords: " + strings.Join(passwords, " ")
		}
	}

	decision.Also = append(decision.Also, enrolled.Entries()...)
	decision.Notices = append(decision.Notices, enrolled.Notices...)
	decision.addNotices(cmd, cancelled...)
	decision.endPendingWaysIn(policy, cmd, prev, "", "by a recovery")
	if stepped {
		decision.reportTwoStepEnded(cmd, next)
	}
	decision.notifyOfRecovery(policy, cmd, prev, NoticeRecoveryCompleted, told)
	return decision
}
