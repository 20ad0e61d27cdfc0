package account

import (
	"slices"

	"strongroom.internal/hsm/otp"
)

func (q *Enrol) decide(policy Policy, prev *State, cmd *Command) Decision {
	if q.Invitation != "" {
		return q.enrolByInvitation(policy, prev, cmd)
	}

	next := nextState(prev, cmd)
	refused := verdict{key: &q.Credential, macs: q.MACs}
	switch original := prev.findDuplicateCredential(&q.Credential); {
	case !policy.allowsEnrolmentThrough(q.Door), policy.refusesWebApp(&q.Credential):
		refused.outcome = RefusedByPolicy
		return saveAndRemember(next, cmd, refused)
	case q.Guarded && prev.lacksProofToAdd(policy, cmd, q.SignIn):
		refused.outcome = StepUp
		return saveAndRemember(next, cmd, refused)
	case prev.credentialIndex(q.Credential.ID) >= 0, prev.lostDeviceIndex(q.Credential.ID) >= 0,
		prev.Passkey(q.Credential.ID) != nil:
		refused.outcome = Conflict // with the id of a lost device, Lose would find the old one
		return saveAndRemember(next, cmd, refused)
	case policy.Level >= levelRefusesDuplicateSeeds && original != nil:
		// a copy would accept the codes that the original has spent
		return saveAndRemember(next, cmd, verdict{
			outcome: Exists, credential: original.ID, key: original, macs: q.MACs,
		})
	}

	var ended []Credential
	if !prev.hasFactor() || policy.Level >= levelNewSeedEndsUnused && q.Door == RevealedDoor {
		ended = next.removeUnusedSeeds(policy)
	}
	had := next.Credentials
	if len(had) >= policy.maxCredentials() {
		refused.outcome = TooMany
		return saveAndRemember(nextState(prev, cmd), cmd, refused)
	}

	credential := q.Credential
	credential.Added, credential.Unused = next.Time, policy.Level >= levelUnusedSeedIsNoFactor && q.Door == RevealedDoor
	credential.Watermark = -1
	if credential.Params.Mode == otp.HOTP {
		credential.Watermark = credential.Counter - 1
	}
	for i := range had {
		if policy.Level >= levelSharedSeedsSpendTogether && hasSameCodeStream(&had[i], &credential) {
			credential.spendThrough(had[i].Watermark)
		}
	}

	next.Credentials = append(slices.Clip(had), credential)
	if next.attemptCost("")+next.countLiveCodes("", next.Time)*costPerCode[CodeDigits] > Budget {
		// One attempt would have a better chance than the whole budget allows.
		refused.outcome = TooMany
		return saveAndRemember(nextState(prev, cmd), cmd, refused)
	}
	if len(credential.Seed) == 0 {
		return staleDecision
	}

	next.Keys++
	if len(had) == 0 && (len(ended) == 0 || !prev.hasFactor()) {
		next.resetFailures() // there was nothing that could be guessed before
	}
	next.startDelayIfOverBudget()

	decision := saveAndRemember(next, cmd, verdict{
		outcome: Done, credential: credential.ID, key: &credential, macs: q.MACs,
	})
	if len(credential.Certificate) > 0 && decision.Entry != nil {
		entry := *decision.Entry
		entry.Operation, entry.Key, entry.Subject, entry.MACs, entry.Coalesced =
			opSignCertificate, deviceTrustKey, credential.ID, 0, 0
		entry.KeyVersion = 1
		decision.Also = append(decision.Also, &entry)
	}

	decision.reportRemovedSeeds(cmd, ended)
	decision.addNotices(cmd, Notice{
		Kind: NoticeDeviceAdded, Credential: credential.ID, Name: credential.Name,
		Device: credential.noticeDescription(), Devices: prev.devicesToNotify(&SignIn{}),
	})
	return decision
}

