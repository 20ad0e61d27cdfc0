package account

import (
	"cmp"
	"slices"
)

// decide checks a code, and finishes its sign-in if it is right. Besides the checks of Verify, it asks whether the
// sign-in has ended, and whether the same text was refused a moment ago.
func (q *Enter) decide(policy Policy, prev *State, cmd *Command) Decision {
	result := verdict{subject: q.SignIn, macs: q.MACs}
	if prev == nil && !q.Combined {
		result.outcome = Ended
		return logOnly(nil, cmd, result)
	}
	if prev = prev.orPhantom(cmd); prev == nil {
		return staleDecision
	}
	if retryAt, locked := prev.LockedAt(cmd.Time); locked {
		result.outcome, result.retryAt, result.key = Locked, retryAt, prev.lastUsedCredential("")
		return refuseLocked(prev, cmd, result)
	}

	next := nextState(prev, cmd)
	at := prev.signInIndex(q.SignIn)
	switch {
	case !q.Combined && (at < 0 || !prev.SignIns[at].Open(next.Time)):
		result.outcome = Ended
		if policy.Level >= levelComparedCodesAreCharged && cmd.hasComparedCode() &&
			!q.repeatsFinishingCode(policy, prev) { // it has ended meanwhile
			next.chargeFailure(prev.attemptCost(""), next.Time)
		}
		return saveAndRemember(next, cmd, result)
	case prev.Repeated(q.Repeat, next.Time):
		return refuseRepeatedText(prev, q.Repeat, q.MACs)
	case !q.Proof && prev.lacksRepeatMAC(q.Repeat):
		return staleDecision
	case !q.Evaluated || q.Keys != prev.Keys || q.Made != prev.Channels.Made || cmd.Time < prev.Time-MaxLag:
		return staleDecision
	case policy.Level < levelRoomCheckedAfterCode && q.Register && !prev.hasRoomForCredential(policy, deviceCost):
		// from level 2 on, only after a right code
		result.outcome = TooMany
		return saveAndRemember(next, cmd, result)
	}

	outcome := Wrong
	spent := policy.Level >= levelSpentForAllCredentials && prev.isCodeSpent(q.Matches, cmd.Time)
	for _, match := range q.Matches {
		i := prev.credentialIndexOfMatch("", match, cmd.Time)
		if i < 0 || prev.Phantom || at >= 0 && prev.SignIns[at].Own == match.Credential {
			continue
		}
		if spent || match.Step <= prev.Credentials[i].Watermark {
			outcome = Spent
			continue
		}
		if prev.isBarredByAccountOrPolicy(policy, match.Credential) {
			outcome, result.key = Suspended, &prev.Credentials[i]
			break
		}

		next.acceptCode(policy, i, match.Step, cmd)
		result.credential, result.key = match.Credential, &next.Credentials[i]
		return q.completeSignIn(policy, prev, next, cmd, result, at, match.Credential)
	}

	for _, match := range q.Codes {
		i := prev.signInIndexOfCode(q.SignIn, match, next.Time)
		if i < 0 || prev.Phantom {
			continue
		}
		if prev.isBarredByAccountOrPolicy(policy, match.Channel) {
			outcome = Suspended
			continue
		}
		next.resetFailures()
		result.credential, result.clusterKey, result.subject = match.Channel, CodeKey, prev.SignIns[i].ID
		return q.completeSignIn(policy, prev, next, cmd, result, i, match.Channel)
	}

	if outcome == Spent && prev.needsRepeatMAC(policy, q.Repeat, q.Matches) {
		return staleDecision
	}

	next.chargeFailure(prev.attemptCost("")+prev.countLiveCodes(q.SignIn, next.Time)*costPerCode[CodeDigits], next.Time)
	repeat := policy.Level < levelWrongCodeCountsOnce && q.Combined && len(q.Repeat) > 0
	if repeat {
		next.Channels.Repeat, next.Channels.RepeatAt = q.Repeat, next.Time
	}
	result.outcome, result.key = outcome, cmp.Or(result.key, prev.lastUsedCredential(""))
	decision := recordWrongCode(policy, next, cmd, result, q.Repeat)
	decision.addedRepeat = repeat
	return decision
}

// repeatsFinishingCode reports whether the attempt has the code with which another request has just finished its sign-in, as after a
// double click. That code is spent, so nothing is won by learning that it was right.
func (q *Enter) repeatsFinishingCode(policy Policy, prev *State) bool {
	signIn := prev.SignIn(q.SignIn)
	if policy.Level < levelFinishingCodeIsFree || signIn == nil || signIn.End != Verified {
		return false
	}
	if credential := prev.Find(signIn.By); credential != nil {
		return slices.ContainsFunc(q.Matches, func(m Match) bool {
			return m.Credential == credential.ID && m.Step == credential.Watermark
		})
	}
	return slices.ContainsFunc(q.Codes, func(l LiveCode) bool { return l.Channel == signIn.By })
}

// completeSignIn ends the sign-in at i of the new state, if there is one, and registers the new device in the same step.
func (q *Enter) completeSignIn(
	policy Policy, prev, next *State, cmd *Command, result verdict, i int, by string,
) Decision {
	result.outcome = Accepted
	var notices []Notice
	if i >= 0 {
		signIn := next.endSignIn(i, Verified, by)
		signIn.Invited = policy.Level >= levelPasskeysWait && by == prev.Invitation.Credential
		// the code was typed elsewhere, so the holder of the key has proved nothing
		signIn.IsFinishedElsewhere = q.Combined && policy.Level >= LevelPermits
		if signIn.IsFinishedElsewhere || (q.Combined && policy.SignedStepUps) {
			signIn.Session = nil
		}
		// so a receipt proves this sign-in, whatever finished it
		if signIn.Challenge != nil && cmd.VerifyPasskey == nil {
			result.detail = signIn.Challenge.logDetail(CodeMethod(by))
		}
		if signIn.Purpose == ForDevice {
			next.setPresence(signIn.Own, SignedIn)
		}
		notice := signInNotice(NoticeVerified, signIn)
		notice.Devices, notice.Credential = next.devicesToNotify(signIn), by
		notices = append(notices, notice)
	}

	if !q.Register {
		decision := saveAndRemember(next, cmd, result)
		decision.addNotices(cmd, notices...)
		return decision
	}
	if q.Device == nil {
		return staleDecision // the node didn't know yet that the code is right
	}

	before := next.Refused
	enrolled := dispatch(policy, next, cmd.enrolCommandFor(q.Device))
	if enrolled.Result.Outcome != Done {
		result.outcome, result.key, result.credential = enrolled.Result.Outcome, nil, ""
		return saveAndRemember(nextState(prev, cmd), cmd, result)
	}

	result.credential = q.Device.ID
	enrolled.Next.setPresence(q.Device.ID, SignedIn)
	decision := saveAndRemember(enrolled.Next, cmd, result)

	// The first entry has the attempts that were counted before.
	decision.Entry.Coalesced, enrolled.Entry.Coalesced = before.Count, 0
	decision.Entry.MACs += before.MACs
	enrolled.Entry.MACs -= before.MACs
	decision.Also = enrolled.Entries()
	decision.addNotices(cmd, notices...)
	decision.Notices = append(decision.Notices, enrolled.Notices...)
	return decision
}
