package account

import "strongroom.internal/hsm/otp"

// Attempts is what an account remembers of the failed attempts since the last success. DESIGN.md has the arithmetic.
type Attempts struct {
	Failures uint32 `cbor:"1,keyasint,omitempty"` // consecutive; app passwords don't count
	Charge   uint32 `cbor:"2,keyasint,omitempty"` // sum of their costs, in units of Budget
	Delays   uint32 `cbor:"3,keyasint,omitempty"` // number of delays imposed so far
	Last     Time   `cbor:"4,keyasint,omitempty"` // of the last failure
	// RetryAt is when the next attempt is allowed. Until a success it only ever moves forward.
	RetryAt Time `cbor:"5,keyasint,omitempty"`
}

// LockedAt reports whether the account refuses attempts at this moment, and until when. If it is locked and retryAt is
// 0, the lock doesn't end by waiting. The answer is the same for all credentials. A nil state isn't locked.
func (s *State) LockedAt(now Time) (retryAt Time, locked bool) {
	if s == nil {
		return 0, false
	}
	if s.Attempts.Failures >= MaxFailures {
		return 0, true
	}
	if max(now, s.Time) < s.Attempts.RetryAt {
		return s.Attempts.RetryAt, true
	}
	return 0, false
}

// costPerCode is the probability that a guess matches one code, by its number of digits, in units of 1e-8. Codes of RFC
// 4226 are close enough to uniform (Appendix A.4).
var costPerCode = [otp.MaxDigits + 1]uint32{6: 100, 7: 10, 8: 1}

// attemptCost returns how much of the account's guessing budget one attempt on the credential uses. That is the chance
// that a guess is right, in units of 1e-8: the number of codes that are accepted, divided by the number of possible
// codes.
func (c *Credential) attemptCost() uint32 {
	if c.Params.Mode == otp.HOTP {
		return (LookAhead + 1) * costPerCode[c.Params.Digits]
	}
	if c.Wide {
		return (2*skewSteps + 2) * costPerCode[c.Params.Digits]
	}
	return (2*skewSteps + 1) * costPerCode[c.Params.Digits]
}

// attemptCost returns how much of the guessing budget one attempt uses. The attempt is compared with the credential
// whose id is device, or with all credentials if device is empty or unknown. Without credentials, the cost is that of a
// decoy credential, so that a name without an account locks like an account.
func (s *State) attemptCost(device string) (sum uint32) {
	for i := range s.Credentials {
		if credential := &s.Credentials[i]; device == "" || credential.ID == device {
			sum += credential.attemptCost()
		}
	}
	switch {
	case sum > 0:
		return sum
	case device != "":
		return s.attemptCost("")
	}
	return decoyCredential.attemptCost()
}

// hasComparedCode reports whether an HSM or TPM has compared a code for the command, even in an earlier evaluation that
// had to be repeated. Comparing stops at a right code, so the number of MACs in the log entry reveals whether the guess
// was right. Such a guess therefore counts towards the lockout, even if it can't give access.
func (c *Command) hasComparedCode() bool {
	if c.Enter != nil && c.Enter.Combined {
		return c.macCount() > 1 // the first one is Repeat
	}
	return (c.Verify != nil || c.Enter != nil) && c.macCount() > 0
}

// resetFailures ends a series of failures. s is the new state.
func (s *State) resetFailures() { s.Attempts, s.WrongTexts, s.Throttled = Attempts{}, nil, 0 }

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

// maxAttemptCost is the highest cost of the next attempt: that of a code which is compared with all credentials and sign-ins,
// or that of a code of two-step verification.
func (s *State) maxAttemptCost() uint32 {
	sum := s.attemptCost("") + s.countLiveCodes("", s.Time)*costPerCode[CodeDigits]
	if n, _ := s.LiveStepCode(s.Time); n != 0 {
		sum = max(sum, twoStepCodeCost)
	}
	return sum
}

// startDelayIfOverBudget starts the lockout delays if the next attempt would exceed the guessing budget. Call it after
// adding credentials or live codes, which make an attempt cost more. An existing lock stays as it is.
func (s *State) startDelayIfOverBudget() {
	if s.Attempts.Charge > 0 && s.Attempts.RetryAt == 0 {
		s.startOrDoubleDelay(s.Attempts.Last)
	}
}