// enrolByInvitation decides an enrolment with the token of an invitation. Each node compares the token itself, so no node can
// only claim to have seen it.
func (q *Enrol) enrolByInvitation(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	refused := verdict{key: &q.Credential, macs: q.MACs}
	if refused.outcome = prev.Invited(policy, q.Invitation, cmd.Time); refused.outcome != Done {
		if refused.outcome == InvitationWaits {
			refused.retryAt = prev.Invitation.From
		}
		return saveAndRemember(next, cmd, refused)
	}

	next.removeInvitedSeed(policy)
	plain := *q
	plain.Invitation, plain.Guarded = "", false
	decision := plain.decide(policy, next, cmd)
	switch decision.Result.Outcome {
	case Stale:
	case Done:
		decision.Next.Invitation.Credential = q.Credential.ID
		decision.Entry.Detail = "by an invitation"
		if prev.Invitation.isSecondToken(q.Invitation, next.Time) {
			decision.Next.expireUnusedSeedAt(q.Credential.ID, prev.Invitation.Second.Expires)
		}
	default: // the seed that was shown before stays
		refused.outcome = decision.Result.Outcome
		return saveAndRemember(nextState(prev, cmd), cmd, refused)
	}
	return decision
}

// allowsEnrolmentThrough reports whether the policy allows an enrolment method.
func (p Policy) allowsEnrolmentThrough(door Door) bool {
	switch door {
	case SealedDoor:
		return true
	case ImportedDoor:
		return p.AllowImport
	case RevealedDoor:
		return p.AllowReveal
	}
	return false
}

// decide resynchronises the credential if two consecutive codes matched. It signs nobody in, but resets the failed
// attempts, because the codes prove possession of the credential.
func (q *Resync) decide(policy Policy, prev *State, cmd *Command) Decision {
	credential := prev.Find(q.Credential)
	if retryAt, locked := prev.LockedAt(cmd.Time); locked {
		return refuseLocked(prev, cmd, verdict{outcome: Locked, retryAt: retryAt, key: credential, macs: q.MACs})
	}
	if !q.Evaluated || q.Keys != prev.Keys || cmd.Time < prev.Time-MaxLag {
		return staleDecision
	}

	next := nextState(prev, cmd)
	if credential == nil || credential.hasExpired(next.Time) {
		return saveAndRemember(next, cmd, verdict{outcome: NotFound, macs: q.MACs})
	}

	outcome := Wrong
	first, last := credential.resyncRange(cmd.Time)
	for _, step := range q.Matches {
		if step < first || step > last {
			continue
		}
		if step <= credential.Watermark {
			outcome = Spent
			continue
		}
		if prev.isBarredByAccountOrPolicy(policy, credential.ID) {
			outcome = Suspended
			continue
		}
		i := prev.credentialIndex(credential.ID)
		next.acceptCode(policy, i, step+1, cmd)
		return saveAndRemember(next, cmd, verdict{
			outcome: Accepted, credential: credential.ID, key: &next.Credentials[i], macs: q.MACs,
		})
	}
	next.chargeFailure(prev.attemptCost(""), next.Time)
	return saveAndRemember(next, cmd, verdict{outcome: outcome, key: credential, macs: q.MACs})
}

func (q *SkipCodes) decide(policy Policy, prev *State, cmd *Command) Decision {
	token := prev.Find(q.Credential)
	switch {
	case policy.Level < LevelSafeDefaults:
		return logOnly(prev, cmd, verdict{outcome: RefusedByPolicy})
	case token == nil || token.Params.Mode != otp.HOTP:
		return logOnly(prev, cmd, verdict{outcome: NotFound, subject: q.Credential})
	}

	next := nextState(prev, cmd)
	next.cloneCredentials()
	for i := range next.Credentials {
		if credential := &next.Credentials[i]; credential.ID == token.ID || hasSameCodeStream(credential, token) {
			credential.spendThrough(q.Through)
		}
	}
	next.Keys++
	return saveAndRemember(next, cmd, verdict{outcome: Done, subject: token.ID})
}

// ResyncWindow lists the steps in which to search for two consecutive codes. The last step can only be that of the
// second code.
func ResyncWindow(credential *Credential, now Time) []otp.Step {
	first, last := credential.resyncRange(now)
	return otp.Window(first, last+1)
}

// resyncRange returns the steps in which a resynchronisation searches for the first of its two codes.
func (c *Credential) resyncRange(now Time) (first, last otp.Step) {
	if c.Params.Mode == otp.HOTP {
		return c.Counter, c.Counter + ResyncCounters - 1
	}
	current := otp.StepAt(int64(now), c.Params.Period)
	return max(current-ResyncSteps, 0), current + ResyncSteps
}
