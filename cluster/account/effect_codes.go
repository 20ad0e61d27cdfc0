package account

import (
	"slices"

	"strongroom.internal/hsm/otp"
)

// acceptCode spends the code of a step and all codes before it, ends a series of failures, and moves the counter or the drift.
// s is the new state.
func (s *State) acceptCode(policy Policy, i int, step otp.Step, cmd *Command) {
	s.cloneCredentials()
	credential := &s.Credentials[i]
	credential.Watermark = step
	if credential.Unused && policy.Level >= levelDismissals {
		credential.Confirmed = s.Time
	}
	credential.LastUsed, credential.Unused, credential.Expires = s.Time, false, 0
	s.resetFailures()
	for j := range s.Credentials {
		if policy.Level >= levelSharedSeedsSpendTogether && j != i && hasSameCodeStream(credential, &s.Credentials[j]) {
			s.Credentials[j].spendThrough(step)
		}
	}

	if credential.Params.Mode == otp.HOTP {
		credential.Counter = step + 1
		s.Keys++
		return
	}

	seen := driftAt(credential, step, cmd.Time)
	drift := seen
	if policy.Level >= levelDriftFollowsTrend && cmd.Resync == nil { // which has two codes that agree
		drift = credential.observeDrift(seen)
	}
	if drift == seen {
		credential.Trend = Trend{}
	}

	if drift == credential.Drift {
		return
	}

	credential.Drift, credential.Wide = drift, false
	s.Keys++ // the window has moved: evaluations that are under way looked at the old one
	if policy.Level >= levelDriftFollowsTrend {
		*s = *s.withWidenedWindows()
	}
}

// driftAt is how many steps the credential's clock is ahead if it shows the code of this step now: RFC 6238, Section 6.
func driftAt(credential *Credential, step otp.Step, at Time) int32 {
	drift := step - otp.StepAt(int64(at), credential.Params.Period)
	return int32(max(-MaxDrift, min(drift, MaxDrift)))
}

// observeDrift records that an accepted code was off by seen time steps, and returns the clock drift to store. The
// drift changes only after DriftCodes codes in a row were off by the same amount. One late code says nothing about the
// clock: the person may have been slow. c must belong to the new state.
func (c *Credential) observeDrift(seen int32) (drift int32) {
	if c.Trend.Drift != seen {
		c.Trend = Trend{Drift: seen}
	}
	if c.Trend.Codes++; seen != c.Drift && c.Trend.Codes < DriftCodes {
		return c.Drift
	}
	return seen
}

// withWidenedWindows returns a state in which credentials whose clocks have drifted also accept the code for the
// correct time. Otherwise a phone would stop working when its clock is corrected. One more valid code makes a guess
// likelier to be right, so a window is widened only if the account's guessing budget allows it. Apply calls it before
// each command, for credentials that drifted before feature level 4.
func (s *State) withWidenedWindows() *State {
	if s == nil {
		return nil
	}

	for i := range s.Credentials {
		credential := &s.Credentials[i]
		if credential.Wide || !credential.hasDrifted() ||
			s.attemptCost("")+s.countLiveCodes("", s.Time)*costPerCode[CodeDigits]+
				costPerCode[credential.Params.Digits] > Budget {
			continue
		}
		next := *s
		next.cloneCredentials()
		next.Credentials[i].Wide = true
		next.startDelayIfOverBudget()
		s = &next
	}
	return s
}

// issueCode gives a channel of the sign-in at i a new code, replacing any old one, and returns its sequence number. ok
// is false if one more live code would make guessing too easy. s is the new state.
func (s *State) issueCode(i int, channel string) (number uint32, ok bool) {
	signIn := s.cloneSignIn(i)
	at := slices.IndexFunc(signIn.Codes, func(l LiveCode) bool { return l.Channel == channel })
	if at < 0 {
		live := s.countLiveCodes("", s.Time)
		if live >= MaxLive || s.attemptCost("")+(live+1)*costPerCode[CodeDigits] > Budget {
			return 0, false
		}
		signIn.Codes = append(signIn.Codes, LiveCode{Channel: channel})
		at = len(signIn.Codes) - 1
	}
	s.Channels.Made++
	signIn.Codes[at].N = s.Channels.Made
	s.startDelayIfOverBudget()
	return s.Channels.Made, true
}

// recordSendIfAllowed applies the rate limits for codes to a number. It records a code that is sent now, or returns the time
// from which one is allowed. s is the new state.
func (s *State) recordSendIfAllowed(policy Policy, number string) (retryAt Time, ok bool) {
	recent := s.Channels.Sent
	for len(recent) > 0 && s.Time-recent[0].Time >= SendsWithin {
		recent = recent[1:]
	}

	who := digest(number)
	var same []Sent
	for _, sent := range recent {
		if sent.Number == who {
			same = append(same, sent)
		}
	}
	if len(recent) >= policy.sendsPerAccount() {
		retryAt = recent[len(recent)-policy.sendsPerAccount()].Time + SendsWithin
	}
	if len(same) >= policy.sendsPerPhone() {
		retryAt = max(retryAt, same[len(same)-policy.sendsPerPhone()].Time+SendsWithin)
	}
	if len(same) > 0 {
		retryAt = max(retryAt, same[len(same)-1].Time+policy.sendCooldown())
	}

	if retryAt > s.Time {
		return retryAt, false
	}
	s.Channels.Sent = append(slices.Clone(recent), Sent{who, s.Time})
	return 0, true
}
