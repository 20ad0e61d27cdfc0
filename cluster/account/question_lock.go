package account

import "strongroom.internal/hsm/otp"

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

// maxAttemptCost is the highest cost of the next attempt: that of a code which is compared with all credentials and sign-ins,
// or that of a code of two-step verification.
func (s *State) maxAttemptCost() uint32 {
	sum := s.attemptCost("") + s.countLiveCodes("", s.Time)*costPerCode[CodeDigits]
	if n, _ := s.LiveStepCode(s.Time); n != 0 {
		sum = max(sum, twoStepCodeCost)
	}
	return sum
}

// hasRoomForCredential reports whether one more credential fits the policy's limit and the account's guessing budget.
// cost is how much it would raise the chance that a guessed code is right.
func (s *State) hasRoomForCredential(policy Policy, cost uint32) bool {
	sum := cost + s.countLiveCodes("", s.Time)*costPerCode[CodeDigits]
	if len(s.Credentials) > 0 {
		sum += s.attemptCost("")
	}
	return len(s.Credentials) < policy.maxCredentials() && sum <= Budget
}

// deviceCost is how much a device with 6-digit codes raises the chance that a guess is right, in units of 1e-8.
const deviceCost = (2*skewSteps + 1) * 100
