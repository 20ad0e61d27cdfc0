package account

import "slices"

// chargeFailure counts a failed attempt and adds its cost. s is the new state.
func (s *State) chargeFailure(charge uint32, now Time) {
	attempts := &s.Attempts
	attempts.Failures++
	attempts.Charge += charge // at most MaxFailures times Budget
	attempts.Last = now
	s.startOrDoubleDelay(now)
}

// chargeMinorFailure charges the guessing budget for a failed attempt at a secret that is practically impossible to
// guess. The attempt doesn't count as one of MaxFailures. While the total charge is within the budget, it doesn't
// prolong the lockout delays either: otherwise a mail program with a revoked password would double them for ever. s is
// the new state.
func (s *State) chargeMinorFailure(charge uint32) {
	attempts := &s.Attempts
	attempts.Charge += charge
	attempts.Last = s.Time
	if attempts.Charge+s.maxAttemptCost() > Budget {
		s.startOrDoubleDelay(s.Time) // each delay lets one attempt through
	}
}

// startOrDoubleDelay starts the lockout delays, or doubles the delay up to MaxDelay. Delays start when one more attempt
// on all credentials would exceed the guessing budget. After each delay, one attempt is allowed.
func (s *State) startOrDoubleDelay(from Time) {
	attempts := &s.Attempts
	if attempts.RetryAt == 0 && attempts.Charge+s.maxAttemptCost() <= Budget {
		return
	}
	delay := MaxDelay
	if attempts.Delays < 16 {
		delay = min(FirstDelay<<attempts.Delays, MaxDelay)
	}
	attempts.RetryAt = max(attempts.RetryAt, from+delay)
	attempts.Delays++
}

// startDelayIfOverBudget starts the lockout delays if the next attempt would exceed the guessing budget. Call it after
// adding credentials or live codes, which make an attempt cost more. An existing lock stays as it is.
func (s *State) startDelayIfOverBudget() {
	if s.Attempts.Charge > 0 && s.Attempts.RetryAt == 0 {
		s.startOrDoubleDelay(s.Attempts.Last)
	}
}

// recordWrongCode returns the decision that stores and logs a failed attempt. It also remembers a MAC of what was
// typed, so that a repetition doesn't count towards the lockout again.
func recordWrongCode(policy Policy, next *State, cmd *Command, result verdict, repeat []byte) Decision {
	decision := saveAndRemember(next, cmd, result)
	if policy.Level >= levelWrongCodeCountsOnce && len(repeat) > 0 {
		kept := next.WrongTexts[max(0, len(next.WrongTexts)+1-MaxWrongTexts):]
		next.WrongTexts = append(slices.Clone(kept), WrongText{
			MAC: repeat, Outcome: result.outcome, Key: cmd.TypedKey(),
		})
		decision.wrongText = repeat
	}
	return decision
}

// refuseRepeatedText refuses a code or password that was refused before, without counting it towards the lockout. The
// result refers to the first refusal's log entry. The text becomes the newest of those remembered, so that typos don't
// push it out.
func refuseRepeatedText(prev *State, repeat []byte, macs uint32) Decision {
	next := *prev
	next.Refused.countAttempt(macs)
	i := prev.wrongTextIndex(repeat)
	if i < 0 { // before feature level 4, only the last text after a password is remembered
		return Decision{Result: Result{Outcome: Wrong, Entry: prev.Channels.RepeatEntry}, Next: &next}
	}
	wrong := prev.WrongTexts[i]
	next.WrongTexts = append(slices.Delete(slices.Clone(prev.WrongTexts), i, i+1), wrong)
	return Decision{Result: Result{Outcome: wrong.Outcome, Entry: wrong.Entry}, Next: &next}
}

// refuseLocked refuses an attempt on a locked account. It leaves State.Time as it is, so that the comparisons that
// nodes are making for other requests don't become stale.
func refuseLocked(prev *State, cmd *Command, result verdict) Decision {
	next := *prev
	refused := &next.Refused
	if result.macs == 0 && refused.Since != 0 && committedTime(prev, cmd)-refused.Since < CoalesceFor {
		refused.countAttempt(0)
		return Decision{
			Result: Result{Outcome: result.outcome, RetryAt: result.retryAt, Entry: refused.Entry}, Next: &next,
		}
	}
	decision := logOnly(prev, cmd, result)
	decision.Entry.Coalesced = refused.Count
	decision.Entry.MACs += refused.MACs
	*refused = Refused{Since: committedTime(prev, cmd)}
	decision.Next, decision.startedRefused = &next, true
	return decision
}

// refuseIgnoringProof refuses a command whether its proof is right or wrong, for example because another request has
// used its id. That counts as a failed attempt only if a code was compared.
func refuseIgnoringProof(policy Policy, prev *State, cmd *Command, outcome Outcome) Decision {
	result := verdict{outcome: outcome, macs: cmd.macCount()}
	if _, locked := prev.LockedAt(cmd.Time); prev == nil || policy.Level < levelComparedCodesAreCharged || locked ||
		!cmd.hasComparedCode() {
		return logOnly(prev, cmd, result)
	}
	next := nextState(prev, cmd)
	next.chargeFailure(prev.attemptCost("")+prev.countLiveCodes("", next.Time)*costPerCode[CodeDigits], next.Time)
	return saveState(next, cmd, result)
}
